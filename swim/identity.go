package swim

import (
	"fmt"
	"net/netip"
	"time"
)

// The ID says which node a member is. A node that was renamed or has moved is the same member as before. But a copy of
// its data directory has the same ID, too. So if a live node has this member's ID or name, this member asks it whether
// it is really there.

// SameIDError tells that another live node has this member's ID. The beginning of the text is Consul's.
type SameIDError struct {
	Name, ID string
	Addr     netip.AddrPort
}

// SameNameError tells that another live node has this member's name. The beginning of the text is Consul's.
type SameNameError SameIDError

// Error names the other node.
func (e *SameIDError) Error() string {
	return fmt.Sprintf("Member '%s' has conflicting node ID '%s' with this agent's ID: it runs at %v. If this agent's data directory is a copy "+
		"of that one's, move it aside and start again; if the node was renamed or has moved, stop the former one first",
		e.Name, e.ID, e.Addr)
}

// Error names the other node, and says what to do.
func (e *SameNameError) Error() string {
	return fmt.Sprintf("%s. That member joined first and responds: give this agent a name of its own (node_name), "+
		"or stop the other one", reserved(e.Name, e.ID, e.Addr))
}

// reserved says which node has the name, in Consul's words.
func reserved(name, id string, addr netip.AddrPort) string {
	return fmt.Sprintf("Node name %s is reserved by node %s with name %s (%v)", name, id, name, addr)
}

// takenBy says what another node shares with this member.
func (n *Node) takenBy(u *Update) error {
	e := &SameIDError{Name: u.Name, ID: u.ID, Addr: u.Addr}
	if u.ID == n.cfg.ID {
		return e
	}
	return (*SameNameError)(e)
}

func isLive(u *Update) bool { return u.State == StateAlive || u.State == StateSuspect }

// areTwins tells whether two live claims are from different nodes with one ID or one name. One address has only one
// node: it was renamed, or lost its data.
func areTwins(a, b *Update) bool {
	return a.ID != "" && b.ID != "" && (a.ID == b.ID) != (a.Name == b.Name) && a.Addr != b.Addr && isLive(a) && isLive(b)
}

// twinIn looks in another's full state for a live member with this one's ID or name.
func (n *Node) twinIn(state []*Update) *Update {
	for _, u := range state {
		if areTwins(u, n.members.self.claim) {
			return u
		}
	}
	return nil
}

// admits tells whether this member accepts a node that asks to join. It does not while another live member has the
// node's ID or name. Two servers with one ID would be one server to Raft, with two logs and two votes. The node's claim
// about its own former name counts first.
func (n *Node) admits(m *Message) bool {
	joiner := claimIn(m.Members, m.From)
	if !m.Join || joiner == nil {
		return true
	}
	for _, u := range m.Members {
		if u.ID == joiner.ID && u.State == StateLeft {
			n.learnFromState(u, true)
		}
	}
	twin := n.twinOf(joiner)
	if twin == nil {
		return true
	}
	switch {
	case !n.mayReport(joiner.Name):
	case twin.ID == joiner.ID:
		n.notice(Error, joiner.Name, "Member '%s' at %v has conflicting node ID '%s' with member '%s' at %v; "+
			"it is rejected while that one is alive",
			joiner.Name, joiner.Addr, joiner.ID, twin.Name, twin.Addr)
	default:
		n.notice(Warn, joiner.Name, "%s; node %s at %v has the same name, and is rejected while that one responds",
			reserved(twin.Name, twin.ID, twin.Addr), joiner.ID, joiner.Addr)
	}
	if twin == n.members.self.claim && !n.isSettled() {
		n.challenge(joiner) // neither of them was here first
		n.rival.refused = true
	}
	return false
}

// claimIn returns the first claim about a member, or nil.
func claimIn(claims []*Update, name string) *Update {
	for _, u := range claims {
		if u.Name == name && name != "" {
			return u
		}
	}
	return nil
}

// twinOf is the claim of the live member that has the same ID or the same name, nil if there is none.
func (n *Node) twinOf(u *Update) *Update {
	if areTwins(u, n.members.self.claim) {
		return n.members.self.claim
	}
	for i := range n.members.lists[live] {
		if m := n.members.at(i, live); areTwins(u, m.claim) {
			return m.claim
		}
	}
	return nil
}

// rival is a node that claims this member's name or ID. This member has asked it whether it is there.
type rival struct {
	claim   *Update // nil: there is no rival
	seq     uint64
	refused bool // it was not accepted, so nobody needs to hear that it is gone
	again   bool // it was asked twice, because connections may break
	inPool  bool // it is a member of a pool that this member asked to join
}

// challenge asks a live node with this member's name or ID whether it is really there. It may be this member's former
// self, whose process ended a moment ago. The pool believes in that until it has failed, which takes a while.
func (n *Node) challenge(c *Update) {
	if n.members.leaving() || n.rival.claim != nil {
		return
	}
	n.rival = rival{claim: c, seq: nonce(n.rng)}
	n.askRival()
}

func (n *Node) askRival() {
	n.timers.Set(timerRival, n.now+max(n.cfg.ProbeInterval/2, n.cfg.ProbeTimeout))
	// The question goes over a stream, because its answer brings no other news: this member must not learn of a node that
	// it does not accept. It goes to the claimed address, even if that node has just asked something over a connection of
	// its own.
	r := &n.rival
	ping := n.ping(r.claim.Name, r.seq)
	ping.Join = true
	n.net.sendOver(conn{addr: r.claim.Addr}, ping, nil)
}

