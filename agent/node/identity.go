package node

import (
	"cmp"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"time"

	"concord/agent/node/clusterid"
	"concord/agent/node/identity"
	"concord/agent/wire"
	"concord/raft"
	"concord/swim"
	"concord/transport"
)

// affiliation connects package identity, which decides which cluster this agent belongs to, with gossip and Raft.
type affiliation struct {
	*identity.Agent
	n       *Node
	started time.Duration
	claims  []identity.Server // refused inside gossip, which must not be reentered
}

func newAffiliation(n *Node, disk *Disk) (f *affiliation, err error) {
	cfg, saved := &n.cfg, n.cfg.Affiliation
	var logged clusterid.ID
	if cfg.Server {
		logged = disk.cluster(saved.Cluster)
	}
	if cfg.Server && logged == "" && cfg.Alone() && !cfg.AskFirst && saved.Cluster != "" { // it forms a cluster of its own
		saved = identity.Affiliation{}
	}
	if saved.Primary.Datacenter != cfg.ACL.Primary { // an operator has chosen another primary datacenter
		saved.Primary = wire.Primary{}
	}
	f = &affiliation{n: n, started: n.now}
	f.Agent, err = identity.New(identity.Config{Name: cfg.Name, Server: cfg.Server, RetryJoin: cfg.RetryJoin,
		Replaces: cfg.Replaces}, saved, logged, f, n.now)
	return f, err
}

// cluster is the cluster that the data is of. A name counts if it is known to be committed, or as old as the log.
func (d *Disk) cluster(saved clusterid.ID) clusterid.ID {
	firm, latest := d.Raft.Config.Cluster, d.Raft.Config.Cluster
	for _, e := range d.Raft.Entries {
		if e.Config != nil {
			if latest = e.Config.Cluster; e.Index == 1 {
				firm = latest
			}
		}
	}
	id := clusterid.ID(latest)
	if latest != firm && id != saved {
		return id.Unnamed()
	}
	return id
}

// onConfiguration takes a server's cluster from its Raft configuration. The next leader may overwrite a name that is
// not committed, and a server that had taken it would then refuse that leader. So would one that got its log from the
// old cluster, without a commit, and now follows the recovered one.
func (f *affiliation) onConfiguration(st *raft.Status) {
	own, id := f.Cluster, clusterid.ID(st.Config.Cluster)
	if st.ConfigIndex > max(st.CommitIndex, 1) {
		id = id.Unnamed()
	}
	if id != "" && id != own && (own == "" || id.Named()) && !f.Heard.Replaces(id) {
		f.SetCluster(id)
	}
}

// onCommitted tells others whose snapshot the cluster has restored, if a command ends a restore.
func (f *affiliation) onCommitted(entry []byte) {
	if _, command := wire.CutOrigin(entry); wire.IsRestore(command) {
		if r, err := wire.DecodeRestore(command); err == nil && r.Step == wire.RestoreEnd {
			f.OnRestore(clusterid.ID(r.Origin()))
			f.advertise()
		}
	}
}

// onRoster passes on that gossip has changed.
func (f *affiliation) onRoster() {
	if f.OnServers(f.n.now, f.n.leave.phase != staying); f.Cluster == "" {
		for _, m := range f.n.lan.Members() {
			f.onMember(m, false)
		}
		f.advertise()
	}
}

// onMember passes on a claim about a member of the agent's pool. With old, it is from another member's state.
func (f *affiliation) onMember(m swim.Member, old bool) {
	s, server := f.n.cfg.serverOf(m)
	if server || m.State.IsLive() { // a failed client agent may have missed a change of clusters
		f.OnMember(s.Server, poolOfTags(m.Tags), m.State == swim.StateLeft && m.From != m.Name, old)
	}
}

// drain passes on the claims that gossip has refused, and tells whether there were any.
func (f *affiliation) drain() bool {
	claims := f.claims
	f.claims = nil
	for _, s := range claims {
		f.OnClaim(f.n.now, s)
	}
	return len(claims) > 0
}

