// Package rafttrace turns the messages and states of Raft into those of a trace, in the same words for every simulator.
package rafttrace

import (
	"slices"
	"strings"
	"time"

	"concord/raft"
	"concord/raft/rafttest"
	"concord/sim/trace"
)

// Message describes a message. Its Configs name the servers by their IDs.
func Message(m *raft.Message) trace.Detail {
	d := trace.Detail{Type: m.Type.String(), Term: m.Term, Raft: raftFields(m)}
	_, d.Text, _ = strings.Cut(rafttest.Describe(m), " term=")
	d.Text = "term=" + d.Text
	switch m.Type {
	case raft.MsgAppend:
		if k := len(m.Entries); k > 0 {
			d.First, d.Last = m.Entries[0].Index, m.Entries[k-1].Index
		}
		d.Idle = len(m.Entries) == 0
	case raft.MsgAppendReply:
		if !m.Reject {
			d.First, d.Last = min(m.PrevIndex+1, m.Match), m.Match
			d.Idle = m.Match <= m.PrevIndex && m.HintIndex <= m.PrevIndex
		}
	case raft.MsgSnapshot, raft.MsgSnapshotReply:
		d.First, d.Last = m.Snapshot.Index, m.Snapshot.Index
	case raft.MsgWitness: // Its receiver ignores the term. Without one, the judge of traces passes over the message.
		d.Term, d.Idle = 0, true
	}
	return d
}

func raftFields(m *raft.Message) trace.Raft {
	f := trace.Raft{SentAt: m.SentAt, Round: m.Round, Transfer: m.Transfer}
	switch m.Type {
	case raft.MsgPreVote, raft.MsgVote:
		f.LastEntry = &trace.Entry{Index: m.LastIndex, Term: m.LastTerm}
	case raft.MsgPreVoteReply, raft.MsgVoteReply:
		f.Reject = new(m.Reject)
	case raft.MsgAppend:
		f.Prev, f.Commit, f.Configs = &trace.Entry{Index: m.PrevIndex, Term: m.PrevTerm}, new(m.Commit), configsIn(m.Entries)
		for _, e := range m.Entries {
			if k := len(f.Entries); k > 0 && f.Entries[k-1].Term == e.Term {
				f.Entries[k-1].Last = e.Index
			} else {
				f.Entries = append(f.Entries, trace.Run{Term: e.Term, First: e.Index, Last: e.Index})
			}
		}
	case raft.MsgSnapshot:
		f.LastEntry = &trace.Entry{Index: m.Snapshot.Index, Term: m.Snapshot.Term}
		f.Configs = []trace.Config{configOf(m.Snapshot.ConfigIndex, &m.Snapshot.Config)}
	case raft.MsgAppendReply, raft.MsgSnapshotReply:
		f.Reject, f.Match = new(m.Reject), new(m.Match)
	case raft.MsgReadIndex:
		f.Read = &trace.ReadOp{ID: m.ReadID, Lease: m.Lease}
	case raft.MsgReadIndexReply:
		f.Reject, f.Read = new(m.Reject), &trace.ReadOp{ID: m.ReadID, Index: new(m.Index)}
	}
	return f
}

func configsIn(entries []raft.Entry) (configs []trace.Config) {
	for _, e := range entries {
		if e.Config != nil {
			configs = append(configs, configOf(e.Index, e.Config))
		}
	}
	return configs
}

func configOf(index uint64, c *raft.Configuration) trace.Config {
	config := trace.Config{Index: index}
	for _, server := range c.Servers {
		if server.Suffrage == raft.Voter {
			config.Voters = append(config.Voters, string(server.ID))
		} else {
			config.Nonvoters = append(config.Nonvoters, string(server.ID))
		}
	}
	return config
}

// Rename replaces the IDs in configurations by names. name is that of Node.
func Rename(configs []trace.Config, name func(raft.ID) string) {
	for i := 0; name != nil && i < len(configs); i++ {
		for _, ids := range [][]string{configs[i].Voters, configs[i].Nonvoters} {
			for k, id := range ids {
				ids[k] = name(raft.ID(id))
			}
			slices.Sort(ids)
		}
	}
}

// Node describes the state of a server. name returns the name of a server in the trace; nil: its ID.
func Node(n *raft.Node, name func(raft.ID) string) trace.Status {
	st := n.Status()
	return Status(&st, n.Term, name)
}

// Server is Node for a server of a cluster whose clock, now, is that of the trace. It adds the timeout.
func Server(s *rafttest.Server, now time.Duration) trace.Status {
	st := s.Node.Status()
	status := Status(&st, s.Node.Term, nil)
	if st.ElectionDeadline != raft.Never {
		status.Timeout = st.ElectionDeadline - (s.Now() - now)
	}
	return status
}

// Status is Node for a server that is known by its status, and by the terms of its entries.
func Status(st *raft.Status, termAt func(index uint64) (uint64, bool), name func(raft.ID) string) trace.Status {
	if name == nil {
		name = func(id raft.ID) string { return string(id) }
	}
	s := trace.Status{Role: st.Role.String(), Term: st.Term, Commit: st.CommitIndex, Durable: st.StableIndex}
	if st.Leader != "" {
		s.Leader = name(st.Leader)
	}
	if st.VotedFor != "" {
		s.Vote = name(st.VotedFor)
	}
	for _, id := range st.Votes {
		s.Votes = append(s.Votes, name(id))
	}
	if len(st.Followers) > 0 {
		s.Followers = map[string]trace.Progress{}
	}
	for _, f := range st.Followers {
		s.Followers[name(f.ID)] = trace.Progress{Next: f.Next, Match: f.Match}
	}
	config := configOf(st.ConfigIndex, &st.Config)
	Rename([]trace.Config{config}, name)
	s.Voters, s.Nonvoters, s.Config = config.Voters, config.Nonvoters, config.Index
	for index := st.LastIndex; index > 0; index-- {
		term, known := termAt(index)
		if !known {
			break
		}
		if k := len(s.Log); k > 0 && s.Log[k-1].Term == term {
			s.Log[k-1].First = index
		} else {
			s.Log = append(s.Log, trace.Run{Term: term, First: index, Last: index})
		}
	}
	slices.Reverse(s.Log)
	return s
}
