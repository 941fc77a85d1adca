package sim

import (
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"
	"time"

	"concord/agent/node/machine"
	"concord/catalog"
	"concord/raft"
	"concord/sim/trace"
	"concord/swim"
)

// converge waits until a healed cluster comes to rest. It fails if that takes longer than Options.Settle.
func (w *World) converge() {
	w.healed = w.Now()
	end := w.Now() + w.Options.Settle
	for w.failure == nil {
		stuck := w.wanStuck()
		for _, d := range w.worlds {
			if stuck == "" {
				stuck = d.stuck()
			}
		}
		if stuck == "" {
			stuck = w.missed()
			if stuck != "" && w.Now() >= end && w.hooks.grace != nil {
				end = max(end, w.healed+w.Options.Settle+w.hooks.grace())
			}
		}
		if stuck == "" {
			w.Logf("converged")
			return
		}
		if w.Now() >= end {
			w.fail("liveness", "not converged %v after the last fault: %s", end-w.healed, stuck)
			return
		}
		w.Logf("not converged: %s", stuck)
		w.RunUntil(w.Now() + 500*time.Millisecond)
	}
}

// stuck names what has not converged yet, "" if everything has. All servers must be voters and follow one leader.
// Gossip must see all members alive, and the catalog must agree with the agents.
func (w *World) stuck() string {
	for _, h := range w.hosts {
		if h.disk.log != nil && h.disk.log.Damage() != nil {
			return h.name + " has a damaged log"
		}
		if h.state != hostUp {
			return h.name + " does not run"
		}
		if b := h.disk.state.block; b != nil && b.bad {
			return h.name + " has a damaged state"
		}
	}
	leader := w.leader()
	if leader == nil {
		return "nobody leads"
	}
	if s := w.followersStuck(leader); s != "" {
		return s
	}
	for _, h := range w.hosts {
		if s := w.membersStuck(h); s != "" {
			return s
		}
		if s := h.outOfSync(); s != "" {
			return s
		}
	}
	if leader.started.Coordinates.Interval == longest { // the agents send no coordinates
		return ""
	}
	return w.coordinatesStuck()
}

// coordinatesStuck names a node whose coordinate is missing in the catalog. No coordinate may be there without its
// node.
func (w *World) coordinatesStuck() string {
	placed := map[string]bool{}
	answer, err := w.readLeader(&catalog.CoordinatesQuery{})
	if err != nil {
		return err.Error()
	}
	for _, c := range answer.Value.([]*catalog.Coordinate) {
		placed[strings.ToLower(c.Node)] = true // it keeps its spelling until the agent sends the next one
		w.checks.verify("coordinates", c.Coord.Validate())
	}
	for _, h := range w.hosts {
		if !placed[strings.ToLower(h.name)] && h.keepsCoordinate() {
			return "the catalog has no coordinate of " + h.name
		}
	}
	if answer, err = w.readLeader(&catalog.NodesQuery{}); err != nil {
		return err.Error()
	}
	for _, n := range answer.Value.([]*catalog.Node) {
		delete(placed, strings.ToLower(n.Node))
	}
	if len(placed) > 0 {
		w.fail("coordinates", "the catalog has coordinates of nodes that it does not know: %v", slices.Sorted(maps.Keys(placed)))
	}
	return ""
}

func (w *World) followersStuck(leader *Host) string {
	want, _ := leader.node.RaftStatus()
	servers := w.hosts[:w.Options.Servers]
	for _, h := range servers {
		st, _ := h.node.RaftStatus()
		switch {
		case st.Leader != want.ID:
			return fmt.Sprintf("%s does not follow %s", h.name, leader.name)
		case st.CommitIndex < want.CommitIndex-min(want.CommitIndex, 50):
			return fmt.Sprintf("%s has come to %d of %d", h.name, st.CommitIndex, want.CommitIndex)
		case !want.Config.HasVoter(h.raftID()):
			return h.name + " is not a voter"
		case !h.view.Replayed:
			return h.name + " leaves its stale reads to the leader"
		}
	}
	if len(want.Config.Servers) != len(servers) {
		return fmt.Sprintf("the configuration has %d of %d servers", len(want.Config.Servers), len(servers))
	}
	return ""
}

// membersStuck compares a host's members with the running hosts. It may remember nodes that were replaced, but not as
// alive, and not under the name of a running one.
func (w *World) membersStuck(h *Host) string {
	running := map[string]*Host{}
	for _, o := range w.hosts {
		running[o.name] = o
	}
	for _, m := range h.node.Members() {
		switch o := running[m.Name]; {
		case (o != nil) != (m.State == swim.StateAlive):
			return fmt.Sprintf("%s takes %s for %v", h.name, m.Name, m.State)
		case o != nil && m.ID != o.id:
			return fmt.Sprintf("%s takes the node at %v for %s", h.name, m.Addr, m.Name)
		}
		delete(running, m.Name)
	}
	for _, o := range w.hosts {
		if running[o.name] != nil {
			return fmt.Sprintf("%s does not know %s", h.name, o.name)
		}
	}
	return ""
}

// compareStates compares the whole state of all servers, once they have applied the same entries.
func (w *World) compareStates() {
	for _, h := range w.hosts[:w.Options.Servers] {
		if h.node == nil {
			continue
		}
		index, hash, rows, err := h.contents()
		if err != nil {
			w.fail("storage", "%s: %v", h.name, err)
			return
		}
		w.Note("state", uint64(h.index), index)
		w.Trace.Text(hash)
		w.checks.verify("same state", w.checks.state.At(h.name, index, rows))
	}
}

// contents reads the whole state of a server, as a snapshot for a follower.
func (h *Host) contents() (index uint64, hash string, rows map[string]string, err error) {
	t, rows := trace.New(), map[string]string{}
	r := raft.ChunkRead{For: "the simulator"}
	for {
		meta, chunk, next, done, err := h.disk.machine.ReadChunk(r)
		if err != nil {
			return 0, "", nil, err
		}
		for rest := chunk[:len(chunk)-crc32.Size]; len(rest) > 0; {
			var k, v []byte
			if k, v, rest, _ = catalog.CutRecord(rest); !machine.IsReceipts(k) {
				t.Bytes(k)
				t.Bytes(v)
				rows[string(k)] = string(v)
			}
		}
		if done {
			return meta.Index, t.String(), rows, nil
		}
		r.Meta, r.Cursor = meta, next
	}
}

// expect waits until a condition holds, and fails the run if that takes too long.
func (w *World) expect(what string, within time.Duration, so func() bool) {
	end := w.Now() + within
	for w.failure == nil && !so() {
		if w.Now() >= end {
			w.fail("liveness", "%s was not noticed by everybody within %v", what, within)
			return
		}
		w.RunUntil(w.Now() + 250*time.Millisecond)
	}
}
