package swimspec_test

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/tick"
	"concord/prng"
	"concord/spec"
	"concord/spec/swimspec"
	"concord/swim"
	"concord/swim/swimtest"
)

// pool runs a few real members through all that the specification has an action for.
type pool struct {
	t      *testing.T
	rand   *prng.Rand
	config swim.Config
	now    time.Duration
	agenda tick.Agenda[func()]
	hosts  []*host
	loss   uint64 // of 100 datagrams
	// started is called for each life of a member, before its first step.
	started func(*swimtest.Judge, *swim.Config)
}

type host struct {
	*swim.Node // nil: no process runs
	config     swim.Config
	deaf       time.Duration // until then it is paused
}

// loopback leads each member to itself.
var loopback = netip.MustParseAddrPort("127.0.0.1:8301")

var names = []string{"a", "b", "c", "d", "e", "f"}

func scopeOf(name string) string { return strconv.FormatBool(name < "d") }

func address(i int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(1 + i)}), 8301)
}

func pick[T any](rand *prng.Rand, choices ...T) T { return choices[rand.IntN(len(choices))] }

// runPools runs some pools, with each of several protocols in turn.
func runPools(t *testing.T, seeds uint64, started func(*swimtest.Judge, *swim.Config)) {
	protocols := []swim.Config{{}, {IDScope: scopeOf}, {MaxMembers: 5}, swim.Paper(),
		{Without: swim.Suspicion | swim.Piggyback}}
	for seed := range seeds {
		p := pool{t: t, rand: prng.New(seed), config: protocols[seed%uint64(len(protocols))], started: started}
		p.config.ReconnectTimeout, p.config.TombstoneTimeout = 40*time.Second, 30*time.Second
		p.config.Witnesses = func() []string { return names[:2] }
		for i, name := range names[:5] {
			h := &host{config: p.config}
			h.config.Name, h.config.ID, h.config.Addr = name, strconv.Itoa(1+i), address(i)
			p.hosts = append(p.hosts, h)
			p.start(h)
		}
		for range 40 {
			p.run(p.rand.Duration(0, 5*time.Second))
			p.disturb(pick(p.rand, p.hosts...))
		}
	}
}

func (p *pool) start(h *host) {
	cfg, judge := h.config, swimtest.NewJudge(h.config.Name)
	judge.Violated, cfg.Observe = func(v *spec.Violation) { require.NoError(p.t, v) }, judge.Observe
	p.started(judge, &cfg)
	var err error
	h.Node, err = swim.New(cfg, p.rand.Fork(fmt.Sprint(cfg.Name, p.now)), p.now)
	require.NoError(p.t, err)
	h.config.Former, h.deaf = swim.Former{Name: cfg.Name, Addr: cfg.Addr}, 0
	h.Join(p.now, []netip.AddrPort{address(0), pick(p.rand, p.hosts...).config.Addr})
	p.drain(h)
}

func (p *pool) disturb(h *host) {
	other := pick(p.rand, names...)
	if h.Node == nil {
		switch p.rand.IntN(6) {
		case 0:
			h.config.Name = other
		case 1: // another node has its address
			h.config.Name, h.config.ID, h.config.Former = other, strconv.Itoa(6+p.rand.IntN(4)), swim.Former{}
		case 2:
			h.config.Incarnation = 0
		case 3: // it has a copy of another's disk
			original := pick(p.rand, p.hosts...).config
			h.config.ID, h.config.Former = original.ID, original.Former
		case 4:
			h.config.Former.Addr = loopback
		}
		p.start(h)
		return
	}
	switch p.rand.IntN(14) {
	case 0, 8, 9:
		p.kill(h)
		return
	case 1:
		h.Leave(p.now)
	case 2: // the node may refuse this and the next
		_ = h.ForceLeave(p.now, other, p.rand.Chance(1, 2))
	case 3:
		_ = h.SetTags(p.now, map[string]string{swim.TagPatience: pick(p.rand, "20s", "1h")})
	case 4:
		h.deaf = p.now + pick(p.rand, time.Second/2, 3*time.Second, 35*time.Second)
	case 5, 6:
		p.loss = pick[uint64](p.rand, 0, 0, 30, 100)
	case 7:
		h.Expel(p.now, func(u *swim.Update) bool { return u.Name == other })
	default:
		p.mislead(h, other)
	}
	p.drain(h)
}

// kill ends a process. Its host closes its connections, and refuses new ones.
func (p *pool) kill(h *host) {
	h.Node = nil
	for _, other := range p.hosts {
		p.later(other, func() { other.StreamRefused(p.now, h.config.Addr) })
	}
}

// mislead gives a member a claim that nobody has made.
func (p *pool) mislead(h *host, name string) {
	m, known := h.Member(name)
	if !known {
		m.Update = swim.Update{Name: name, ID: "9", Addr: address(8), Age: pick(p.rand, 0, time.Hour)}
	}
	u := &m.Update
	u.State, u.From = pick(p.rand, swim.StateAlive, swim.StateSuspect, swim.StateSuspect, swim.StateDead), "stranger"
	u.Incarnation += pick[uint64](p.rand, 0, 0, 1, 1<<62)
	u.ID, u.Tags = pick(p.rand, u.ID, u.ID, u.ID, "9"), maps.Clone(u.Tags)
	gossip := swim.Packet{Addr: address(8), Message: swim.Message{Type: swim.MsgGossip}, Updates: []*swim.Update{u, u}}
	h.HandlePacket(p.now, gossip)
	h.Prove(p.now, name)
}

// later gives the host's member an input after the network's delay, unless it is down or paused by then.
func (p *pool) later(h *host, input func()) {
	p.agenda.Add(p.now+p.rand.Duration(time.Millisecond, 20*time.Millisecond), func() {
		if h.Node != nil && p.now >= h.deaf {
			input()
			p.drain(h)
		}
	})
}

func (p *pool) drain(h *host) {
	out := h.Output()
	h.config.Incarnation = max(h.config.Incarnation, out.Incarnation)
	for i, packet := range slices.Concat(out.Packets, out.Streams) {
		at := slices.IndexFunc(p.hosts, func(o *host) bool {
			return o.config.Addr == packet.Addr || o == h && packet.Addr == loopback
		})
		stream, addr := i >= len(out.Packets), packet.Addr
		switch packet.Addr = h.config.Addr; {
		case at < 0 || p.rand.Chance(p.loss, 100):
		case stream && p.hosts[at].Node == nil:
			p.later(h, func() { h.StreamRefused(p.now, addr) })
		case stream:
			p.later(p.hosts[at], func() { p.hosts[at].HandleStream(p.now, packet) })
		default:
			p.later(p.hosts[at], func() { p.hosts[at].HandlePacket(p.now, packet) })
		}
	}
	if out.Left || out.Stop != nil {
		h.Node = nil
	}
}

// run lets time pass. The members tick a little late, as real ones do.
func (p *pool) run(d time.Duration) {
	for end := p.now + d; p.now < end; {
		next := p.now + 50*time.Millisecond
		for at, do := range p.agenda.Until(next) {
			p.now = at
			do()
		}
		p.now = next
		for _, h := range p.hosts {
			if h.Node != nil && p.now >= max(h.deaf, h.NextDeadline()) {
				h.Tick(p.now)
				p.drain(h)
			}
		}
	}
}

func TestRealMembersReachEachActionAndRoutineRule(t *testing.T) {
	t.Parallel()
	var tally spec.Tally
	runPools(t, 15, func(j *swimtest.Judge, _ *swim.Config) { j.Tally = &tally })
	require.Empty(t, spec.Unreached(&tally, swimspec.Actions))
}
