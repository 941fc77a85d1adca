package httpapi

import (
	"encoding/json"
	"fmt"
	"hash/fnv"
	"strconv"
	"time"

	"concord/internal/sleep"
	"concord/wire"
)

// Some answers have no index, because they are not in the state of the servers: what an agent alone knows, and how the
// servers themselves are. A client that sends the hash of its answer waits until there is another one
// (https://developer.hashicorp.com/consul/api-docs/features/blocking#hash-based-blocking-queries).

// calm is the least time between two answers to a client that waits. Else a pool or a log that changes all the time
// would keep both sides busy.
const calm = 200 * time.Millisecond

const contentHash = "X-Consul-Contenthash"

// awaitLocal answers with what this agent knows. changed returns a channel that is closed when read may answer
// something else.
func (q *request) awaitLocal(changed func() <-chan struct{}, read func() (any, error)) (any, error) {
	defer q.slowDown(time.Now())
	timeout, end := time.NewTimer(q.wait), time.Now().Add(q.wait)
	defer timeout.Stop()
	for late := false; ; {
		next, looked := changed(), time.Now()
		v, err := read()
		if err != nil {
			return nil, err
		}
		h := fnv.New64a()
		if err := json.NewEncoder(h).Encode(v); err != nil {
			return nil, err
		}
		hash := fmt.Sprintf("%016x", h.Sum64())
		if hash != q.params.Get("hash") || late {
			q.w.Header().Set(contentHash, hash)
			return v, nil
		}
		select {
		case <-next: // the change may concern what the client does not see
			sleep.For(q.r.Context(), min(calm-time.Since(looked), time.Until(end)))
		case <-timeout.C:
			late = true // the client's permissions may have changed while it waited
		case <-q.r.Context().Done():
			return nil, q.r.Context().Err()
		}
	}
}

// callAndWait is call for procedures that clients can follow.
func (q *request) callAndWait(p wire.Procedure) (*wire.Reply, error) {
	defer q.slowDown(time.Now())
	seen, _ := strconv.ParseUint(q.params.Get("hash"), 16, 64) // 0 if it is not one of ours
	r, err := replyOf(q.do(&wire.Request{Procedure: p, Seen: seen, Wait: q.wait}))
	if err == nil && r.Version != 0 { // servers of an earlier release do not wait
		q.w.Header().Set(contentHash, fmt.Sprintf("%016x", r.Version))
	}
	return r, err
}

// sampling is how often the agent looks at what changes all the time, such as the end of a log, for clients that follow
// it.
const sampling = 2 * time.Second

// nextSample is for awaitLocal, if nothing tells of a change.
func nextSample() <-chan struct{} {
	next := make(chan struct{})
	time.AfterFunc(sampling, func() { close(next) })
	return next
}

// slowDown makes an answer take a while, if the client waits for changes, but no longer than it wants to wait.
func (q *request) slowDown(began time.Time) {
	if q.params.Get("hash") != "" {
		sleep.For(q.r.Context(), min(calm, q.wait)-time.Since(began))
	}
}
