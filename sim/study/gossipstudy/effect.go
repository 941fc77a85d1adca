package gossipstudy

import (
	"errors"
	"slices"
	"strings"
	"sync"

	"concord/internal/setting"
	"concord/sim/study"
	"concord/swim"
)

// claimSize is more than the bytes of a claim about a simulated member.
const claimSize = 200

// condition is what some settings need in order to matter.
type condition struct {
	settings string
	holds    bool
	needs    string
}

// has tells whether a rule is in effect.
func (s *Setup) has(r swim.Rules) bool { return s.Without&(r|r.Needs()) == 0 }

// checkEffects refuses the given settings that cannot change the run.
func (s *Setup) checkEffects(given func(string) bool) error {
	var errs []error
	refused := map[string]bool{}
	for _, c := range slices.Concat(s.ofKind(), s.ofScenario(), s.ofProtocol()) {
		for name := range strings.FieldsSeq(c.settings) {
			if !c.holds && given(name) && !refused[name] {
				refused[name] = true
				errs = append(errs, study.NoEffect{Setting: name, Needs: c.needs})
			}
		}
	}
	return errors.Join(errs...)
}

// ofSWIM names the settings of SWIM.
var ofSWIM = sync.OnceValue(func() string {
	names := "preset"
	for _, one := range setting.SWIM.Fields(&swim.Config{}) {
		names += " " + one.Name
	}
	return names
})

// ofKind has the settings that only SWIM gets, and those that only another protocol gets.
func (s *Setup) ofKind() []condition {
	return []condition{
		{ofSWIM(), s.Own() == nil, "protocol=swim"},
		{"transport", s.Own() != nil, "another protocol than swim, which uses both UDP and TCP"},
	}
}

// Withheld implements study.Selective.
func (s *Setup) Withheld() (names []string) {
	for _, c := range s.ofKind() {
		if !c.holds {
			names = append(names, strings.Fields(c.settings)...)
		}
	}
	return names
}

// ofScenario has the conditions on what happens in the run.
func (s *Setup) ofScenario() []condition {
	const troubles = "loss, slow members, a limit of bandwidth, or a round trip near the probe timeout"
	slow, far := s.Slow > 0, 2*s.Latency.Longest()+longestTrip(s)
	troubled := slow || s.Loss > 0 || s.Bandwidth > 0 || s.ProbeTimeout <= far ||
		s.Events.Has(study.Cut, study.Delay, study.Loss)
	mistaken := troubled || s.script.Has(study.Cut) || s.restarts()
	failing := mistaken || s.script.Has(study.Crash, study.Kill)
	return []condition{
		{"tombstone-timeout leave-timeout join-timeout event-buffer query-buffer max-event max-query max-response", false,
			"user events, queries, departures or joins that time out, which no scenario has"},
		{"scenario", s.Events == nil, "a run without events"},
		{"join-interval", s.is(joins), "scenario=joins"},
		{"warm-up", s.formed(), "a pool that has formed, not scenario=joins or a join of all members"},
		{"warm-up-updates", s.WarmUp > 0 && s.firstUpdater() >= 0, "a warm-up, and an update by a member that does not join later"},
		{"cut", s.is(partition), "scenario=partition"},
		{"slow-by anomaly respite lag pauses", slow, "slow members, such as slow=4"},
		{"anomaly respite", s.SlowBy != lag, "slow-by=block or mute"},
		{"pauses", s.SlowBy != mute || s.Lag > 0, "slow-by=block, or a lag"},
		{"detours", s.Plane > 0, "a plane, such as plane=150ms"},
		{"probe-timeout indirect-checks suspicion suspicion-mult suspicion-max-mult confirmations dynamic-suspicion " +
			"smooth-suspicion buddy nacks repeats tcp-pings hurry gossip-to-the-dead reconnects reconnect-interval " +
			"reconnect-timeout",
			failing, "probes that fail: scenario=failure, kill or partition, such an event, or " + troubles},
		{"local-health awareness-max rejoin corrections", mistaken,
			"false suspicions: scenario=partition, a cut, a restart, or " + troubles},
		{"max-packet max-state", mistaken || s.is(joins) || len(s.Events) > 0,
			"much news: scenario=joins or partition, or " + troubles},
		{"push-pull-interval", failing || s.Duration > 0 || s.PushPullInterval < 20*s.ProbeInterval,
			"a longer run, such as duration=1m"},
		{"tcp-fallback", troubled, troubles},
		{"refusals", s.script.Has(study.Kill) || mistaken && !s.has(swim.Rejoin),
			"a process that ends: scenario=kill, or the event kill"},
		{"gossip-to-the-dead reconnect-interval reconnect-timeout", s.Duration > 0 || s.is(partition),
			"a run that goes on after a failure: scenario=partition, or a duration"},
		{"max-packet", s.Members >= 16, "at least 16 members, to fill a packet"},
		{"max-state", s.MaxState <= s.MaxPacket+claimSize*s.Members, "a value below the size of the member list"},
		{"smooth-suspicion", s.Members >= 10, "at least 10 members"},
		{"feedback", s.Members > 128, "more than 128 members"},
		{"max-members", s.MaxMembers <= s.Members, "a value of at most the size of the pool"},
	}
}

// ofProtocol has the conditions on other settings of the protocol.
func (s *Setup) ofProtocol() (all []condition) {
	for r := swim.Rules(1); r < swim.AllRules; r <<= 1 {
		all = append(all, condition{r.String(), s.Without&r.Needs() == 0, switchedOn(r.Needs() & s.Without)})
	}
	for _, of := range []struct {
		rule     swim.Rules
		settings string
	}{
		{swim.ExtraGossip, "fanout gossip-interval gossip-to-the-dead"},
		{swim.Piggyback, "retransmit-mult"},
		{swim.Suspicion, "suspicion-mult"},
		{swim.DynamicSuspicion, "suspicion-max-mult confirmations"},
		{swim.LocalHealth, "awareness-max"},
		{swim.PushPull, "push-pull-interval"},
		{swim.Reconnects, "reconnect-interval"},
	} {
		all = append(all, condition{of.settings, s.has(of.rule), switchedOn((of.rule | of.rule.Needs()) & s.Without)})
	}
	return append(all,
		condition{"extra-gossip hurry gossip-to-the-dead", s.GossipNodes != swim.None, "a fanout above 0"},
		condition{"nacks", s.IndirectChecks != swim.None, "indirect-checks above 0"},
		condition{"suspicion-max-mult", s.SuspicionMult > 2 || s.Confirmations > 0, "confirmations, such as confirmations=3"},
		condition{"damping", s.Coordinates, "coordinates=on"})
}

// switchedOn says how to switch rules on.
func switchedOn(r swim.Rules) string { return strings.ReplaceAll(r.String(), ",", "=on and ") + "=on" }
