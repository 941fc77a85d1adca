package gossipstudy

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"concord/internal/setting"
	"concord/sim/study"
	"concord/swim"
)

// The scenarios, and the ways to be slow.
const (
	update, failure, kill, rest, joins, partition = "update", "failure", "kill", "rest", "joins", "partition"
	block, mute, lag                              = "block", "mute", "lag"
)

// tcp is a Transport.
const tcp = "tcp"

// The defaults of header-bytes are the headers of IPv4 with those of UDP, or of TCP.
const udpHeaders, tcpHeaders = 28, 40

// Setup has the settings of a run.
type Setup struct {
	study.Chosen
	Transport string `options:"udp,tcp" about:"carries the protocol's messages; with tcp, header-bytes is 40 unless given"`

	// A member changes its tags (update). Its machine vanishes (failure), or its process ends (kill). Nothing happens
	// (rest). Members join one after the other (joins). The pool is cut into halves for a while (partition).
	Scenario string `options:"update,failure,kill,rest,joins,partition" about:"what happens; see the measures"`
	Events   study.Events
	Members  int           `about:"size of the pool, with those that join; a run of SWIM with 10,000 takes 6 GiB of memory"`
	Duration time.Duration `about:"how long to measure; 0: until all know, at most 300 periods; rest, joins, events: 60 after the last"`
	WarmUp   time.Duration `about:"time before it, without loss, limit of bandwidth or slow members; 8 periods"`

	WarmUpUpdates int `about:"unmeasured updates in the warm-up, by the first member that has one, such as to build a tree"`

	JoinInterval time.Duration `about:"joins: time between two of them"`
	Cut          time.Duration `about:"partition: how long it lasts"`

	Slow    int           `about:"number of slow members; all others are healthy"`
	SlowBy  string        `options:"block,mute,lag" about:"I/O blocks them; packets wait but they go on; each takes time"`
	Anomaly study.Span    `about:"block, mute: for how long, all at once; each run draws one time, log-uniformly"`
	Respite study.Span    `about:"block, mute: time between two anomalies, drawn likewise"`
	Lag     time.Duration `about:"the most that a slow member takes for a packet; with slow-by=lag, 1s"`

	study.Network
	Plane   time.Duration `about:"add distances: hosts lie in a square with sides of this round trip, behind access links"`
	Detours study.Percent `about:"plane: each route is longer by up to so many percent"`

	swim.Config

	single setting.List // the settings for single members
	script study.Events // the user's events, or those of the scenario
}

// maxMembers bounds the memory, which grows with its square. maxFactor keeps timeouts from overflowing.
const maxMembers, maxFactor = 10000, 1000

// Resolve implements study.Setup.
func (s *Setup) Resolve(given func(string) bool) error {
	if s.Members < 2 || s.Members > maxMembers {
		return fmt.Errorf("members must be 2 to %d, not %d", maxMembers, s.Members)
	}
	s.script = s.expand()
	if given("probe-interval") && !given("probe-timeout") {
		s.ProbeTimeout = s.ProbeInterval / 2
	}
	if !given("warm-up") {
		s.WarmUp = s.settling()
	}
	if !given("header-bytes") && s.Transport == tcp && s.Own() != nil {
		s.HeaderBytes = tcpHeaders
	}
	if !given("lag") && s.SlowBy == lag {
		s.Lag = time.Second
	}
	if s.GossipNodes == 0 {
		s.GossipNodes = swim.None
	}
	if s.IndirectChecks == 0 {
		s.IndirectChecks = swim.None
	}
	if s.GossipToTheDead == 0 {
		s.GossipToTheDead = swim.None
	}
	if s.Duration == 0 && (s.is(rest, joins) || s.Events != nil) {
		s.Duration = s.lastEvent() + 60*s.ProbeInterval
	}
	return errors.Join(s.checkEffects(given), s.validate(given),
		s.Events.Check(study.Scope{Hosts: s.Members, Verbs: verbs, Duration: s.Duration}))
}

// settling is the time after which guards have connected, and the digests of the start are compared.
func (s *Setup) settling() time.Duration { return 8 * s.ProbeInterval }

// SetServers implements study.Uneven.
func (s *Setup) SetServers(single setting.List) error {
	s.single = single
	for i := range s.Members {
		alike, own := *s, single.For(setting.Numbered(i))
		if err := setting.SWIM.Apply(own, &alike.Config); err != nil {
			return err
		}
		given := func(name string) bool {
			return slices.ContainsFunc(own, func(c setting.Choice) bool { return c.Name == name })
		}
		if err := alike.validate(given); err != nil {
			return fmt.Errorf("%v: %w", single, err)
		}
	}
	return nil
}

func (s *Setup) validate(given func(string) bool) error {
	var errs []error
	need := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	need(s.Slow == 0 || s.Slow <= s.Members-2, "slow must leave two healthy members: at most %d", s.Members-2)
	need(s.Anomaly.Min >= time.Millisecond && s.Respite.Min > 0, "anomaly must be at least 1ms, and respite positive")
	need(s.JoinInterval <= time.Hour && s.ProbeInterval <= time.Hour, "join-interval and probe-interval may be at most 1h")
	need(max(s.SuspicionMult, s.SuspicionMaxMult, s.RetransmitMult, s.AwarenessMax) <= maxFactor,
		"suspicion-mult, suspicion-max-mult, retransmit-mult and awareness-max may be at most %d", maxFactor)
	need(s.GossipNodes <= maxMembers, "fanout may be at most %d", maxMembers)
	need(s.WarmUpUpdates <= study.MaxEvents, "warm-up-updates may be at most %d", study.MaxEvents)
	need(s.Own() == nil || !s.TakesTimeouts(),
		"%s takes the timeouts of elections, which a pool does not have: give its Config settings of its own", s.Protocol)
	need(s.Cut > 0, "cut must be positive")
	need(s.ProbeInterval >= time.Millisecond && s.GossipInterval >= time.Millisecond &&
		s.PushPullInterval >= time.Millisecond && s.ReconnectInterval >= time.Millisecond,
		"probe-interval, gossip-interval, push-pull-interval and reconnect-interval must be at least 1ms")
	need(s.Confirmations > 0 || !given("confirmations"), "confirmations cannot be 0: write dynamic-suspicion=off")
	last := s.lastEvent()
	need(!s.is(joins) || s.Duration > last, "duration must be longer than the joins, which take %v", last)
	need(s.Events == nil || s.WarmUp <= study.MaxDuration, "with events, warm-up may be at most %gh",
		study.MaxDuration.Hours())
	need(!s.is(partition) || s.Duration == 0 || s.Duration > s.Cut, "duration must be longer than the cut, %v", s.Cut)
	cfg := s.config()
	cfg.Name, cfg.Addr = "n", netip.MustParseAddrPort("10.0.0.1:1")
	return errors.Join(append(errs, cfg.Validate())...)
}

// Size implements study.Sized.
func (s *Setup) Size() (string, int) { return "members", s.Members }

// config is that of all members. They have no events or queries, so those need no room in a packet.
func (s *Setup) config() swim.Config {
	c := s.Config
	c.MaxEvent, c.MaxQuery, c.MaxResponse = 1, 1, 1
	return c
}