// checkReplaces reports a setting that would let empty replacements of this cluster's servers give the cluster up.
func (f *affiliation) checkReplaces() {
	if f.Replaces != "" && f.Replaces == f.Cluster {
		f.n.log(Warn, "server", "replaces_cluster names this server's own cluster: remove it, or empty servers with "+
			"that setting may form a second cluster")
	}
}

// advertise brings the tags up to date.
func (f *affiliation) advertise() {
	for _, p := range f.n.pools {
		err := p.SetTags(f.n.now, f.tags(p.Local().Tags, p == f.n.lan))
		if err != nil && !errors.Is(err, swim.ErrLeft) {
			f.n.log(Warn, "agent", "failed to advertise this agent's cluster ID", "error", err)
		}
	}
}

// tags adds the identity to a member's tags. Only a server with data has TagCluster.
func (f *affiliation) tags(base map[string]string, lan bool) map[string]string {
	t := maps.Clone(base)
	set := func(tag, value string) {
		if t[tag] = value; value == "" || swim.TagsSize(t) > swim.MaxTags {
			delete(t, tag)
		}
	}
	if f.HasData() {
		delete(t, tagExpect)
		delete(t, TagPool)
		set(TagCluster, string(f.Cluster))
		set(TagReplaces, string(f.Replaces))
		restored := f.Restored
		if restored == "" && f.Replaces != clusterid.Any && f.Replaces.Root() != f.Pool.Root() {
			restored = f.Replaces.Root() // client agents of concord.7 take their origins from this tag
		}
		set(TagRestored, restored)
	} else if lan {
		set(TagPool, cmp.Or(string(f.Cluster), f.Pool.Root()))
		if _, waits := f.Awaited(); f.Server && !waits {
			set(TagReplaces, string(f.Pool))
		} else {
			delete(t, TagReplaces)
		}
	}
	return t
}

// poolOfTags is an ID of a member's pool.
func poolOfTags(tags map[string]string) clusterid.ID {
	return clusterid.ID(cmp.Or(tags[TagCluster], tags[TagPool]))
}

// The next methods are those of identity.Host.

// Servers also has those of the Raft configuration, which gossip may not know after a start.
func (f *affiliation) Servers() (all []identity.Server) {
	for _, s := range f.n.roster.all() {
		all = append(all, s.Server)
	}
	if s := f.n.server; s != nil {
		for _, v := range s.config.Servers {
			if f.n.roster.server(string(v.ID)).ID == "" {
				all = append(all, identity.Server{ID: string(v.ID), Addr: s.addrs[v.ID], State: swim.StateDead})
			}
		}
	}
	return all
}

func (f *affiliation) Leaderless() time.Duration {
	switch s := f.n.server; {
	case s.hasLeader():
		return 0
	case s.quorum.leader == "":
		return never
	case s.leader != "": // it has not heard that one lately
		return time.Second
	default:
		return max(time.Second, f.n.now-s.quorum.since)
	}
}

func (f *affiliation) Ask(s identity.Server) {
	f.n.askAt(s.Addr, &wire.WhoAreYou{}, identity.AskTimeout, func(resp *wire.Response) {
		before, r := f.Cluster, resp.Reply
		if resp.Code == wire.OK && r != nil && len(r.Servers) == 1 && r.Servers[0].ID == s.ID &&
			len(r.Cluster) < clusterid.MaxLength {
			f.OnResponse(f.n.now, s, clusterid.ID(r.Cluster), resp.KnownLeader)
		}
		if f.Cluster != before {
			f.n.gossipChanged(f.n.lan)
		}
	})
}

func (f *affiliation) Contact(at netip.AddrPort) { f.n.lan.Contact(f.n.now, at) }

func (f *affiliation) Expel(at netip.AddrPort) {
	f.n.lan.Expel(f.n.now, func(u *swim.Update) bool { return u.Addr == at })
}

