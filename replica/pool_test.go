package replica

import (
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/test/tier"
	"concord/prng"
	"concord/raft"
	"concord/sim/virtual"
)

var (
	poolSeed  = flag.Uint64("pool.seed", 0, "run only this seed of the pool, and print its log")
	poolFirst = flag.Uint64("pool.first", 1, "the first seed of the pool")
	poolSeeds = flag.Uint64("pool.seeds", tier.Size[uint64](24, 10_000), "how many seeds of the pool to run")

	poolAddresses = []addr{"a", "b", "c", "d", "e", "f"}

	// poolCoverage is what the seeds must get to.
	poolCoverage = []string{"named with named", "named with nameless", "nameless with nameless", "forming without a name",
		"a server at the address of the other cluster's member", "message of another cluster", "Add", "Remove", "Form",
		"Form from a backup", "Move", "Move of all servers", "Move to a member's address", "Recover",
		"Recover at a new address", "Recover from a nonvoter", "Recover applies a command that was not committed",
		"an old server learns of a recovery", "failure in Start", "failure in Form", "failure in Recover",
		"failure in Move", "failure in an installation", "installed snapshot", "failed snapshot", "failed EndBatch",
		"a durable machine has lost batches", "saved commit index", "stall", "expired receipts", "refused ApplyIn",
		"acknowledged command", "a cluster serves at the end"}
)

// These times are in units of the pool.
const longestDelay, longestCall, faultyTime, mendingTime = 6, 10, 50, 120

// Two teams run clusters on one pool of addresses, with all kinds of machines, under faults of the network and the
// disks. They form, move, back up and recover their clusters. No command and no member may cross between the clusters,
// and no acknowledged command may be lost. The teams stay within the limits that the package comment gives for clusters
// without a name. All is deterministic, in virtual time.
func TestTwoClustersShareAPool(t *testing.T) {
	t.Parallel()
	covered := map[string]int{}
	if *poolSeed != 0 {
		runPool(t, *poolSeed, covered)
		return
	}
	// The rarest case comes once in about 16 seeds, so further seeds run until it has.
	const spare = 200
	end := *poolFirst + *poolSeeds
	for seed := *poolFirst; seed < end || len(covered) < len(poolCoverage) && seed < end+spare; seed++ {
		if hash := runPool(t, seed, covered); seed%50 == 1 {
			require.Equal(t, hash, runPool(t, seed, map[string]int{}), "seed %d is not deterministic", seed)
		}
	}
	for _, what := range poolCoverage {
		t.Logf("%9d %s", covered[what], what)
		require.NotZero(t, covered[what], what)
	}
	require.ElementsMatch(t, poolCoverage, slices.Collect(maps.Keys(covered)))
}

// pool is one run.
type pool struct {
	rng     *prng.Rand
	time    *virtual.Timeline
	net     *virtual.Network
	log     *slog.Logger
	unit    time.Duration // about an election timeout
	options Options
	calm    bool // the faults have ended
	patient bool // the operator mostly leaves three servers alone, so that they get to hold elections
	covered map[string]int
	tamper  func(message []byte) []byte // nil: messages stay as they are
	// forgotten is the last entry with which a right server has restarted, so that it cannot vote on it.
	forgotten uint64

	hosts    []*poolHost
	commands []poolCommand
	owners   map[raft.ID]*poolCluster
	ids      map[string]bool // of all clusters
	founders map[string]bool // of all clusters

	// These are by team.
	clusters           [2]*poolCluster
	backups            [2]poolBackup
	taken              [2]map[addr]bool
	inviting, removing [2]map[addr]time.Duration // until when a call for an address may have an effect
}

func runPool(t *testing.T, seed uint64, covered map[string]int) (hash string) {
	p := newPool(seed, covered)
	if seed == *poolSeed {
		p.time.Log = t.Logf
		p.log = slog.New(slog.NewTextHandler(writerFunc(func(line []byte) (int, error) {
			p.time.Logf("%s", line[len("time=2006-01-02T15:04:05.000Z"):len(line)-1])
			return len(line), nil
		}), nil))
	}
	defer func() {
		r := recover()
		if _, ours := r.(poolViolation); r != nil && !ours {
			r = fmt.Sprintf("nothing panics: %v\n%s", r, debug.Stack())
		}
		if r != nil {
			for _, h := range p.hosts {
				if h.server != nil {
					p.time.Logf("team %d, running %t: %+v", h.cluster.team, h.endpoint != nil, h.server.status())
				}
			}
			t.Fatalf("seed %d violates that %v (at %v; repeat it with -pool.seed)", seed, r, p.time.Now())
		}
	}()
	p.run()
	return p.time.Hash()
}

func newPool(seed uint64, covered map[string]int) *pool {
	rng := prng.New(seed)
	p := &pool{rng: rng, time: virtual.NewTimeline(), log: slog.New(slog.DiscardHandler), covered: covered,
		owners: map[raft.ID]*poolCluster{}, ids: map[string]bool{}, founders: map[string]bool{},
		taken:    [2]map[addr]bool{{}, {}},
		inviting: [2]map[addr]time.Duration{{}, {}}, removing: [2]map[addr]time.Duration{{}, {}}}
	p.unit = pick(rng, []time.Duration{1, 1, 1, 20}) * 600 * time.Millisecond // the long one lets receipts expire
	p.options = Options{SnapshotBytes: 256 << rng.IntN(6), Raft: raft.Config{ElectionTimeout: p.unit,
		LeaseTimeout: p.unit / 2, HeartbeatInterval: p.unit / 5, SnapshotTimeout: 2 * p.unit,
		CacheBytes: 32 << rng.IntN(8), MaxAppendBytes: 512 << rng.IntN(5)}}
	p.net = virtual.NewNetwork(p.time, rng.Fork("network"))
	p.net.Quality = virtual.Quality{Latency: p.upTo(1) / 30, HeavyTail: true, LossPercent: rng.Uint64N(8),
		DupPercent: rng.Uint64N(8), ReorderPercent: rng.Uint64N(8)}
	names := pick(rng, [][3]string{{"x", "y", "named with named"}, {"x", "", "named with nameless"},
		{"", "", "nameless with nameless"}, {"", "", "nameless with nameless"}})
	p.clusters = [2]*poolCluster{{name: names[0]}, {name: names[1], team: 1}}
	p.count(names[2])
	p.patient = rng.Chance(1, 3)
	return p
}

