package replica

import (
	"fmt"
	"slices"
	"time"

	"concord/raft"
)

const (
	// maxContacts bounds the servers that a server asks besides its peers and members.
	maxContacts = 8
	// choiceTimeouts is after how many election timeouts without a sign of life a chosen cluster is given up.
	choiceTimeouts = 5
	// silenceTimeouts is after how many election timeouts without a response a server takes its Peers for gone.
	silenceTimeouts = 3
)

// seeker finds a server's cluster while it knows no leader. DESIGN.md has the rules by which a server with an empty
// folder chooses one.
type seeker struct {
	started, due time.Duration
	contacts     []addr // servers of its cluster that have turned to this one, or that others named
	challenge    control

	joins     string        // the ID of the cluster that a server with an empty folder has chosen
	confirmed time.Duration // when that last showed that it works
	claims    map[string]claim
	mismatch  string        // describes a peer that this server neither joins nor forms a cluster with
	responded time.Duration // when one of its Peers last did

	state             *digest        // of a first server's own machine
	snapshot          []byte         // of that state, unless it is too large to show
	resampled, varies bool           // see resample
	blank             map[addr]blank // the peers that have responded that they have no cluster
}

func (s *server) newSeeker() seeker {
	k := seeker{claims: map[string]claim{}, blank: map[addr]blank{}}
	if s.mayForm() && len(s.env.Peers) > 1 {
		k.state, k.snapshot = s.sample()
	}
	k.started = s.env.Now()
	return k
}

// seek says hello to all known servers now and then. That makes a new server join, and a removed one learn of it.
func (s *server) seek() {
	k, timeout := &s.seeker, s.cfg.Raft.ElectionTimeout
	if s.view.Leader != "" {
		k.due = s.now
	}
	if s.view.Leader != "" || s.now < k.due {
		return
	}
	if k.due = s.now + timeout/2; s.now-k.confirmed > choiceTimeouts*timeout {
		k.joins = ""
	}
	config := s.raft.Status().Config
	known := slices.Concat(s.env.Peers, k.contacts, s.directory.all(config, raft.Voter),
		s.directory.all(config, raft.Nonvoter))
	for _, to := range slices.Compact(slices.Sorted(slices.Values(known))) {
		s.hello(to)
	}
	s.maybeFound()
	why := s.whyCallsWait()
	if s.cluster() == "" && s.now-k.started > 5*timeout {
		s.warn("this server is in no cluster yet", "reason", why)
	}
	s.explainAll(why)
}

func (s *server) hello(to addr) {
	if c := &s.seeker.challenge; to != s.env.Self {
		s.sendControl(to, control{Type: helloControl, Term: c.Term, Time: c.Time})
	}
}

// follow remembers the sender of a control and its leader, as servers of this one's cluster. A server with an empty
// folder chooses that cluster, unless it has no leader: it could be one that a recovery has replaced.
func (s *server) follow(c *control) {
	k := &s.seeker
	chosen := s.cluster() == "" && c.Server != "" && k.choose(s.now, c.Cluster)
	for _, server := range [...]addr{c.sender, c.serverAddress()} {
		known := slices.Contains(k.contacts, server)
		if server == "" || server == s.env.Self || known && !chosen {
			continue
		}
		if s.hello(server); !known {
			k.contacts = append(k.contacts[max(0, len(k.contacts)+1-maxContacts):], server)
		}
	}
}

// choose notes that a cluster works, and tells whether it has just become the chosen one.
func (k *seeker) choose(now time.Duration, cluster string) (chosen bool) {
	if chosen = k.joins == ""; chosen || k.joins == cluster {
		k.joins, k.confirmed = cluster, now
	}
	return chosen
}

// accepts tells whether a server with an empty folder takes a message of Raft. A cluster learns this server's ID only
// if it is asked for admission, or formed with it.
func (s *server) accepts(m *raft.Message, sender addr) bool {
	k, mine := &s.seeker, m.To == s.self.ID
	switch {
	case m.Cluster == "":
		return false
	case mine && (s.name() == "" || m.Cluster == k.joins):
		k.choose(s.now, m.Cluster)
	default:
		s.inquire(m.Cluster, sender)
	}
	return mine && m.Cluster == k.joins
}

