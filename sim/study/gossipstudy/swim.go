package gossipstudy

import (
	"math"
	"strconv"
	"time"

	"concord/gossip"
	"concord/internal/msgpack/codec"
	"concord/sim/pool"
	"concord/sim/trace/swimtrace"
	"concord/swim"
)

// swimKind has the members of SWIM. An update changes the tag "version".
type swimKind struct{ r *run }

func (k swimKind) found(hosts []*pool.Host) { k.r.w.StartAcquainted(hosts) }

func (swimKind) start(h *pool.Host) { h.Start() }

func (swimKind) update(h *pool.Host, version int, _ *news) {
	h.Tags = map[string]string{"version": strconv.Itoa(version)}
	h.Do(func(p *gossip.Pool, now time.Duration) {
		_ = p.SetTags(now, h.Tags) // they are small, and the member has not left
	})
}

func (swimKind) state(h, about *pool.Host) swim.State {
	m, _ := h.Pool.Member(about.Name())
	return m.State
}

func (swimKind) viewSize(h *pool.Host) int { return h.Pool.NumAlive() }

// askSWIM notes whether a member has learned the news. A later version includes the earlier versions.
func (n *news) askSWIM(h *pool.Host, now time.Duration) {
	if !n.awaits(h) && !n.revocable() {
		return
	}
	m, _ := h.Pool.Member(n.about.Name())
	if n.version == ofFailure {
		n.believe(h, m.State, now)
	} else if tag := m.Tags["version"]; tag != "" {
		if version, _ := strconv.Atoi(tag); version >= n.version { // update has written the tag
			n.reach(h, now)
		}
	}
}

// typeOf reads only the first field, because decoding each packet twice would slow a run. Studies encrypt nothing.
func (swimKind) typeOf(packet []byte) string {
	r := codec.Begin(packet)
	r.Fields(1)
	return swimtrace.TypeName(swim.MessageType(r.Small()))
}

func (k swimKind) sumUp() {
	r := k.r
	all, failed := r.probes()
	r.Values["failed-probes"] = 100 * failed / max(all, 1)
	r.average("detection-periods", r.failures, func(n *news) (float64, bool) {
		return math.Floor(n.detection() / r.ProbeInterval.Seconds()), true
	})
}