func (p *pool) run() {
	p.repeat(p.unit, func() { p.act(p.rng.IntN(2)) })
	p.repeat(p.unit<<(1+p.rng.IntN(4)), p.fault)
	p.repeat(p.unit/4, p.call)
	p.pass(faultyTime)

	p.calm, p.net.Quality = true, virtual.Quality{Latency: p.unit / 100}
	for _, h := range slices.Clone(p.hosts) {
		h.disk.failures = 0
		h.loseIfReplaced()
	}
	for wrong := "nothing"; wrong != ""; wrong = p.mend(p.clusters[0]) + p.mend(p.clusters[1]) {
		p.check(p.time.Now() < (faultyTime+mendingTime)*p.unit, "the clusters get their members: %s", wrong)
		p.pass(longestDelay)
	}
	served := 0
	hosts := slices.Concat(p.hostsOf(p.clusters[0], true), p.hostsOf(p.clusters[1], true))
	for _, h := range hosts {
		h.client(func(_ *poolClient, r *Replica) {
			for h.endpoint != nil && !(h.apply(r, 0) && h.read(r)) { // a late Remove may stop it
			}
			served++
		})
	}
	for deadline := p.time.Now() + longestCall*p.unit; served < len(hosts); p.pass(1) {
		p.check(p.time.Now() < deadline, "each server serves: only %d of %d do", served, len(hosts))
	}
	p.countIf(served > 0, "a cluster serves at the end")
	for _, h := range p.hosts {
		h.stop()
	}
}

// repeat calls f at random intervals until the faults end.
func (p *pool) repeat(longest time.Duration, f func()) {
	p.time.After(p.rng.Duration(0, longest), "repeat", 0, func() {
		if !p.calm {
			f()
			p.repeat(longest, f)
		}
	})
}

func (p *pool) fault() {
	if len(p.hosts) == 0 {
		return
	}
	h, end := pick(p.rng, p.hosts), p.upTo(longestDelay)
	switch p.rng.IntN(5) {
	case 0:
		h.stop()
	case 1:
		h.disk.failSoon(p.rng, 30)
	case 2:
		h.slowness = p.upTo(2)
		p.time.After(end, "heal", 0, func() { h.slowness = 0 })
	default:
		side, oneWay := p.rng.Uint64(), p.rng.Chance(1, 4)
		for from := range poolAddresses {
			for to := range poolAddresses {
				if a, b := side>>from&1, side>>to&1; a < b || a > b && !oneWay {
					p.time.After(end, "heal", 0, p.net.Cut(virtual.Link{From: from, To: to}))
				}
			}
		}
	}
}

func (p *pool) call() {
	if len(p.hosts) == 0 {
		return
	}
	switch h, n := pick(p.rng, p.hosts), p.rng.IntN(10); {
	case n < 1:
		h.client(h.lead)
	case n < 3:
		h.client(func(_ *poolClient, r *Replica) { h.read(r) })
	default:
		for range 1 + p.rng.IntN(2) {
			h.client(func(_ *poolClient, r *Replica) { h.apply(r, 0) })
		}
	}
}

// hostsOf returns the hosts that are meant for a cluster, or only those that have joined it.
func (p *pool) hostsOf(c *poolCluster, joined bool) []*poolHost {
	other := func(h *poolHost) bool { return h.cluster != c || joined && !h.joined }
	return slices.DeleteFunc(slices.Clone(p.hosts), other)
}

func (p *pool) find(f func(*poolHost) bool) *poolHost {
	if i := slices.IndexFunc(p.hosts, f); i >= 0 {
		return p.hosts[i]
	}
	return nil
}

func (p *pool) at(address addr) *poolHost {
	return p.find(func(h *poolHost) bool { return h.address == address })
}

func (p *pool) withID(id raft.ID) *poolHost {
	return p.find(func(h *poolHost) bool { return h.server != nil && h.server.self.ID == id })
}

func addressesOf(hosts []*poolHost) (addresses []addr) {
	for _, h := range hosts {
		addresses = append(addresses, h.address)
	}
	slices.Sort(addresses)
	return addresses
}

func pick[T any](rng *prng.Rand, list []T) T { return list[rng.IntN(len(list))] }

func (p *pool) upTo(units int) time.Duration { return p.rng.Duration(0, time.Duration(units)*p.unit) }
func (p *pool) pass(units time.Duration)     { p.time.RunUntil(p.time.Now() + units*p.unit) }
func (p *pool) faulty(oneIn uint64) bool     { return !p.calm && p.rng.Chance(1, oneIn) }
func (p *pool) count(what string)            { p.covered[what]++ }

func (p *pool) countIf(happened bool, what string) {
	if happened {
		p.count(what)
	}
}

type poolViolation string

func (p *pool) violate(format string, args ...any) {
	panic(poolViolation(fmt.Sprintf(format, args...)))
}
func (p *pool) succeeds(err error) { p.check(err == nil, "the test's own steps succeed: %v", err) }

func (p *pool) check(holds bool, format string, args ...any) {
	if !holds {
		p.violate(format, args...)
	}
}