// pressRival asks a silent rival again, and then gives it up.
func (n *Node) pressRival() {
	if n.rival.again || n.members.leaving() {
		n.rivalGone(false)
		return
	}
	n.rival.again = true
	n.askRival()
}

// InDoubt tells whether another node may still have this member's ID. Until that is settled the member joins nobody,
// and its driver must not act in its name.
func (n *Node) InDoubt() bool { return n.doubt }

// remember starts from this member's name and address when it ran last. If it was elsewhere, its former self may still
// live, and this node may be a copy.
func (n *Node) remember(f Former) {
	own := n.members.self.claim
	if f.Name == "" || f.Name == own.Name && f.Addr == own.Addr {
		return
	}
	was := &Update{State: StateAlive, Name: f.Name, ID: own.ID, Addr: f.Addr, Incarnation: n.cfg.Incarnation,
		Tags: own.Tags, From: f.Name}
	if f.Addr == own.Addr {
		n.retire(was)
		return
	}
	n.doubt = true
	n.challenge(was)
}

// retire tells all members that the node with this member's ID under another name is gone, because it is now this one.
func (n *Node) retire(c *Update) {
	u := *c
	u.State, u.From, u.Age, u.Prune = StateLeft, u.Name, 0, false
	n.learn(&u, true)
}

// meetTwin looks at a new member that has this one's ID.
func (n *Node) meetTwin(name string) {
	m := n.members.get(name)
	if m == nil || m.isGone() || m.claim.ID != n.cfg.ID || n.members.leaving() {
		return
	}
	if m.claim.Addr == n.members.self.claim.Addr {
		n.retire(m.claim)
		return
	}
	n.challenge(m.claim)
}

// rivalAnswers takes a rival's answer. Of two nodes with one ID, the one that is not in the pool yet has to go. If
// neither is, the one with the greater address goes.
func (n *Node) rivalAnswers(m *Message) {
	r, outside := n.rival.claim, n.rival.inPool && !n.settled // however long it has run alone
	n.rival = rival{}
	n.timers.Clear(timerRival)
	if r.ID != n.cfg.ID {
		n.namesakeAnswers(r, m)
		return
	}
	if !n.isSettled() || outside {
		n.endJoins(n.takenBy(r))
		if !m.Join || r.Addr.Compare(n.members.self.claim.Addr) < 0 {
			n.stop(r)
			return
		}
	}
	if r.Name == n.cfg.Name && n.isSettled() {
		n.copyAnswers(r, m)
		return
	}
	n.reportCopy(r)
	n.settle()
}

func (n *Node) reportCopy(r *Update) {
	if n.mayReport(r.Name) {
		n.notice(Error, r.Name, "a copy of this member, with node ID '%s', runs at %v as '%s': stop it, and move its data "+
			"directory aside", r.ID, r.Addr, r.Name)
	}
}

// stop makes the driver end this member, because another node has its identity.
func (n *Node) stop(other *Update) { n.out.Stop, n.doubt = n.takenBy(other), true } // for good

// settleTime is how long a member that no other joined must run to count as the first.
const settleTime = 10 * time.Second

// isSettled tells whether this member has been in the pool long enough to be the first of two nodes with its ID.
func (n *Node) isSettled() bool { return !n.doubt && (n.settled || n.now-n.born >= settleTime) }

// rivalGone goes on after a rival did not answer. refused tells that no process listens at its address.
func (n *Node) rivalGone(refused bool) {
	r, known := n.rival.claim, !n.rival.refused
	if r == nil || n.members.leaving() {
		return
	}
	n.rival = rival{}
	n.timers.Clear(timerRival)
	switch {
	case r.ID == n.cfg.ID && r.Name != n.cfg.Name:
		if refused && known {
			n.retire(r)
		}
	case r.ID == n.cfg.ID:
		n.first = netip.AddrPort{}
		if precedes(r, n.members.self.claim) {
			n.refute(r)
		}
	case refused || len(n.joins) > 0:
		n.claimName(r)
		n.notice(Info, n.cfg.Name, "%v no longer responds: the conflict over the name %s is resolved",
			r.Addr, n.cfg.Name)
	}
	n.settle()
}

// settle ends the doubt whether this member is the only one with its ID, and does the joins that waited for that.
func (n *Node) settle() {
	if n.doubt {
		n.doubt, n.out.Proofs = false, true
	}
	n.settled = n.settled || n.members.others() > 0 // its own former name is no company
	for _, j := range n.joins {
		n.pushPull(j.addr, j.seq, true)
	}
}

// Former is the name and address that a node had when it ran last.
type Former struct {
	Name string
	Addr netip.AddrPort
}

// String is the form for a file, which ParseFormer reads.
func (f Former) String() string { return f.Addr.String() + " " + f.Name }

// ParseFormer reads the form of String. Anything else gives the zero value.
func ParseFormer(text string) (f Former) {
	var addr string
	if _, err := fmt.Sscanf(text, "%s %s", &addr, &f.Name); err != nil {
		return Former{}
	}
	var err error
	if f.Addr, err = netip.ParseAddrPort(addr); err != nil {
		return Former{}
	}
	return f
}
