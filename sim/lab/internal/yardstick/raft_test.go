package yardstick

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"concord/protocol"
)

// raftBug selects a planted bug of compactRaft. The empty one is none.
type raftBug string

const (
	// raftLocalRead: a leader serves reads from its own state, although it may be deposed (Raft paper, section 8).
	raftLocalRead raftBug = "local-read"
	// raftUnsavedVote: a follower saves the new term, but not its vote. After a restart it votes again (figure 2).
	raftUnsavedVote raftBug = "unsaved-vote"
	// raftOldTermCommit: a leader commits an entry of an earlier term because a quorum has it (figure 8).
	raftOldTermCommit raftBug = "old-term-commit"
)

type raftEntry struct {
	Term    int
	Request string
}

type raftDurable struct {
	Term int
	Vote protocol.Addr
	Log  []raftEntry // The first entry has the index 1.
}

type raftMessage struct {
	Type string
	Term int
	// Index and LogTerm name a candidate's last entry, or the one before Entries. In "appended", Index is the last
	// entry that matches. In "rejected", it is the last one that may.
	Index, LogTerm int
	Entries        []raftEntry `json:",omitempty"`
	Commit         int         `json:",omitempty"`
}

// raftProposal waits until its index is committed, which may be in a later term.
type raftProposal struct {
	call        *protocol.Call
	index, term int
}

// compactRaft is a register on Raft. Reads go through the log, like writes.
type compactRaft struct {
	env *protocol.Env
	bug raftBug
	raftDurable
	commit      int
	votes       map[protocol.Addr]bool // nil unless it is a candidate
	prev, match map[protocol.Addr]int  // nil unless it leads; prev is the paper's nextIndex - 1
	proposals   []raftProposal
}

func startCompactRaft(bug raftBug) protocol.Protocol {
	return func(env *protocol.Env) (protocol.Node, error) {
		n := &compactRaft{env: env, bug: bug}
		n.arm()
		return n, env.Load(&n.raftDurable)
	}
}

func (n *compactRaft) String() string {
	return fmt.Sprintf("term %d vote %q leads %v commit %d %v", n.Term, n.Vote, n.leads(), n.commit, n.Log)
}

func (n *compactRaft) leads() bool { return n.match != nil }

func (n *compactRaft) termAt(index int) int {
	if index < 1 || index > len(n.Log) {
		return 0
	}
	return n.Log[index-1].Term
}

func (n *compactRaft) arm() {
	if n.leads() {
		n.env.SetTimer(100 * time.Millisecond)
	} else {
		n.env.SetTimer(n.env.Rand.Duration(300*time.Millisecond, 600*time.Millisecond))
	}
}

func (n *compactRaft) send(to protocol.Addr, m raftMessage) {
	if m.Term = n.Term; to != n.env.Self {
		n.env.SendJSON(to, m)
	}
}

func (n *compactRaft) OnRequest(c *protocol.Call) {
	switch request := c.Request.(string); {
	case !n.leads():
		c.Refuse(errors.New("not the leader"))
	case n.bug == raftLocalRead && request == "read" && n.termAt(n.commit) == n.Term:
		c.Respond(n.valueAt(n.commit))
	default:
		n.Log = append(n.Log, raftEntry{n.Term, request})
		n.env.Save(n.raftDurable)
		n.proposals = append(n.proposals, raftProposal{c, len(n.Log), n.Term})
		n.replicate(n.env.Peers...)
		n.onAppended(n.env.Self, len(n.Log))
	}
}

func (n *compactRaft) OnTimer() {
	if n.leads() {
		n.replicate(n.env.Peers...)
	} else {
		n.Term, n.Vote, n.votes = n.Term+1, n.env.Self, map[protocol.Addr]bool{}
		n.env.Save(n.raftDurable)
		for _, p := range n.env.Peers {
			n.send(p, raftMessage{Type: "campaign", Index: len(n.Log), LogTerm: n.termAt(len(n.Log))})
		}
		n.onVote(n.env.Self)
	}
	n.arm()
}

func (n *compactRaft) replicate(peers ...protocol.Addr) {
	for _, p := range peers {
		at := n.prev[p]
		n.send(p, raftMessage{Type: "append", Index: at, LogTerm: n.termAt(at), Entries: n.Log[at:], Commit: n.commit})
	}
}