func (s *server) onHello(c *control) {
	s.sendControl(c.sender, control{Type: statusControl, To: c.From, Server: s.view.Leader})
	if s.cluster() != "" {
		s.admit(c)
	} else if c.Cluster != "" {
		s.inquire(c.Cluster, c.sender)
	}
}

func (s *server) onStatus(c *control) {
	if c.To == "" { // Add waits for the ID of the server that it has invited
		s.sendControl(c.sender, control{Type: statusControl, To: c.From, Server: s.view.Leader})
	}
	if c.Cluster != "" && c.Cluster == s.cluster() {
		s.onMembersStatus(c)
	}
	k, isPeer := &s.seeker, slices.Contains(s.env.Peers, c.sender)
	if isPeer && c.To != "" {
		k.responded = s.now
	}
	switch {
	case s.view.Leader != "":
	case s.cluster() != "":
		if c.Cluster != "" {
			s.follow(c)
		}
	case c.Name != s.name():
		if delete(k.blank, c.sender); isPeer || c.To == "" {
			k.mismatch = fmt.Sprintf("%s has the Cluster %q, and this server has %q", c.sender, c.Name, s.name())
		}
	case c.Cluster == "":
		if isPeer && c.To != "" {
			s.onBlank(c)
		}
	case c.Cluster == k.joins || c.To != "" && isPeer || c.To == "" && s.mayBeInvited(c):
		// An invitation may be from an earlier server at a peer's address. Only a response shows who is there now.
		s.follow(c)
	}
}

// mayBeInvited tells whether an invitation is meant for this server, and not for an earlier one at its address. Peers
// that are gone cannot confirm it, so it is enough that one of them was in the inviting cluster.
func (s *server) mayBeInvited(c *control) bool {
	k, peers := &s.seeker, s.env.Peers
	gone := s.now-max(k.started, k.responded) > silenceTimeouts*s.cfg.Raft.ElectionTimeout
	return s.name() != "" || len(peers) == 0 || len(c.Founders) == 0 || slices.Equal(c.Founders, peers) ||
		gone && slices.Contains(peers, c.Knows)
}

func (s *server) onChallenge(c *control) {
	k := &s.seeker
	first := k.challenge.Term != c.Term
	if k.challenge = (control{Term: c.Term, Time: c.Time}); first {
		s.hello(c.sender)
	}
}

func (s *server) whyNoLeader() string {
	k, peers := &s.seeker, s.env.Peers
	switch {
	case s.abstains():
		return "there is no leader, and this server elects none because its cluster was recovered elsewhere"
	case s.raft.Status().RolledBack:
		return "there is no leader, and " + wentBack + "; if the other voters are no quorum, call Recover at the one " +
			"with the newest log"
	case s.cluster() != "":
		return fmt.Sprintf("there is no leader: a quorum of the voters %v must run and reach each other; if their disks "+
			"are lost for good, call Recover", s.directory.all(s.raft.Status().Config, raft.Voter))
	case len(k.contacts) > 0:
		return fmt.Sprintf("this server waits for the cluster of %v to admit it, which needs a leader", k.contacts)
	case s.mayForm():
		return s.whyNotFormed()
	case k.mismatch != "":
		return "a server joins only a cluster of its own name, but " + k.mismatch
	case s.name() != "":
		return fmt.Sprintf("none of the Peers %v is in the cluster %q: give this server a member as a peer, or call Add "+
			"at one; if the cluster is new, call Form at one server", peers, s.name())
	case len(peers) == 0:
		return "this server has no Peers: give it some, or call Add at a server of the cluster"
	}
	return fmt.Sprintf("none of the Peers %v is in a cluster that this server can reach; to form one, they must "+
		"include this server's address %q", peers, s.env.Self)
}
