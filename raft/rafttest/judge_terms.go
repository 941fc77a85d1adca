package rafttest

import (
	"concord/raft"
	"concord/spec/raftspec"
)

// These functions translate the types of package raft into those of the specification.

var roles = [...]raftspec.Role{raft.Follower: raftspec.Follower, raft.PreCandidate: raftspec.PreCandidate,
	raft.Candidate: raftspec.Candidate, raft.Leader: raftspec.Leader}

var messageTypes = [...]raftspec.Type{
	raft.MsgPreVote: raftspec.PreVote, raft.MsgPreVoteReply: raftspec.PreVoteReply,
	raft.MsgVote: raftspec.Vote, raft.MsgVoteReply: raftspec.VoteReply,
	raft.MsgAppend: raftspec.Append, raft.MsgAppendReply: raftspec.AppendReply,
	raft.MsgSnapshot: raftspec.Snapshot, raft.MsgSnapshotReply: raftspec.SnapshotReply,
	raft.MsgReadIndex: raftspec.ReadIndex, raft.MsgReadIndexReply: raftspec.ReadIndexReply,
	raft.MsgTimeoutNow: raftspec.TimeoutNow, raft.MsgWitness: raftspec.Witness,
}

// typeOf gives a type that a variant has added its own name. The specification has no rule for such a message.
func typeOf(t raft.MessageType) raftspec.Type {
	if int(t) < len(messageTypes) && messageTypes[t] != "" {
		return messageTypes[t]
	}
	return raftspec.Type(t.String())
}

func settingsOf(c *raft.Config) *raftspec.Settings {
	s := &raftspec.Settings{ElectionTimeout: c.ElectionTimeout, DriftPercent: max(c.MaxClockDriftPercent, 0),
		PreVote: c.Without&raft.PreVote == 0, Sticky: c.Without&raft.Stickiness == 0,
		CheckQuorum: c.Without&raft.CheckQuorum == 0, Exact: true}
	if c.Without&raft.Leases == 0 {
		s.LeaseTimeout = c.LeaseTimeout
	}
	if q := c.Quorums; q != nil && q != raft.Quorums(raft.Flexible{}) {
		s.Elects = func(voters, set []string) bool { return q.Elects(ids(voters), ids(set)) }
		s.Commits = func(voters, set []string) bool { return q.Commits(ids(voters), ids(set)) }
	}
	return s
}

func diskOf(st *raft.InitialState) *raftspec.Disk {
	d := &raftspec.Disk{Term: st.HardState.Term, Vote: string(st.HardState.VotedFor),
		AdmittedAt: raftspec.Point(st.HardState.Admission), Stateless: st.Stateless,
		RolledBack: st.HardState.Admission == raft.RolledBack,
		Log: snapshotOf(&raft.SnapshotMeta{Index: st.Applied, Term: st.AppliedTerm, Config: st.Config,
			ConfigIndex: st.ConfigIndex})}
	addEntries(&d.Log, st.Entries)
	return d
}

func messageOf(m *raft.Message) raftspec.Message {
	out := raftspec.Message{Type: typeOf(m.Type), From: string(m.From), To: string(m.To), Term: m.Term,
		Commit: m.Commit, Reject: m.Reject, Index: m.Match, SentAt: m.SentAt, Round: m.Round, Transfer: m.Transfer,
		Lost: m.Lost, ReadID: m.ReadID, Lease: m.Lease}
	switch m.Type {
	case raft.MsgPreVote, raft.MsgVote:
		out.Log.Base = raftspec.Point{Index: m.LastIndex, Term: m.LastTerm}
	case raft.MsgAppend:
		out.Log.Base, out.Newcomer = raftspec.Point{Index: m.PrevIndex, Term: m.PrevTerm}, !m.Voter
		addEntries(&out.Log, m.Entries)
	case raft.MsgSnapshot:
		out.Log, out.Newcomer = snapshotOf(m.Snapshot), !m.Voter
	case raft.MsgReadIndexReply:
		out.Index, out.Newcomer = m.Index, !m.Voter
	}
	return out
}

// addReaches appends a testimony.
func addReaches(list []raftspec.Reach, disks ...raft.Reach) []raftspec.Reach {
	for _, r := range disks {
		if r.Index > 0 {
			list = append(list, raftspec.Reach{Server: string(r.ID), Entry: raftspec.Point(r.Position)})
		}
	}
	return list
}

// addTold appends all that a message testifies.
func addTold(list []raftspec.Reach, m *raft.Message) []raftspec.Reach {
	return addReaches(addReaches(list, m.Disks...), raft.Reach{ID: m.To, Position: m.Reached})
}

func snapshotOf(meta *raft.SnapshotMeta) raftspec.Log {
	return raftspec.Log{Base: raftspec.Point{Index: meta.Index, Term: meta.Term},
		Configs: []raftspec.Config{configOf(meta.ConfigIndex, &meta.Config)}}
}

// entriesOf leaves the term before the first entry unknown.
func entriesOf(entries []raft.Entry) (log raftspec.Log) {
	if len(entries) > 0 {
		log.Base.Index = entries[0].Index - 1
	}
	addEntries(&log, entries)
	return log
}

func addEntries(log *raftspec.Log, entries []raft.Entry) {
	for i := range entries {
		e := &entries[i]
		log.Add(raftspec.Point{Index: e.Index, Term: e.Term})
		if e.Config != nil {
			log.Configs = append(log.Configs, configOf(e.Index, e.Config))
		}
	}
}

func configOf(index uint64, c *raft.Configuration) raftspec.Config {
	out := raftspec.Config{Index: index}
	for _, s := range c.Servers {
		if s.Suffrage == raft.Voter {
			out.Voters = append(out.Voters, string(s.ID))
		} else {
			out.Nonvoters = append(out.Nonvoters, string(s.ID))
		}
	}
	return out
}

func names(ids []raft.ID) (names []string) {
	for _, id := range ids {
		names = append(names, string(id))
	}
	return names
}

func ids(names []string) (ids []raft.ID) {
	for _, name := range names {
		ids = append(ids, raft.ID(name))
	}
	return ids
}