func (n *compactRaft) OnMessage(from protocol.Addr, data []byte) {
	var m raftMessage
	if json.Unmarshal(data, &m) != nil {
		return
	}
	if m.Term > n.Term {
		led := n.leads()
		n.Term, n.Vote, n.votes, n.prev, n.match = m.Term, "", nil, nil, nil
		if n.env.Save(n.raftDurable); led {
			n.arm()
		}
	}
	switch {
	case m.Term < n.Term && m.Type == "append":
		n.send(from, raftMessage{Type: "stale"}) // The term of this response deposes the sender.
	case m.Term < n.Term:
	case m.Type == "campaign":
		n.onCampaign(from, m)
	case m.Type == "vote" && n.votes != nil:
		n.onVote(from)
	case m.Type == "append" && !n.leads():
		n.onAppend(from, m)
	case m.Type == "appended" && n.leads():
		n.onAppended(from, m.Index)
	case m.Type == "rejected" && n.leads() && m.Index < n.prev[from]:
		n.prev[from] = m.Index
		n.replicate(from)
	}
}

func (n *compactRaft) onCampaign(from protocol.Addr, m raftMessage) {
	last := n.termAt(len(n.Log))
	if n.Vote != "" && n.Vote != from || m.LogTerm < last || m.LogTerm == last && m.Index < len(n.Log) {
		return
	}
	if n.Vote = from; n.bug != raftUnsavedVote {
		n.env.Save(n.raftDurable)
	}
	n.send(from, raftMessage{Type: "vote"})
	n.arm()
}

func (n *compactRaft) onVote(from protocol.Addr) {
	if n.votes[from] = true; 2*len(n.votes) <= len(n.env.Peers) {
		return
	}
	n.votes, n.prev, n.match = nil, map[protocol.Addr]int{}, map[protocol.Addr]int{}
	for _, p := range n.env.Peers {
		n.prev[p] = len(n.Log)
	}
	n.match[n.env.Self] = len(n.Log)
	n.replicate(n.env.Peers...)
	n.arm()
}

func (n *compactRaft) onAppend(from protocol.Addr, m raftMessage) {
	n.votes = nil
	if n.arm(); n.termAt(m.Index) != m.LogTerm {
		n.send(from, raftMessage{Type: "rejected", Index: min(m.Index-1, len(n.Log))})
		return
	}
	for i, e := range m.Entries {
		if n.termAt(m.Index+i+1) != e.Term { // Only a conflict truncates the log, because the message may be late.
			n.Log = append(n.Log[:m.Index+i], m.Entries[i:]...)
			n.env.Save(n.raftDurable)
			break
		}
	}
	matched := m.Index + len(m.Entries)
	n.send(from, raftMessage{Type: "appended", Index: matched})
	n.commitTo(min(m.Commit, matched))
}

func (n *compactRaft) onAppended(from protocol.Addr, index int) {
	n.match[from], n.prev[from] = max(n.match[from], index), max(n.prev[from], index)
	var matches []int
	for _, p := range n.env.Peers {
		matches = append(matches, n.match[p])
	}
	slices.Sort(matches)
	if held := matches[(len(matches)-1)/2]; n.termAt(held) == n.Term || n.bug == raftOldTermCommit {
		n.commitTo(held)
	}
}

func (n *compactRaft) commitTo(index int) {
	n.commit = max(n.commit, index)
	n.proposals = slices.DeleteFunc(n.proposals, func(p raftProposal) bool {
		switch {
		case p.index > n.commit:
			return false
		case n.termAt(p.index) != p.term:
			p.call.Refuse(errors.New("another leader's entry was committed in its place"))
		case n.Log[p.index-1].Request == "read":
			p.call.Respond(n.valueAt(p.index))
		default:
			p.call.Respond("ok")
		}
		return true
	})
}

func (n *compactRaft) valueAt(index int) (value string) {
	for _, e := range n.Log[:index] {
		if v, writes := strings.CutPrefix(e.Request, "write "); writes {
			value = v
		}
	}
	return value
}
