package node

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"concord/agent/node/identity"
	"concord/raft"
	"concord/swim"
)

// Blocker is why an agent is not in a working cluster. The log, join and doctor print it. The zero value means that the
// agent knows no reason: it has a leader, an election has just begun, or it is a client agent with live servers.
type Blocker struct {
	Kind          BlockerKind
	Cause, Remedy string
	// Facts are pairs of a name and a value, such as the servers that are meant.
	Facts []any
}

// BlockerKind is the name of doctor's finding for a Blocker.
type BlockerKind string

// The kinds of Blocker.
const (
	TwoClusters        BlockerKind = "two-clusters"
	NoServer           BlockerKind = "no-server"
	ClusterGone        BlockerKind = "cluster-gone"
	NotBootstrapped    BlockerKind = "not-bootstrapped"
	FoundingRefused    BlockerKind = "founding-refused"
	WaitsForLost       BlockerKind = "waits-for-lost"
	RecoveryIncomplete BlockerKind = "recovery-incomplete"
	DataLost           BlockerKind = "data-lost"
	RolledBack         BlockerKind = "rolled-back"
	StateMissing       BlockerKind = "state-missing"
	QuorumLost         BlockerKind = "quorum-lost"
	NoLeader           BlockerKind = "no-leader"
)

const noPeers = "no known peers, aborting election"

const stateMissingRemedy = "start the other servers. If none has a whole state, delete nothing, and see " +
	"'A data directory is damaged' in the outage guide"

// String is the cause with its facts.
func (b Blocker) String() string {
	var facts []string
	for pair := range slices.Chunk(b.Facts, 2) {
		facts = append(facts, fmt.Sprintf("%v: %v", pair[0], pair[1]))
	}
	if len(facts) == 0 {
		return b.Cause
	}
	return b.Cause + " (" + strings.Join(facts, "; ") + ")"
}

// Blocker derives from the present state why this agent is not in a working cluster.
func (n *Node) Blocker() Blocker {
	s := n.server
	switch {
	case s != nil && s.quorum.inConflict():
		return Blocker{TwoClusters, "the leader's log conflicts with entries committed here, so this server rejects it",
			"there are two clusters, and each may have the only copy of some writes. Delete no data, and see " +
				"'Two clusters' in the outage guide", []any{"leader", s.nameOf(s.quorum.conflict)}}
	case n.leave.phase != staying, s != nil && s.leader != "":
		return Blocker{}
	case n.IsClusterGone():
		return n.clusterGone()
	case s == nil && len(n.Servers()) == 0:
		return n.withoutServers()
	}
	if others := n.notRecovered(); others != "" {
		return Blocker{RecoveryIncomplete, "no cluster leader, because this server was recovered and ignores servers " +
			"that were not", "stop them, and give them the same peers.json or 'operator raft recover'",
			[]any{"not-recovered", others}}
	}
	if s != nil && s.rollbackBlocker().Kind != "" {
		return s.rollbackBlocker()
	}
	if s != nil && s.statelessBlocker().Kind != "" {
		return s.statelessBlocker()
	}
	if s != nil && s.lostEndBlocker().Kind != "" {
		return s.lostEndBlocker()
	}
	if st, _ := n.RaftStatus(); st.CatchUpTo > 0 { // its configuration is too old to tell who could elect a leader
		return Blocker{NoLeader, "no cluster leader, and this server cannot become one, because it has only a part of the log",
			"start the other servers, and open the server port in both directions; if they are lost for good, see " +
				"'operator raft recover -help'", []any{"last-index", st.LastIndex, "needed", st.CatchUpTo}}
	}
	if b := n.withoutData(); b.Kind != "" || s == nil {
		return b
	}
	if len(s.config.Servers) == 0 {
		return s.bootstrap.blocker()
	}
	return s.quorum.blocker()
}

// logBlocker logs the Blocker if it has changed, or again. It leaves out what every start and election passes through.
func (n *Node) logBlocker(again bool) {
	s := n.server
	if s == nil && len(n.Servers()) > 0 || s != nil && !s.quorum.overdue() && !s.quorum.lately(s.quorum.conflictAt) {
		n.toldBlocker = ""
		return
	}
	b, component := n.Blocker(), "agent"
	told := n.toldBlocker
	if n.toldBlocker = b.String(); b.Kind == "" || told == n.toldBlocker && !again || n.now == n.identity.started {
		return
	}
	if s != nil {
		component = "server"
		b.Facts = append(b.Facts, "for", (n.now - s.quorum.since).Round(time.Second))
	}
	if s != nil && len(s.config.Servers) > 0 {
		component = "raft"
	}
	level := Warn
	switch {
	case b.Kind == TwoClusters:
		level = Error
	case b.Cause == noPeers && n.now-s.quorum.since < quorumWarning: // servers are started one after the other
		level = Info
	}
	n.log(level, component, b.Cause+": "+b.Remedy, b.Facts...)
}

