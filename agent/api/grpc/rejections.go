package grpcapi

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"concord/agent/mesh/xds"
)

// Rejections has the last rejection (NACK) of each connected proxy that still lacks part of its configuration. Such a
// proxy may pass its health checks. The zero value is empty.
type Rejections struct {
	mu       sync.Mutex
	byStream map[*follower]string
}

// List describes each, in the order of the proxies' IDs. It says no more than the agent's log.
func (r *Rejections) List() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Sorted(maps.Values(r.byStream))
}

// report replaces the rejection of a stream; nil: it has none. A program that is no service needs no permission to
// connect, so it must not raise an alarm.
func (f *follower) report(refusal *xds.Refusal) {
	r := f.s.cfg.Rejections
	if r == nil || f.direct && f.as == "" {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if refusal == nil {
		delete(r.byStream, f)
		return
	}
	if r.byStream == nil {
		r.byStream = map[*follower]string{}
	}
	r.byStream[f] = fmt.Sprintf("%.256q rejects the %s %.256q: %q", f.id, typeName(refusal),
		strings.Join(refusal.Names, " "), refusal.Reason)
}

func typeName(r *xds.Refusal) string { return r.Type[strings.LastIndexByte(r.Type, '.')+1:] }
