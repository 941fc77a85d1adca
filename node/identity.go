package node

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"concord/node/clusterid"
	"concord/raft"
	"concord/swim"
	"concord/wire"
)

// identity is the cluster that this agent belongs to. This file learns and stores it, identity_admit.go keeps other
// clusters out, and identity_meet.go decides what follows from meeting one. DESIGN.md has the rules.
type identity struct {
	Affiliation
	// pool is any ID of the gossip pool. An agent is in a pool before a server has told it its cluster.
	pool  clusterid.ID
	heard clusterid.ID // of the last Raft message that a server without a log has taken
	saved string       // the last SavedCluster

	started   time.Duration
	alone     time.Duration    // since when no server of the cluster is alive; never: one is
	named     []netip.AddrPort // what retry_join resolves to; nil: it was not resolved yet
	invited   []netip.AddrPort // whose cluster an operator wants this agent to move to
	confirmAt time.Duration    // when to ask a server for the cluster
	recheckAt time.Duration    // when to ask the others again
	met       []otherServer    // refused by gossip, and not asked yet
	asked     map[string]time.Duration
	others    []otherServer
	remote    remoteClusters
	strangers []string // IDs of servers that the WAN pool has refused
	expel     bool     // some of them are new
	refusals  []Refusal
}

// Affiliation is what an agent stores about its cluster (SavedCluster).
type Affiliation struct {
	Cluster clusterid.ID
	// Pool is the root of the gossip pool that the agent has joined, while it has no Cluster.
	Pool string `json:",omitempty"`
	// ReplacedBy is the successor that has fenced this server.
	ReplacedBy clusterid.ID `json:",omitempty"`
	// Restored is the root of the cluster whose snapshot this server's cluster has restored.
	Restored string `json:",omitempty"`
	// Neighbours are clusters that ran at the same time as this one, and so do not replace it.
	Neighbours []clusterid.ID `json:",omitempty"`

	// The rest decides whether an agent without data moves to another cluster. Servers are the names of its servers,
	// and Seeds what retry_join resolved to when it last led to them. RetryJoin is a digest of its lines at that time.
	Servers   []string         `json:",omitempty"`
	Seeds     []netip.AddrPort `json:",omitempty"`
	RetryJoin string           `json:",omitempty"`
	// Left tells that the agent has left, and not found its cluster since.
	Left bool `json:",omitempty"`
}

// ParseAffiliation reads what was saved as SavedCluster, which may be nothing.
func ParseAffiliation(saved []byte) (a Affiliation, err error) {
	if len(saved) > 0 {
		err = json.Unmarshal(saved, &a)
	}
	return a, err
}

// ReplacedError is why a server stops, and does not start again: its cluster was recovered without it.
type ReplacedError struct{ Cluster, By clusterid.ID }

// Error says what to do.
func (e *ReplacedError) Error() string {
	return fmt.Sprintf("this server's cluster %s was recovered without it, and cluster %s replaces it. This server "+
		"stays stopped, so that only one cluster accepts writes. Its data is untouched, and may have writes that the "+
		"recovery lost. To join the new cluster, move this server's data directory aside and start it again. "+
		"To read the old data, run 'operator raft recover' on a copy, on a separate network", e.Cluster, e.By)
}

