package recovery

import (
	"errors"
	"fmt"

	"concord/agent/node/clusterid"
	"concord/agent/node/machine"
	"concord/raft"
	"concord/store/raftlog"
	"concord/store/raftlog/wal"
)

// ErrNothing says that the server was never part of a cluster, so there is nothing to recover.
var ErrNothing = errors.New("recovery: this server has no Raft log, so it needs no recovery: recover only the " +
	"servers that have data, and start this one without peers.json")

// refuseRolledBack keeps a server whose disk went back from helping to elect an older log than another survivor has.
func refuseRolledBack(l *raftlog.Log, peers int) error {
	if l.State().HardState.Admission != raft.RolledBack || peers <= 1 {
		return nil
	}
	return errors.New("recovery: this server's disk was rolled back: recover only the servers that were not, and start " +
		"this one empty. Only if no other server has a newer log, recover this one as the only peer")
}

// Refusal says what to do about a survivor whose data is unusable. A recovery would make it a voter that has nothing to
// serve, and would compact the log that a salvage needs.
func Refusal(why error) error {
	return fmt.Errorf("a server with unusable data cannot be recovered: recover only the survivors that have a whole "+
		"state, and start this one empty. First save its newer writes with `snapshot salvage`: %w", why)
}

// termLeap is how much a recovery raises the term. The majority that elected the last leaders may share no server with
// one of the new configuration, which could give their terms away again. No server is this many terms behind another:
// with PreVote only a majority can begin a term, and it does so in an election.
const termLeap = 1 << 20

// Replace puts config everywhere on the server's disks: into the state, and into each entry of the log that has a
// configuration. It also raises the term, so that the next leader has a term that no server had before, and makes the
// cluster the successor of the former one. It clears the position of the server's admission, so that the server can be
// elected with the log that it has (see Lacks). Everything else stays as it is.
//
// It adds no entry, and applies none that is not known to be committed. So servers that are recovered with the same
// configuration still agree on every entry with the same index and term (section 5.3, Log Matching). They elect the one
// with the newest log (section 5.4.1), and Raft's own rules settle the uncommitted entries (raft/DESIGN.md).
//
// A crash in the middle does no harm: do it again.
func Replace(l *raftlog.Log, m *machine.Machine, config raft.Configuration) error {
	if l.State().LastIndex == 0 {
		return ErrNothing
	}
	if err := refuseRolledBack(l, len(config.Servers)); err != nil {
		return err
	}
	id, err := clusterOf(l, m)
	if err != nil {
		return err
	}
	config.Cluster = string(id.Recovered())
	// The new leader may lack entries that the former cluster has committed, and must be able to replace them.
	if err := l.Write(wal.Task{Mark: &wal.Mark{}, Testimony: &raft.Testimony{}}); err != nil {
		return err
	}
	if err := m.ReplaceConfig(config); err != nil {
		return err
	}
	// The log now begins behind the durable state, so only few entries must be written again. A follower that needs the
	// others gets a snapshot.
	if err := l.CompactTo(m.Applied().Meta()); err != nil {
		return err
	}
	entries, err := rewritten(l, config)
	if err != nil {
		return err
	}
	w := l.Begin()
	if err := w.Add(&raft.HardState{Term: l.State().HardState.Term + termLeap}, entries); err != nil {
		return fmt.Errorf("recovery: %w", err)
	}
	return w.Commit()
}

// Lacks warns if a server is known to lack entries that may be committed. Otherwise it is empty.
func Lacks(st raft.InitialState) string {
	end, needed := raft.Position{Index: st.Applied, Term: st.AppliedTerm}, st.HardState.Admission
	if k := len(st.Entries); k > 0 {
		end = raft.Position{Index: st.Entries[k-1].Index, Term: st.Entries[k-1].Term}
	}
	if needed == raft.RolledBack {
		return fmt.Sprintf("this server's disk was rolled back to index %d. The recovery loses the later writes, which "+
			"another server or a snapshot may still have", end.Index)
	}
	if end.Index > 0 && end.Before(st.Lost) && !st.Lost.Before(needed) {
		return fmt.Sprintf("damage has taken the end of this server's log, after index %d and up to %d. The recovery gives "+
			"those writes up, unless it includes a server that has them", end.Index, st.Lost.Index)
	}
	if end.Index == 0 || !end.Before(needed) {
		return ""
	}
	return fmt.Sprintf("this server was still catching up: its log ends at index %d, but the cluster had committed %d. "+
		"The recovery loses the rest, unless it includes a server with a newer log. A snapshot may have more than this "+
		"server, too", end.Index, needed.Index)
}

// clusterOf is the cluster of the newest configuration.
func clusterOf(l *raftlog.Log, m *machine.Machine) (clusterid.ID, error) {
	name, st := m.Applied().Config.Cluster, l.State()
	from := max(st.FirstIndex, m.Applied().Index+1)
	if from > st.LastIndex {
		return clusterid.ID(name), nil
	}
	entries, err := l.Entries(from, st.LastIndex, int(^uint(0)>>1))
	for _, e := range entries {
		if e.Config != nil {
			name = e.Config.Cluster
		}
	}
	return clusterid.ID(name), err
}

// rewritten returns the entries with the new configuration, beginning with the first one that has a configuration.
func rewritten(l *raftlog.Log, config raft.Configuration) ([]raft.Entry, error) {
	st := l.State()
	if st.FirstIndex > st.LastIndex {
		return nil, nil
	}
	entries, err := l.Entries(st.FirstIndex, st.LastIndex, int(^uint(0)>>1))
	if err != nil {
		return nil, err
	}
	from := len(entries)
	for i := range entries {
		if entries[i].Type == raft.EntryConfig {
			entries[i].Config = &config
			from = min(from, i)
		}
	}
	return entries[from:], nil
}
