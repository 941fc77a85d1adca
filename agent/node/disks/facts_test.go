package disks

import (
	"slices"
	"time"

	"concord/agent/wire"
	"concord/raft"
	"concord/store"
)

const (
	now     = time.Hour
	term    = 7
	total   = 1 << 30
	reserve = 32 << 20
	margin  = 64 << 20 // wire.Margin(total)
)

// cache has the terms of the entries from an index on.
type cache uint64

func (c cache) Term(index uint64) (uint64, bool) { return term, index >= uint64(c) }

// follower returns the facts of server a in a healthy cluster of three voters, which b leads. The changes are then
// applied in their order.
func follower(changes ...func(*Facts)) *Facts {
	f := &Facts{Now: now, Term: term, Applied: 1000, Terms: cache(0),
		Settings: Settings{TrailingLogs: 10, ElectionTimeout: time.Second, CheckupInterval: 2 * time.Second},
		Leader:   Leader{ID: "b", HasAddress: true, Heard: true},
		Config:   voters("a", "b", "c"), Members: Members{{ID: "a", Self: true, Voter: true}, healthy("b"), healthy("c")}}
	f.Raft = raft.Status{ID: "a", Role: raft.Follower, Term: term, FirstIndex: 100, LastIndex: 1000, Config: f.Config}
	for _, change := range changes {
		if change != nil {
			change(f)
		}
	}
	return f
}

// leader is the same cluster while a leads.
func leader(changes ...func(*Facts)) *Facts {
	return follower(append([]func(*Facts){func(f *Facts) {
		f.Leads, f.Leader.ID, f.Raft.Role, f.Answering = true, "a", raft.Leader, []raft.ID{"b", "c"}
		for _, id := range f.Answering {
			f.Raft.Followers = append(f.Raft.Followers, raft.FollowerStatus{ID: id, Voter: true, Match: 1000, LastContact: now})
		}
	}}, changes...)...)
}

func voters(ids ...raft.ID) raft.Configuration {
	c := raft.Configuration{Cluster: "ours"}
	for _, id := range ids {
		c.Servers = append(c.Servers, raft.Server{ID: id, Suffrage: raft.Voter})
	}
	return c
}

func healthy(id raft.ID) Member {
	return Member{ID: id, Voter: true, Responds: true, Steady: true, Answered: true,
		Verification: &wire.Verification{Completed: true}}
}

// withRoom is a disk that has so much room for new data.
func withRoom(room int64) *Measurement {
	return &Measurement{Space: wire.Space{Applied: 1, Total: total, Reserve: reserve, Free: reserve + margin + room}}
}

func damaged() error { return store.ErrDamaged }

// quiet leaves out the log lines.
func quiet(effects []Effect) []Effect {
	return append([]Effect(nil), slices.DeleteFunc(slices.Clone(effects), func(e Effect) bool {
		_, isLog := e.(Log)
		return isLog
	})...)
}