// newIdentity returns what an agent knows at its start. A server believes its log. Without one it keeps only its pool,
// because the addresses that it remembers may be another cluster's by now.
func newIdentity(cfg *Config, disk *Disk, now time.Duration) (identity, error) {
	a := cfg.Affiliation
	pool := cmp.Or(a.Cluster, clusterid.ID(a.Pool))
	if cfg.Server {
		id := disk.cluster(a.Cluster)
		if id != "" && id == a.Cluster && a.ReplacedBy != "" {
			return identity{}, &ReplacedError{id, a.ReplacedBy}
		}
		if id == "" && cfg.Alone() && !cfg.AskFirst { // it forms a cluster of its own
			a, pool = Affiliation{}, ""
		}
		if a.Cluster, a.ReplacedBy = id, ""; id == "" {
			a.Restored = ""
		}
	}
	return identity{Affiliation: a, pool: cmp.Or(a.Cluster, clusterid.ID(pool.Root())), started: now, alone: now,
		confirmAt: never, recheckAt: never, asked: map[string]time.Duration{}}, nil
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

// learnCluster takes a server's cluster from its Raft configuration. The next leader may overwrite a name that is not
// committed, and a server that had taken it would then refuse that leader.
func (s *server) learnCluster(st *raft.Status) {
	own, id := s.n.identity.Cluster, clusterid.ID(st.Config.Cluster)
	if st.ConfigIndex > max(st.CommitIndex, 1) {
		id = id.Unnamed()
	}
	if id != "" && id != own && (own == "" || id.Named()) {
		s.n.setCluster(id)
	}
}

// setCluster makes the agent a member of a cluster, and forgets the members of others.
func (n *Node) setCluster(id clusterid.ID) {
	i := &n.identity
	if i.pool.Pool() != id.Pool() {
		i.Affiliation = Affiliation{Seeds: i.Seeds, RetryJoin: i.RetryJoin}
	}
	n.log(Info, "agent", "this agent is a member of a cluster", "cluster", string(id))
	i.Cluster, i.confirmAt, n.roster.cluster = id, never, id
	i.others = slices.DeleteFunc(i.others, func(o otherServer) bool { return o.cluster.Matches(id) })
	n.setPool(id)
}

// setPool puts the agent into the gossip pool of a cluster; empty: into none.
func (n *Node) setPool(id clusterid.ID) {
	i := &n.identity
	moves := i.pool != "" && i.pool.Pool() != id.Pool()
	i.pool = id
	n.lan.SetID(id.Pool())
	n.lan.AskFirst(id == "")
	n.lan.Expel(n.now, func(u *swim.Update) bool {
		return moves && poolOfTags(u.Tags).Pool() != max(1, id.Pool()) || n.ofOtherCluster(u)
	})
	if n.wan != nil {
		n.wan.SetID(n.identity.Cluster.Pool())
		n.wan.Expel(n.now, func(u *swim.Update) bool { return n.ofOtherClusterHere(u) || n.onlyInWAN(u) })
	}
	n.tellIdentity()
	n.saveAffiliation()
}

// tellIdentity brings the tags up to date.
func (n *Node) tellIdentity() {
	for _, p := range n.pools {
		err := p.SetTags(n.now, n.identity.tags(p.Local().Tags, n.cfg.Server, p == n.lan))
		if err != nil && !errors.Is(err, swim.ErrLeft) {
			n.log(Warn, "agent", "failed to advertise this agent's cluster ID", "error", err)
		}
	}
}

// tags adds the identity to a member's tags. Earlier releases take each member with TagCluster for a server.
func (i *identity) tags(base map[string]string, server, lan bool) map[string]string {
	t := maps.Clone(base)
	set := func(tag, value string) {
		if t[tag] = value; value == "" || swim.TagsSize(t) > swim.MaxTags {
			delete(t, tag)
		}
	}
	if server && i.Cluster != "" {
		delete(t, tagExpect)
		delete(t, TagPool)
		set(TagCluster, string(i.Cluster))
		set(TagRestored, i.Restored)
	} else if lan {
		set(TagPool, i.pool.Root())
	}
	return t
}

// poolOfTags is an ID of a member's pool. Client agents of earlier releases tell none.
func poolOfTags(tags map[string]string) clusterid.ID {
	if id := tags[TagCluster]; id != "" {
		return clusterid.ID(id)
	}
	return clusterid.ID(tags[TagPool])
}

func (n *Node) saveAffiliation() {
	i := &n.identity
	if i.Pool = ""; i.Cluster == "" {
		i.Pool = i.pool.Root()
	}
	text, _ := json.Marshal(i.Affiliation) // never fails
	if i.saved != string(text) && (i.pool != "" || i.saved != "") {
		i.saved = string(text)
		n.env.Save(SavedCluster, text)
	}
}

// rosterChanged notes which servers the cluster has. An agent without a cluster is about to ask one of them.
func (n *Node) rosterChanged() {
	i := &n.identity
	var names []string
	for _, s := range n.roster.all() {
		if s.Cluster != "" {
			names = append(names, s.Name)
		}
	}
	if n.liveServer().ID == "" {
		i.alone = min(i.alone, n.now)
		n.noteUnprovenServers()
		return
	}
	i.alone = never
	if i.pool == "" {
		n.setPool(n.roster.cluster)
	}
	if n.server == nil && !i.Cluster.Named() {
		i.confirmAt = min(i.confirmAt, n.now)
	}
	slices.Sort(names)
	i.Servers, i.Left = names, i.Left && n.leave.phase != staying
	n.saveAffiliation()
}

// noteUnprovenServers lets an agent without a cluster remember the live servers that it knows only from gossip.
// Its pool is not abandoned just because it cannot reach them, so mayMove must ask for evidence.
func (n *Node) noteUnprovenServers() {
	i := &n.identity
	if i.Cluster != "" || i.pool == "" {
		return
	}
	for _, m := range n.lan.Members() {
		s, ok := n.cfg.serverOf(m)
		if ok && s.Cluster != "" && m.State.IsLive() && len(i.Servers) < maxOthers && !slices.Contains(i.Servers, s.Name) {
			i.Servers = append(i.Servers, s.Name)
			n.saveAffiliation()
		}
	}
}

// liveServer is a random live server that has this agent's cluster; the zero value if there is none.
func (n *Node) liveServer() serverInfo {
	live := slices.DeleteFunc(n.servers(), func(s serverInfo) bool { return s.Cluster == "" || !s.State.IsLive() })
	if len(live) == 0 {
		return serverInfo{}
	}
	return live[int(n.now/time.Second)%len(live)]
}

// confirmTick asks a server for a new client agent's cluster. Any member can put a tag into gossip, but with TLS only a
// server can answer at the server port.
func (n *Node) confirmTick() {
	i := &n.identity
	if i.confirmAt > n.now {
		return
	}
	s := n.liveServer()
	if i.confirmAt = never; s.ID == "" {
		return
	}
	i.confirmAt = n.now + askInterval
	n.askCluster(s, func(id clusterid.ID, _ bool) {
		if !i.Cluster.Named() && id.Named() && i.Cluster.Matches(id) && id.Pool() == i.pool.Pool() {
			n.setCluster(id)
			n.gossipChanged(n.lan)
		}
	})
}

// askCluster asks a server for its cluster. It calls done only if that server answers, and tells whether the ID is in
// the answer.
func (n *Node) askCluster(s serverInfo, done func(id clusterid.ID, told bool)) {
	n.askAt(s.Addr, &wire.WhoAreYou{}, askInterval, func(resp *wire.Response) {
		r := resp.Reply
		switch {
		case resp.Code == wire.Denied: // an earlier release with TLS tells client agents nothing
			done(s.Cluster, false)
		case resp.Code != wire.OK || r == nil || len(r.Servers) != 1 || r.Servers[0].ID != s.ID:
		case r.Cluster == "": // an earlier release tells it only in gossip
			done(s.Cluster, false)
		case len(r.Cluster) < clusterid.MaxLength:
			done(clusterid.ID(r.Cluster), true)
		}
	})
}

// noteRestore tells others whose snapshot the cluster has restored, if a committed command ends a restore.
func (s *server) noteRestore(entry []byte) {
	_, command := wire.CutOrigin(entry)
	if !wire.IsRestore(command) {
		return
	}
	r, err := wire.DecodeRestore(command)
	i, origin := &s.n.identity, clusterid.ID(r.Origin())
	if err == nil && r.Step == wire.RestoreEnd && origin != "" && origin.Pool() != i.Cluster.Pool() {
		i.Restored = origin.Root()
		s.n.tellIdentity()
		s.n.saveAffiliation()
	}
}

// Cluster is the ID of this agent's cluster; empty: it has none yet.
func (n *Node) Cluster() clusterid.ID { return n.identity.Cluster }