// Changed forgets the members of other clusters.
func (f *affiliation) Changed(otherPool bool) {
	n, pool := f.n, f.Pool.Pool()
	if otherPool {
		n.roster.reset()
		n.lan.ForgetPeers()
	}
	if id := f.Cluster; id != "" {
		n.log(Info, "agent", "this agent is a member of a cluster", "cluster", string(id))
		n.roster.cluster = id
	}
	n.lan.SetID(pool)
	n.lan.AskFirst(false)
	n.lan.Expel(n.now, func(u *swim.Update) bool {
		return otherPool && poolOfTags(u.Tags).Pool() != pool || f.isOther(u)
	})
	if n.wan != nil {
		n.wan.SetID(f.Cluster.Pool())
		n.wan.Expel(n.now, func(u *swim.Update) bool { return n.federation.isOtherHere(u) || n.federation.onlyInWAN(u) })
	}
	f.advertise()
	f.checkReplaces()
}

func (f *affiliation) Moved(from clusterid.ID, to identity.Server, why string) {
	f.n.log(Warn, "agent", "this agent moves to another cluster: "+why, "from", string(from), "to", string(to.Cluster),
		"member", to.Name, "address", to.Gossip.String())
	f.n.gossipChanged(f.n.lan)
}

func (f *affiliation) Met(o identity.Other) {
	n := f.n
	n.logBlocker(false)
	// A pending cluster has no leader yet, and an agent that doubts may be about to follow the other one.
	if !o.Related || o.Cluster.Pending() || f.Doubts() || !n.roster.reports.due(n.now, "cluster "+o.ID) {
		return
	}
	text := "two clusters have the same origin, and both may accept writes: save a snapshot of each, and stop one of them"
	if f.Cluster.Replaces(o.Cluster) {
		text = "a server that the recovery replaced is back with its old data: stop that server, unless it stops " +
			"by itself. Keep the data of the recovered servers. If they are a copy for a drill, stop them instead"
	}
	n.log(Error, "server", text, "server", o.Name, "address", string(o.Addr), "its_cluster", string(o.Cluster),
		"own_cluster", string(f.Cluster))
}

func (f *affiliation) Save(text []byte) { f.n.env.Save(SavedCluster, text) }

func (f *affiliation) Stop(why error, successor identity.Server) {
	f.n.log(Error, "server", why.Error(), "successor", successor.Name, "address", string(successor.Addr))
	f.n.env.Stop(why)
}

// Cluster is the ID of this agent's cluster; empty: it has none yet.
func (n *Node) Cluster() clusterid.ID { return n.identity.Cluster }

// OtherServers lists the servers of other clusters with this datacenter's name that this agent has refused lately.
func (n *Node) OtherServers() []identity.Other { return n.identity.Others(n.now) }

// PossibleSuccessors are servers of other clusters in this agent's pool. It may need a certificate from one of them
// before it can verify any.
func (n *Node) PossibleSuccessors() []transport.Addr { return slices.Clone(n.identity.Claimed) }

// JoinByOperator is Join on an operator's command, which may move the agent: see identity.Agent.Invite.
func (n *Node) JoinByOperator(addrs []netip.AddrPort, force bool, done func(swim.JoinResult)) {
	n.begin()
	n.identity.Invite(n.now, addrs, force)
	n.lan.join(n.now, addrs, func(r swim.JoinResult) {
		n.identity.EndInvitation(r.Addr)
		done(r)
	})
}

// maxSeeds bounds the addresses of retry_join at which an agent looks for lost servers.
const maxSeeds = 256

// SetRetryJoin tells what retry_join resolves to now.
func (n *Node) SetRetryJoin(addrs []netip.AddrPort) {
	n.identity.Named = append([]netip.AddrPort{}, addrs[:min(len(addrs), maxSeeds)]...)
}

// SeeksServers tells whether retry_join should be resolved again: a client agent knows no live server, or a server no
// leader.
func (n *Node) SeeksServers() bool {
	if n.server != nil {
		return n.server.leader == ""
	}
	return !slices.ContainsFunc(n.servers(), func(s serverInfo) bool {
		m, _ := n.lan.Member(s.Name) // a lone agent takes long to turn a suspicion into a failure
		return m.State == swim.StateAlive && (s.Cluster != "" || n.Cluster() == "")
	})
}

// Seek looks for this agent's cluster at the addresses that retry_join resolves to now.
func (n *Node) Seek(addrs []netip.AddrPort) {
	n.begin()
	n.SetRetryJoin(addrs)
	for _, a := range n.identity.Named {
		n.lan.Contact(n.now, a)
	}
}
