package raft

import (
	"fmt"
	"time"

	"concord/internal/ruleset"
)

// Rules is a set of rules of the protocol that Config.Without switches off. As text it is their names, such as
// "prevote+check-quorum", or "none". It is safe to switch off any set that does not contain OwnTermCommit.
type Rules uint16

const (
	// PreVote makes a server ask whether it could win, before it raises its term (thesis section 9.6).
	PreVote Rules = 1 << iota
	// CheckQuorum makes a leader step down when no quorum has responded for an election timeout (thesis section 6.2).
	CheckQuorum
	// Leases let a leader serve reads alone, because its followers promise not to vote (thesis section 6.4.1). Without
	// them LeaseRead always fails, and LeaseTimeout and MaxClockDriftPercent have no effect.
	Leases
	// Stickiness makes a server ignore candidates while it hears from a leader, and ignore higher terms in responses from
	// outside the configuration (thesis section 4.2.3).
	Stickiness
	// CandidateSync makes a candidate request votes only when its own vote is on disk. Without it the requests leave
	// during the write. They still wait for entries that are not on disk, and the candidate's own vote counts only
	// after the write.
	CandidateSync
	// TimerReset restarts the election timer of a server that learns of a higher term. In figure 2 only a granted vote
	// and a message from the leader restart it.
	TimerReset
	// FastFailover makes a follower campaign early after LeaderConnectionLost.
	FastFailover
	// FastBacktracking finds the common prefix of two logs in one round trip for each term, not for each entry (end of
	// section 5.3).
	FastBacktracking
	// CommitNotice tells followers of a new commit index at once, not with the next entries or heartbeat.
	CommitNotice
	// OwnTermCommit makes a leader count replicas only for entries of its own term when it commits (section 5.4.2).
	// UNSAFE to switch off: committed entries are then lost, as in figure 8. The switch is for teaching.
	OwnTermCommit

	// Extensions are all rules that figure 2 of the paper does not have.
	Extensions = OwnTermCommit - 1
	// AllRules are all rules that have a switch.
	AllRules = Extensions | OwnTermCommit
)

var ruleNames = []string{"prevote", "check-quorum", "leases", "stickiness", "candidate-sync", "timer-reset",
	"fast-failover", "fast-backtracking", "commit-notice", "own-term-commit"}

var ruleSpelling = ruleset.Spelling[Rules]{Names: ruleNames, Extensions: Extensions}

// Paper returns the protocol of figure 2 of the paper, with the timeouts of its section 9.3: no extensions, and no
// pipelining. The rules without a switch remain, such as those for damaged disks: DESIGN.md lists them.
func Paper() Config {
	const timeout = 150 * time.Millisecond
	return Config{ElectionTimeout: timeout, HeartbeatInterval: timeout / 2, LeaseTimeout: timeout, MaxInflight: 1,
		Without: Extensions}
}

// has tells whether the rule is not switched off.
func (c *Config) has(rule Rules) bool { return c.Without&rule == 0 }

// Each returns the rules of the set, one by one.
func (r Rules) Each() (each []Rules) {
	for i := range ruleNames {
		if rule := Rules(1) << i; r&rule != 0 {
			each = append(each, rule)
		}
	}
	return each
}

// String returns the names of the rules, joined by "+", or "none". ParseRules parses that form.
func (r Rules) String() string { return ruleSpelling.Format(r, "+", ruleset.Unknown) }

// ParseRules parses names of rules, in upper or lower case, separated by commas, plus signs or spaces. It also accepts
// "none", "extensions", and the numeric value of a set. Package swim accepts the same syntax.
func ParseRules(text string) (Rules, error) {
	rules, err := ruleSpelling.Parse(text)
	if err != nil {
		return 0, fmt.Errorf("raft: %w", err)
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