// withoutServers is the Blocker of a client agent that has no live server.
func (n *Node) withoutServers() Blocker {
	live, failed := n.gossipedServers(func(serverInfo) bool { return true })
	switch {
	case len(live) > 0: // they have not confirmed it yet
		return n.noneResponds(live)
	case len(failed) > 0:
		return Blocker{QuorumLost, "all servers have failed, or this agent cannot reach them",
			"start them, or check the network", []any{"failed", strings.Join(failed, ", ")}}
	}
	return Blocker{NoServer, "this agent knows no server", "use 'join ADDRESS', or set retry_join", nil}
}

// gossipedServers names those of the chosen servers that gossip says are live, and those that have failed. Unlike the
// roster, it includes servers that have not confirmed that.
func (n *Node) gossipedServers(chosen func(serverInfo) bool) (live, failed []string) {
	for _, m := range n.lan.Members() {
		switch v, server := n.cfg.serverOf(m); {
		case !server || !chosen(v) || v.State == swim.StateLeft:
		case v.State.IsLive():
			live = append(live, v.Name)
		default:
			failed = append(failed, v.Name)
		}
	}
	return live, failed
}

// nameOthers lists the chosen ones of OtherServers.
func (n *Node) nameOthers(chosen func(identity.Other) bool) string {
	var names []string
	for _, o := range n.OtherServers() {
		if chosen(o) {
			names = append(names, o.Name+" at "+o.Gossip.Addr().String())
		}
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

// notRecovered lists the servers that a recovered server has met, and that still have the old cluster.
func (n *Node) notRecovered() string {
	own := n.Cluster()
	return n.nameOthers(func(o identity.Other) bool { return own.Pending() && own.Replaces(o.Cluster) })
}

// serverIsNew tells whether a server has joined so lately that the first election, which gives it the data, may still
// be under way.
func (n *Node) serverIsNew() bool {
	return slices.ContainsFunc(n.servers(), func(v serverInfo) bool {
		return v.State.IsLive() && n.now-v.since < n.cfg.electionTime()
	})
}

// withoutData is the Blocker if servers wait for the cluster's data, while those that have it are too few to elect a
// leader.
func (n *Node) withoutData() Blocker {
	with, without := n.Holders()
	voters := len(with) + len(without)
	if s := n.server; s != nil && len(s.config.Servers) > 0 {
		voters = s.config.Voters()
	}
	if len(with) == 0 || len(without) == 0 || len(with) > voters/2 || n.serverIsNew() ||
		n.server != nil && n.server.quorum.mayBeCutOff() {
		return Blocker{}
	}
	return Blocker{DataLost, "no cluster leader, because too few servers have the cluster's data",
		"start others that have it; if there are none, see 'operator raft recover -help'",
		[]any{"with-data", strings.Join(with, ", "), "without-data", strings.Join(without, ", ")}}
}

// mayBeCutOff tells whether a closed server port would also explain why servers have no data. Those that have it may
// then have a leader, and a recovery would replace their cluster.
func (q *quorum) mayBeCutOff() bool {
	s := q.s
	switch {
	case len(s.config.Servers) == 0: // unless it remembers a cluster, it may be new
		return s.n.cfg.Affiliation.Cluster == "" && !q.lately(q.campaignAt)
	case !s.config.HasVoter(s.n.cfg.Raft.ID):
		return false // it asks nobody, but knows how many voters there are
	}
	empty := slices.DeleteFunc(s.n.servers(), func(v serverInfo) bool {
		return !v.State.IsLive() || v.Cluster != "" || !s.config.HasVoter(raft.ID(v.ID))
	})
	responds := func(v serverInfo) bool { return q.lately(q.heard[raft.ID(v.ID)]) }
	return len(empty) > 0 && !slices.ContainsFunc(empty, responds)
}

// giveUpRemedy is how an operator declares that new servers replace this agent's cluster.
func (n *Node) giveUpRemedy() string {
	return fmt.Sprintf("set replaces_cluster = %q and reload", n.identity.Pool)
}

// blocker says why a server without a log has none yet.
func (b *bootstrap) blocker() Blocker {
	n := b.s.n
	awaited, waits := b.awaited()
	set, why := b.expected()
	switch live, _ := b.holders(); {
	case len(live) > 0 && b.promise != "" && n.serverIsNew():
		return Blocker{}
	case len(live) > 0:
		// A server that nobody reaches still gets the promises that it asks for, and so founds a cluster.
		if why := n.noneResponds(live); why.Kind != "" {
			return why
		}
		return Blocker{NoLeader, "other servers already have a cluster, and this server waits to be added",
			"they need a leader that reaches this server's port for Raft", []any{"servers", strings.Join(live, ", ")}}
	case n.cfg.SetAside:
		return Blocker{StateMissing, "no cluster leader, and this server has moved its damaged data aside",
			stateMissingRemedy, nil}
	case waits && (len(awaited) > 0 || n.cfg.Alone() || len(set) > 0):
		facts := []any{"cluster", string(n.identity.Pool)}
		if len(awaited) > 0 {
			facts = append(facts, "failed", strings.Join(awaited, ", "))
		}
		giveUp := n.giveUpRemedy() + " at every new server"
		if n.cfg.Closed { // only servers that found a closed cluster create a token for its operator
			giveUp = "empty the data directories of all new servers, and start them"
		}
		return Blocker{WaitsForLost, "this server does not bootstrap, because it has seen a cluster whose servers may " +
			"come back", "start them, or finish their recovery. If all of them are lost for good, " + giveUp, facts}
	case b.s.listener.isCalled() && (n.cfg.Alone() || len(set) > 0) && b.promise == "":
		return b.s.listener.blocker()
	case n.cfg.RefusesToFound() && (n.cfg.Alone() || len(set) > 0):
		return FoundingRefusal()
	case n.cfg.Alone() && b.s.listener.listens():
		return Blocker{}
	case n.cfg.Alone():
		return Blocker{NotBootstrapped, "this server asks the addresses in retry_join for a cluster",
			"it bootstraps one by itself if none of them has one", nil}
	case n.cfg.Expect == 0:
		return Blocker{NotBootstrapped, noPeers, "this server waits to be added by a " +
			"leader or by a server with bootstrap_expect, so let it join one", []any{"servers", len(n.Servers())}}
	}
	switch {
	case why.Kind != "":
		return why
	case b.promise != "" && b.promise != promiseOf(set):
		return Blocker{NotBootstrapped, "this server has already voted to bootstrap with a different set of servers, " +
			"and is waiting for them", "start them; if they are lost for good, remove this server's data directory",
			[]any{"promise", b.promise}}
	case n.serverIsNew():
		return Blocker{}
	}
	return Blocker{NotBootstrapped, "enough servers have joined, but not all have voted to bootstrap",
		"open the server port between them, and read the log of the first",
		[]any{"peers", strings.Join(b.s.addressesOf(set), ", ")}}
}

// blocker says why an election takes too long, and which voters would have to respond.
func (q *quorum) blocker() Blocker {
	s, own := q.s, q.s.n.cfg.Raft.ID
	if !q.overdue() || !s.config.HasVoter(own) {
		return Blocker{} // nobody asks a nonvoter for its vote, so it does not know which others respond
	}
	var silent []string
	voters, down := s.config.Voters(), 0
	for _, v := range s.config.Servers {
		if v.Suffrage != raft.Voter || v.ID == own || q.lately(q.heard[v.ID]) {
			continue
		}
		silent = append(silent, fmt.Sprintf("%s at %s", s.nameOf(v.ID), s.addrs[v.ID]))
		if known := s.n.roster.server(string(v.ID)); known.ID == "" || !known.State.IsLive() {
			down++
		}
	}
	needed, answer := voters/2+1, voters-len(silent)
	facts := []any{"last-leader", q.lastLeader(), "voters", voters, "needed", needed, "answer", answer}
	if len(silent) > 0 {
		facts = append(facts, "silent", strings.Join(silent, ", "))
	}
	const lost, port = "no cluster leader, because the quorum is lost", "open the server port in both directions"
	switch {
	case answer >= needed:
		return Blocker{NoLeader, "no cluster leader, although a quorum of voters responds", port, facts}
	case voters-down >= needed: // their responses go to the address that this server advertises
		return Blocker{NoLeader, lost + ", although gossip reaches enough voters",
			port + ", and check that the others reach this server at its advertise_addr",
			append(facts, "advertised", string(s.n.cfg.RPCAddr))}
	}
	return Blocker{QuorumLost, lost, "start the voters that do not respond; if they are lost for good, see " +
		"'operator raft recover -help'", facts}
}
