package sim

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"time"

	"concord/agent/node"
	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
	"concord/sim/invariants"
	ofgossip "concord/sim/pool/invariants"
	"concord/sim/situation/raftwatch"
	"concord/sim/trace/safety/running"
	"concord/swim"
)

// checkers reports everything to the invariants.
type checkers struct {
	encoded      []byte
	w            *World
	election     invariants.ElectionSafety
	safety       running.Checker
	situations   raftwatch.Watch
	votes        invariants.Votes
	matching     invariants.LogMatching
	appendOnly   invariants.LeaderAppendOnly
	completeness invariants.LeaderCompleteness
	machine      invariants.StateMachineSafety
	outcome      invariants.SameOutcome
	quorum       invariants.CommitQuorum
	change       invariants.SingleChange
	told         invariants.Told
	durability   invariants.Durability
	state        invariants.SameState
	membership   ofgossip.Membership
	wan          ofgossip.Membership // of the WAN pool
	datacenter   invariants.Datacenter
	coordinates  ofgossip.Coordinates
	index        invariants.QueryIndex
	keyring      invariants.Keyring
	stranger     invariants.Stranger
	replay       invariants.Replay
	commits      invariants.Commits
	events       invariants.Events
	identity     invariants.Identity
	names        invariants.Names
	locks        invariants.Locks
	holders      invariants.Holders
	renewals     map[string]int // how often each session was asked to last longer
	once         invariants.Once
	permissions  invariants.Permissions
	past         pastModel
	spare        *spare
	clocksFaulty time.Duration // until when a fault of a clock may have broken a lease
	newestTerm   uint64        // in which a leader was elected
	forked       bool          // by a recovery: there is more than one log, so verify ignores errors
	namesakes    []*namesake
	readers      []*changeReader
	proposed     raft.Configuration   // the last one that a leader appended
	uncommitted  []raft.Entry         // the configurations that leaders have appended, and that may still commit
	lost         map[raft.ID]logTerms // the logs of voters whose disks are gone
	placed       map[string]uint64    // index of the entry that wrote a value
	termStart    map[uint64]uint64    // index of the first entry of each term

	settingsChanged time.Duration // when a server last applied new settings of autopilot
}

func newCheckers(w *World) checkers {
	s := newSpare(w.checkedQueries())
	return checkers{w: w, spare: s, past: pastModel{machine: s.machine}, renewals: map[string]int{},
		lost: map[raft.ID]logTerms{}, placed: map[string]uint64{}, termStart: map[uint64]uint64{},
		situations: raftwatch.Watch{Tally: &w.stats.Situations}}
}

func (c *checkers) verify(name string, err error) {
	if err != nil && !c.forked {
		c.w.fail(name, "%v", err)
	}
}

func (c *checkers) elected(h *Host, st raft.Status) {
	c.w.Note("elected", uint64(h.index), st.Term)
	for _, see := range c.w.hooks.onElected {
		see(h, st.Term)
	}
	h.inherited, c.newestTerm = st.CommitIndex, max(c.newestTerm, st.Term)
	c.verify("election safety", c.election.Elected(st.ID, st.Term))
	m := &h.disk.issued
	c.verify("leader completeness", c.completeness.Elected(st.ID, st.Term, m.first, m.term))
	c.verify("lease", c.leasesEnded(h, "leads in", st.Term))
}

// sending sees every message of Raft.
func (c *checkers) sending(h *Host, payload []byte) {
	t := wire.RaftType(payload)
	if t != raft.MsgVoteReply && t != raft.MsgAppendReply {
		return
	}
	m, err := wire.DecodeRaft(payload)
	switch {
	case err != nil:
		c.w.fail("wire", "%s sends what cannot be decoded: %v", h.name, err)
	case m.Reject:
	case h.disk.unaware:
		c.w.fail("witness", "%s was shown that its disk went back, and sends a %v that counts", h.name, t)
	case t == raft.MsgVoteReply:
		if _, lost := c.lost[h.raftID()]; lost && h.disk.issued.last() == 0 {
			c.w.fail("told", "%s has lost its log and grants its vote", h.name)
		}
		c.verify("told", c.told.Vote(&m, h.disk.hard))
	default:
		h.disk.marked.told = m.Reached
		// A message to the leader of an earlier term, which no server is any more, is about the log as it was then.
		if _, term := h.node.Role(); term == m.Term {
			c.verify("told", c.told.Match(&m, h.disk.onDisk()))
		}
	}
}

// persisting sees each task before the disk gets it.
func (c *checkers) persisting(h *Host, t *node.PersistTask) {
	if t.Reset != nil {
		c.w.cover("snapshot installed")
	}
	if t.Compact != nil {
		c.w.cover("log compacted")
	}
	if len(t.Entries) > 0 {
		c.writing(h, t.Entries)
	}
	for _, see := range c.w.hooks.onPersist {
		see(t.Entries)
	}
}

