package replica

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/tier"
)

// flaw makes the results of a host's machine wrong: once, or from an index on in every replay.
type flaw struct {
	from           uint64 // 0: never
	to             uint64 // 0: without end
	lasting, shown bool
	held           uint64 // the index of the last wrong result, unless that was replayed correctly
	then           func() // follows each wrong result, unless it is nil
	mark           byte
	stops          int // with ErrDiverged, which the pool allows only after the flaw has shown
}

func (f *flaw) spoil(index uint64, result []byte) []byte {
	if f.from == 0 || index < f.from || f.to != 0 && index > f.to || f.shown && !f.lasting {
		if index == f.held {
			f.held = 0
		}
		return result
	}
	f.shown, f.held = true, index
	if f.then != nil {
		f.then()
	}
	return append(result, f.mark)
}

// A minority, mostly with the leader, has wrong results while messages are lost, leaders change and servers restart.
func TestOnlyAWrongMinorityStops(t *testing.T) {
	t.Parallel()
	overruled := 0
	for seed := range tier.Size[uint64](16, 600) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			p := newPool(seed, map[string]int{})
			require.NotPanics(t, p.runWithFlaws)
			overruled += len(p.hosts[len(p.hosts)-1].server.self.Verdicts)
		})
	}
	require.NotZero(t, overruled)
}

// formVoters starts a cluster whose disks work. It takes no snapshots, after which a server could not vote.
func (p *pool) formVoters(n int) {
	p.calm, p.options.SnapshotBytes = true, 1<<20
	for i, address := range poolAddresses[:n] {
		h := p.add(p.clusters[0], address, poolAddresses[:n])
		if i == 0 {
			h.offline(formCall, func(f *folder) error { return f.form(nil) })
		}
		h.start()
	}
	p.await("all servers join", func(h *poolHost) bool { return len(h.server.status().Voters) == n })
}

// await sends commands until something holds for each host.
func (p *pool) await(what string, holds func(*poolHost) bool) {
	deadline := p.time.Now() + mendingTime*p.unit
	for slices.ContainsFunc(p.hosts, func(h *poolHost) bool { return !holds(h) }) {
		p.check(p.time.Now() < deadline, "%s", what)
		p.call()
		p.time.RunUntil(p.time.Now() + p.unit/4)
	}
}

func (p *pool) runWithFlaws() {
	p.formVoters(pick(p.rng, []int{3, 5}))
	c, wrong := p.clusters[0], p.hosts[p.rng.IntN(4)/3:][:len(p.hosts)/2]
	restarts := p.rng.Chance(1, 2)
	for _, h := range wrong {
		h.flaw = flaw{from: uint64(len(c.log) + 3), lasting: p.rng.Chance(1, 2), mark: byte(p.rng.IntN(2))}
	}
	pick(p.rng, p.hosts).slowness = p.upTo(1) / 4
	for range 3 {
		h, all := pick(p.rng, p.hosts), p.rng.Chance(1, 2)
		p.time.After(p.upTo(4), "disturbance", 0, func() {
			h.client(func(_ *poolClient, r *Replica) { _ = r.Transfer(context.Background(), string(h.address)) })
			for _, other := range p.hosts {
				if restarts && (all || other == h) {
					if other.flaw.from == 0 {
						p.forgotten = max(p.forgotten, other.server.raft.Status().LastIndex)
					}
					other.stop()
				}
			}
		})
	}
	p.await("a wrong server stops", func(h *poolHost) bool {
		return h.flaw.from == 0 || h.flaw.stops > 0 || restarts && h.flaw.shown && !h.flaw.lasting ||
			p.options.AllowDivergence
	})
	for range 2 {
		goal := len(c.log) + 10
		p.await("the majority goes on", func(h *poolHost) bool { return h.flaw.shown || h.applied >= goal })
		for _, h := range p.hosts {
			h.stop()
		}
	}
}

// lacksWitnesses tells whether a right server has restarted with the entries in doubt, before any verdict on them.
func (h *poolHost) lacksWitnesses() bool {
	against, _ := h.server.divergence.Doubted()
	return against.From < h.forgotten && !slices.ContainsFunc(h.hosts, func(other *poolHost) bool {
		return other.server.self.Verdicts.Overrule(against)
	})
}

// The pool restarts each server that stops, as a supervisor does.
func TestSupervisorHidesNoDifference(t *testing.T) {
	t.Parallel()
	for seed := range tier.Size[uint64](16, 600) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			require.NotPanics(t, newPool(seed, map[string]int{}).runWithOneWrongResult)
			require.NotPanics(t, newPool(seed, map[string]int{}).runFaultyVersion)
		})
	}
}

func (p *pool) runWithOneWrongResult() {
	p.formVoters(3)
	wrong := pick(p.rng, p.hosts)
	wrong.flaw = flaw{from: uint64(len(p.clusters[0].log) + 3)}
	if p.rng.Chance(1, 2) { // A single snapshot compacts nothing, so no other server gets the wrong state.
		wrong.flaw.then = func() { wrong.server.snapshots.dueAt = 0 }
	}
	p.await("a server stops for as long as it holds a wrong result", func(h *poolHost) bool {
		f := &h.flaw
		return h != wrong || f.stops > 2 || f.stops > 0 && f.held == 0 && h.applied > int(f.from)+10
	})
}

// runFaultyVersion restarts all servers with a program that misreads the stored commands.
func (p *pool) runFaultyVersion() {
	p.formVoters(pick(p.rng, []int{1, 3}))
	for range 2 { // the later commands bring the stamps of the first
		goal := len(p.commands) + 5
		p.await("all apply commands", func(h *poolHost) bool { return h.applied >= goal })
	}
	for _, h := range p.hosts {
		h.flaw = flaw{from: 1, to: 5, lasting: true}
		h.stop()
	}
	p.pass(3 * doubtTimeouts)
	for _, h := range p.hosts {
		p.check(len(h.server.self.Verdicts) == 0, "replays overrule nothing: %s", h.address)
		p.check(!h.flaw.shown || h.flaw.stops > 0, "a wrong replay stops: %s", h.address)
	}
}
