package replica

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/tier"
)

// flaw makes the results of a host's machine wrong: once, or from an index on in every replay.
type flaw struct {
	from           uint64 // 0: never
	lasting, shown bool
	mark           byte
	stops          int // with ErrDiverged, which the pool allows only after the flaw has shown
}

func (f *flaw) spoil(index uint64, result []byte) []byte {
	if f.from == 0 || index < f.from || f.shown && !f.lasting {
		return result
	}
	f.shown = true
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
					other.stop()
				}
			}
		})
	}
	p.await("a wrong server stops", func(h *poolHost) bool {
		return h.flaw.from == 0 || h.flaw.stops > 0 || restarts && h.flaw.shown && !h.flaw.lasting
	})
	for range 2 {
		goal := len(c.log) + 10
		p.await("the majority goes on", func(h *poolHost) bool { return h.flaw.shown || h.applied >= goal })
		for _, h := range p.hosts {
			h.stop()
		}
	}
}