func (c *checkers) writing(h *Host, entries []raft.Entry) {
	st, _ := h.node.RaftStatus()
	first, last := entries[0].Index, entries[len(entries)-1].Index
	term := uint64(0)
	if st.Role == raft.Leader && entries[0].Term == st.Term {
		term = st.Term
	}
	c.verify("leader append-only", c.appendOnly.Written(st.ID, term, first, last))
	if first <= h.disk.issued.last() {
		c.w.cover("log truncated")
	}
	prev, known := h.disk.issued.term(first - 1)
	for i := range entries {
		e := &entries[i]
		if known {
			c.verify("log matching", c.matching.Written(st.ID, prev, e))
		}
		if term != 0 && e.Type == raft.EntryNoop && c.termStart[term] == 0 {
			c.termStart[term] = e.Index
		}
		if term != 0 && e.Type == raft.EntryConfig {
			c.removes(c.proposed, *e.Config)
			c.moves(c.proposed, *e.Config)
			c.replaces(h, term, c.proposed, *e.Config)
			c.proposed, c.uncommitted = *e.Config, append(c.uncommitted, *e)
			c.w.cover("membership change proposed")
			c.verify("membership change", c.change.Appended(st.ID, e.Index, st.CommitIndex, c.termStart[term], h.disk.lastConfig()))
		}
		prev, known = e.Term, true
		c.w.Note("entry", uint64(h.index), e.Index, e.Term)
	}
}

// committed sees the entries that a server is about to apply.
func (c *checkers) committed(h *Host, entries []raft.Entry) {
	_, term := h.node.Role()
	for i := range entries {
		c.completeness.Committed(entries[i].Index, entries[i].Term, term)
		c.commits.Add(entries[i].Index, c.w.Now())
		c.committedOne(h, &entries[i])
		c.follows(&entries[i])
		for _, see := range c.w.hooks.onEntry {
			see(&entries[i])
		}
	}
	if last := entries[len(entries)-1]; h.role.role == raft.Leader {
		st, _ := h.node.RaftStatus()
		if t, ok := h.disk.issued.term(st.CommitIndex); ok && st.Role == raft.Leader && st.CommitIndex > h.inherited {
			c.verify("commit quorum", c.quorum.OwnTerm(h.name, st.CommitIndex, t, st.Term))
		}
		c.verify("commit quorum", c.quorum.Committed(h.name, last.Index, c.onDisk(st.Config, last.Index, last.Term)))
	}
	c.verify("commit during a lease", c.leasesEnded(h, "commits an entry of", entries[len(entries)-1].Term))
}

func (c *checkers) committedOne(h *Host, e *raft.Entry) {
	c.verify("state machine safety", c.machine.Applied(h.raftID(), e))
	c.uncommitted = slices.DeleteFunc(c.uncommitted, func(u raft.Entry) bool { return u.Index <= e.Index || u.Term < e.Term })
	if e.Type == raft.EntryConfig {
		c.verify("membership change", c.change.Committed(e.Index, *e.Config))
		for id := range c.lost {
			if !e.Config.HasVoter(id) {
				delete(c.lost, id) // from now on it has to start again
			}
		}
	}
	if e.Type != raft.EntryCommand {
		return
	}
	_, data := wire.CutOrigin(e.Data)
	cmd, err := wire.DecodeCommand(data)
	if err != nil {
		return // a part of a restore, or a record of format levels
	}
	c.w.cover(committed(cmd))
	if g, ok := cmd.(*catalog.Guarded); ok {
		cmd = g.Command
		c.w.cover(committed(cmd))
	}
	for _, see := range c.w.hooks.onCommit {
		see(e.Index, cmd)
	}
	if d, ok := cmd.(*catalog.Deregister); ok {
		c.deregisters(d)
	}
	c.checkOnce(cmd, data, e.Index)
	if v, ok := writtenValue(cmd); ok {
		c.placed[v] = e.Index
		c.verify("datacenter", c.datacenter.Written(c.w.Datacenter, c.w.datacenterOf(v)))
	}
}

// committed is the name of a committed command in the coverage table.
func committed(cmd catalog.Command) string { return "committed " + reflect.TypeOf(cmd).Elem().Name() }

// onDisk finds the voters of a configuration that have an entry on their disk. It also counts a voter whose disk was
// taken away after it had acknowledged the entry.
func (c *checkers) onDisk(config raft.Configuration, index, term uint64) invariants.Replicas {
	r := invariants.Replicas{Quorums: c.w.Options.Quorums, Voters: config.VoterIDs()}
	for _, id := range r.Voters {
		h := c.w.server(id)
		if lost, ok := c.lost[id]; h != nil && h.disk.synced.has(index, term) || ok && lost.has(index, term) {
			r.Have = append(r.Have, id)
		} else {
			r.Lack = append(r.Lack, id)
		}
	}
	return r
}

