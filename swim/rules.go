package swim

import (
	"fmt"

	"concord/internal/ruleset"
)

// Rules is a set of protocol rules, which Config.Without switches off. All members of a pool should switch off the same
// rules.
type Rules uint32

const (
	// LocalHealth makes a slow member probe more slowly (Lifeguard section IV-A).
	LocalHealth Rules = 1 << iota
	// DynamicSuspicion shortens the suspicion timeout from the longest to the shortest with each confirmation (section
	// IV-B). Without it, the shortest timeout applies from the beginning.
	DynamicSuspicion
	// Buddy tells a suspect about the suspicion with the next ping (section IV-C).
	Buddy
	// Nacks let helpers of an indirect probe say that they got no answer (section IV-A).
	Nacks
	// Guards make each member keep connections to a few other members, which it is said to guard. If such a connection
	// closes and the host refuses a new connection, the death of the process is known at once.
	Guards
	// Repeats ping a silent member again within the period, so that lost packets do not make large pools gossip about
	// false suspicions.
	Repeats
	// Piggyback spreads claims on the packets of the failure detector (SWIM section 4.1). Without it, the author of a
	// claim sends it once to every member, like the multicast of section 3.2.
	Piggyback
	// Suspicion gives a silent member time to refute (SWIM section 4.2). Without it, a failed probe is a failure.
	Suspicion
	// Rejoin lets a member refute its failure. Without it a failure is final, as in SWIM section 4.2: other members
	// ignore all later claims about the name, and a member that hears of its own failure stops with ErrFailed.
	Rejoin
	// TCPPings make a member also ping its target over TCP when it starts the indirect probes.
	TCPPings
	// TCPFallback copies datagrams to TCP if a member responds only over TCP.
	TCPFallback
	// Refusals start a suspicion as soon as the host refuses the TCP ping, before the period is over.
	Refusals
	// ExtraGossip sends claims in packets of their own, to Config.GossipNodes members in each GossipInterval.
	ExtraGossip
	// Hurry brings the next round of extra gossip forward for news of a failure.
	Hurry
	// Feedback counts hearing a claim as one transmission of it, in pools of more than 128 members.
	Feedback
	// PushPull exchanges state with another member in each Config.PushPullInterval. A join exchanges state even without
	// this rule.
	PushPull
	// Digests limit push/pull to members that differ. Without them, the whole state goes to a random member.
	Digests
	// Reconnects try to reach failed members in each Config.ReconnectInterval, so that partitions heal.
	Reconnects
	// Corrections extend Buddy from pings to all packets, and answer a false claim about this member at once.
	Corrections
	// Pauses make a member that was not scheduled for a while abandon its probe and extend its suspicions.
	Pauses
	// Damping limits how far one round trip moves a coordinate. Without it, coordinates follow Vivaldi's figure 3.
	Damping
	// SmoothSuspicion scales the suspicion timeout by log10(n) in a pool of n members, as Lifeguard does. Without it
	// the factor is log10(n+1) rounded up, the same as for retransmissions, as in SWIM section 5.
	SmoothSuspicion

	// AllRules has every rule.
	AllRules Rules = 1<<iota - 1
	// Extensions are all rules that the SWIM paper does not have.
	Extensions = AllRules &^ (Piggyback | Suspicion)
)

// ruleNames has the name of each bit.
var ruleNames = []string{
	"local-health", "dynamic-suspicion", "buddy", "nacks", "guards", "repeats", "piggyback", "suspicion", "rejoin",
	"tcp-pings", "tcp-fallback", "refusals", "extra-gossip", "hurry", "feedback", "push-pull", "digests", "reconnects",
	"corrections", "pauses", "damping", "smooth-suspicion",
}

var ruleSpelling = ruleset.Spelling[Rules]{Names: ruleNames, Extensions: Extensions}

// Needs returns the rules that r, a single rule, depends on. The rule r has no effect if any of these rules is switched
// off.
func (r Rules) Needs() Rules {
	switch r {
	case DynamicSuspicion, Buddy, Guards, SmoothSuspicion:
		return Suspicion
	case Corrections:
		return Suspicion | Buddy
	case TCPFallback, Refusals:
		return TCPPings
	case ExtraGossip, Feedback:
		return Piggyback
	case Hurry:
		return Piggyback | ExtraGossip
	case Digests:
		return PushPull
	case Pauses:
		return LocalHealth
	}
	return 0
}

// has tells whether the rule is in effect.
func (c *Config) has(rule Rules) bool { return c.Without&(rule|rule.Needs()) == 0 }

// gossips tells whether claims also travel in packets of their own.
func (c *Config) gossips() bool { return c.has(ExtraGossip) && c.GossipNodes != None }

// String returns the names of the rules with commas between them, such as "buddy,tcp-pings", or "none".
func (r Rules) String() string { return ruleSpelling.Format(r, ",", "") }

// ParseRules parses names of rules, in upper or lower case, separated by commas, plus signs or spaces. It also accepts
// "none", "extensions", and the numeric value of a set. Package raft accepts the same syntax. An error wraps ErrConfig.
func ParseRules(text string) (Rules, error) {
	rules, err := ruleSpelling.Parse(text)
	if err != nil {
		return 0, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	return rules, nil
}

// MarshalText returns the same text as String.
func (r Rules) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText parses text as ParseRules does.
func (r *Rules) UnmarshalText(text []byte) (err error) {
	*r, err = ParseRules(string(text))
	return err
}

// UnmarshalJSON parses a JSON string or number as ParseRules does.
func (r *Rules) UnmarshalJSON(data []byte) error { return ruleset.FromJSON(data, r.UnmarshalText) }
