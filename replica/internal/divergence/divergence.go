// Package divergence compares the results of one server's state machine with those of the other servers, and decides
// whether that server must stop. It is a pure core: each input returns effects, which package replica carries out in
// their order. "Comparing results" in replica/DESIGN.md explains the protocol.
//
//   - compare.go checks the server's results against the leader's stamps, and begins a doubt at a difference.
//   - poll.go asks the voters during a doubt, and counts their votes.
//   - verdicts.go keeps and spreads what a majority has decided against a leader.
//   - sums.go has the checksums of the server's own results.
package divergence

import (
	"time"

	"concord/internal/invariant"
	"concord/raft"
)

// Config is fixed for the life of a Core.
type Config struct {
	Self                               raft.ID
	ElectionTimeout, HeartbeatInterval time.Duration
	// Patience is for how long a server in doubt waits for voters that are silent or stuck.
	Patience time.Duration
	// AllowDivergence makes the server go on despite a difference. It still votes, but never polls or stops.
	AllowDivergence bool
}

// Core is the comparison of results at one server. Its first input must be Load.
type Core struct {
	cfg      Config
	verdicts Verdicts
	// unsaved counts the verdicts that are not on disk yet. No doubt ends before they are, because a replay after a restart
	// could not find a verdict again.
	unsaved int
	// replayed is the last entry that was not new when this server applied it: its folder had the entry at the start, a
	// snapshot has brought it, or it precedes the server's addition.
	replayed uint64

	comparison
	effects []Effect // of the present input
}

// comparison is the part of a Core that belongs to one state of the machine, so Load replaces it.
type comparison struct {
	sums Sums
	// differences are those of the Recollection that are still to be settled.
	differences []difference
	// released is the last entry whose result the server may show.
	released uint64
	// checked is where this server's next stamp begins: the end of the last stamp that no verdict has overruled.
	checked uint64
	// uncompared is the rest of the last run, from the entry at which a doubt has paused the comparison.
	uncompared []Result

	doubt      *doubt                    // nil: none
	dissent    map[raft.ID]time.Duration // until when a server is known to have other results than this one
	announceAt time.Duration             // when to repeat the verdicts to the other members
}

// New returns the Core of a server that starts with these saved verdicts, and whose log ends at lastIndex.
func New(cfg Config, saved Verdicts, lastIndex uint64) *Core {
	return &Core{cfg: cfg, verdicts: saved, replayed: lastIndex}
}

// View is what Tick has to know of Raft.
type View struct {
	Term   uint64
	Leader raft.ID // empty: none is known
	Leads  bool
	// Members are the servers of the committed configuration. They are told of verdicts.
	Members []raft.Server

	// Newest is the last configuration in the log, whose voters decide a doubt. Responding are the other voters that a
	// leader has heard from lately. Tick reads these two fields only if Core.NeedsVoters is true before the call.
	Newest     raft.Configuration
	Responding []raft.ID
}

// Output is the result of Tick.
type Output struct {
	Effects []Effect
	// Disputed says that the server must neither propose nor read: it is in doubt, or it leads and has a quorum only with
	// voters whose results differ from its own.
	Disputed bool
	// Next is when Tick is due again, or raft.Never.
	Next time.Duration
}

// Tick does what is due. The driver calls it after all other inputs, and at Output.Next.
func (c *Core) Tick(now time.Duration, v View) Output {
	for c.doubt != nil && c.unsaved == 0 && c.countVotes(now, v.Newest) {
		c.doubt = nil
		c.compare(now)
	}
	next := min(c.poll(now, &v), c.announceVerdicts(now, &v), c.expireDissent(now))
	return Output{Effects: c.finish(), Disputed: c.doubt != nil || c.dependsOnDissenters(&v), Next: next}
}

// NeedsVoters tells whether the next Tick reads View.Newest and View.Responding, which cost too much for every Tick.
func (c *Core) NeedsVoters() bool { return c.doubt != nil || len(c.dissent) > 0 }

func (c *Core) emit(e Effect) { c.effects = append(c.effects, e) }

// finish ends an input, and returns its effects.
func (c *Core) finish() []Effect {
	invariant.Check(c.doubt != nil || len(c.uncompared)+len(c.differences) == 0, "only a doubt pauses the comparison")
	invariant.Check(c.doubt == nil || !c.cfg.AllowDivergence, "a server that allows divergence is never in doubt")
	effects := c.effects
	c.effects = nil
	return effects
}