// hardState sees what a server has written, before disk.hard has it. A twin has the ID of another server and at most an
// old part of its log, so it must take no part in elections.
func (c *checkers) hardState(h *Host, hs raft.HardState) {
	c.checkAlarm(h, hs)
	if h.index < twinBase {
		c.verify("votes", c.votes.Written(h.raftID(), hs))
	} else if was := h.disk.hard; hs.VotedFor != "" && (hs.VotedFor != was.VotedFor || hs.Term != was.Term) {
		c.w.fail("votes", "a twin of %s votes for %s in term %d", h.raftID(), hs.VotedFor, hs.Term)
	}
}

// loses is called before a server's disk is taken away.
func (c *checkers) loses(h *Host) {
	if h.disk.judge != nil {
		h.disk.judge.ReplaceDisk()
	}
	h.disk.marked.testified = raft.Position{}
	c.losesEntries(h)
}

// losesEntries is loses for a server that keeps its disk, so the judge holds it to what it has acknowledged.
func (c *checkers) losesEntries(h *Host) {
	c.votes.Wiped(h.raftID())
	c.lost[h.raftID()] = h.disk.synced.clone()
}

func (c *checkers) applied(h *Host, d *node.ApplyDone) {
	for i := range d.Task.Entries {
		c.encoded = wire.AppendResponse(c.encoded[:0], &wire.Response{Result: &d.Outcome.Results[i]})
		c.verify("same outcome", c.outcome.Applied(h.name, d.Task.Entries[i].Index, string(c.encoded)))
		c.w.past.applied(&d.Task.Entries[i], &d.Outcome.Results[i])
		c.permitted(&d.Task.Entries[i], &d.Outcome.Results[i])
	}
	if d.Outcome.Restored || slices.Contains(d.Outcome.Topics, catalog.Topic{Kind: catalog.TopicAutopilot}) {
		c.settingsChanged = c.w.Now()
	}
	for _, x := range c.readers {
		x.noteState(h)
	}
}

// permitted sees the outcome of each command of a client, if servers ask for permissions.
func (c *checkers) permitted(e *raft.Entry, r *catalog.Result) {
	if !c.w.Options.ACLs || e.Type != raft.EntryCommand {
		return
	}
	_, data := wire.CutOrigin(e.Data)
	cmd, err := wire.DecodeCommand(data)
	if g, ok := cmd.(*catalog.Guarded); ok && err == nil {
		c.verify("permissions", c.permissions.Applied(e.Index, g, r))
		c.w.checkHome(g.Command)
	}
}

// acknowledged checks that the write at an index is on the disks of a majority of the voters. The voters are those of
// the last committed configuration, or of one that a leader has appended since.
func (c *checkers) acknowledged(index uint64) {
	term := c.completeness.Term(index)
	replicas := c.onDisk(c.change.Newest(), index, term)
	if leader := c.w.leader(); leader != nil && !replicas.Safe() {
		st, _ := leader.node.RaftStatus()
		replicas = c.onDisk(st.Config, index, term)
	}
	if !replicas.Safe() {
		// The voter may have crashed since, with a change of the membership that no other server knows yet.
		replicas = c.onDisk(c.proposed, index, term)
	}
	c.verify("durability", c.durability.Acknowledged(index, replicas))
}

// inForce checks that a server uses the newest configuration in its log, unless a snapshot is just replacing the log.
func (c *checkers) inForce(h *Host) {
	st, server := h.node.RaftStatus()
	if server && st.LastIndex == h.disk.issued.last() && len(h.disk.issued.configs) > 0 {
		c.verify("membership change", c.change.InForce(st.ID, st.ConfigIndex, h.disk.lastConfig()))
	}
}

// beliefs checks, now and then, what all members believe of each other.
func (c *checkers) beliefs() {
	for _, h := range c.w.hosts {
		if h.node == nil {
			continue
		}
		c.inForce(h)
		viewer := fmt.Sprintf("%s (host %d, life %d)", h.name, h.index, h.epoch)
		if place, on := h.node.Coordinate(); on {
			c.verify("coordinates", c.coordinates.At(viewer, place, h.node.GossipStats().Samples))
		}
		for _, m := range h.node.Members() {
			c.verify("membership", c.membership.Seen(viewer, m))
			if c.w.Options.Encrypted {
				c.verify("stranger", c.stranger.Seen(viewer, m))
			}
			c.verify("datacenter", c.datacenter.Member(viewer, c.w.Datacenter, m))
			if m.State == swim.StateDead {
				c.w.cover("member failed")
			}
		}
	}
	c.findSilentHolders()
	c.checkCatalog()
	c.wanBeliefs()
	c.w.After(cmp.Or(c.w.common.beliefsEvery, 500*ms), "beliefs", -1, c.beliefs)
}
