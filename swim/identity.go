package swim

import (
	"fmt"
	"net/netip"
	"slices"
	"time"
)

// The ID says which node a member is: one that was renamed or has moved is the same member as before. But a copy of its
// data directory has the same ID too. So if a live node has this member's ID or name, this member pings that rival to
// see whether it is really there. namesake.go decides which of the two stays.

// SameIDError tells that another live node has this member's ID. Its message begins like Consul's message for that
// conflict.
type SameIDError struct {
	Name, ID string
	Addr     netip.AddrPort
}

// SameNameError tells that another live node has this member's name. Its message begins like Consul's message for that
// conflict.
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

// Former is the name and address that a node had when it ran last.
type Former struct {
	Name string
	Addr netip.AddrPort
}

// String returns "ADDRESS NAME", for storing in a file. ParseFormer parses that form.
func (f Former) String() string { return f.Addr.String() + " " + f.Name }

// ParseFormer parses the result of Former.String. It returns the zero value for malformed text.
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

// InDoubt tells whether another live node may have this member's ID, for example because Config.Former has another
// address, where the original of a copied data directory may still run. Until that is settled the member joins nobody,
// and its driver must not act under the member's identity.
func (n *Node) InDoubt() bool { return n.identity.inDoubt }

// identity defends this member's ID and name against other nodes that have them too.
type identity struct {
	tools
	joins *joins // they wait or fail while there is a rival

	rival     rival
	inDoubt   bool           // the node that last ran from this data directory may be alive
	settled   bool           // this member has been in a pool
	born      time.Duration  // when it started, or began anew
	company   time.Duration  // since when there are other live members; Never: there are none
	before    *Update        // the last holder of this member's name, which gave way; nil if there is none
	first     netip.AddrPort // where a copy of this member runs that was here first; zero: nowhere
	contestAt time.Duration  // when another node of this name may be challenged again
}

// claimant is the part of the protocol through which identity makes claims.
type claimant interface {
	learn(u *Update, spread bool)
	refute(u *Update)
	raise(above uint64)
}

// rival is a node that claims this member's name or ID, and whose ack this member waits for.
type rival struct {
	claim    *Update // nil: there is no rival
	seq      uint64
	rejected bool // its join was, so nobody needs to learn that it is gone
	again    bool // it was pinged twice, because connections may break
	inPool   bool // it is a member of a pool that this member tries to join
}

// sameScope reports whether the nodes with these names must have different IDs.
func (c *Config) sameScope(a, b string) bool { return c.IDScope == nil || c.IDScope(a) == c.IDScope(b) }

// sameID reports whether two claims are about one node, or about copies of it.
func (c *Config) sameID(a, b *Update) bool { return a.ID == b.ID && c.sameScope(a.Name, b.Name) }

// areTwins reports whether two live claims are from different nodes with one ID or one name. One address has only one
// node: it was renamed, or lost its data.
func (c *Config) areTwins(a, b *Update) bool {
	return a.ID != "" && b.ID != "" && c.sameID(a, b) != (a.Name == b.Name) && a.Addr != b.Addr && isLive(a) && isLive(b)
}

// showsOtherNode reports whether the claims of a response give the name that was asked about to another ID.
func showsOtherNode(claims []*Update, asked *Update) bool {
	u := claimIn(claims, asked.Name)
	return u != nil && asked.ID != "" && u.ID != asked.ID
}

// takenBy returns the error that says what another node shares with this member.
func (d *identity) takenBy(u *Update) error {
	e := &SameIDError{Name: u.Name, ID: u.ID, Addr: u.Addr}
	if u.ID == d.cfg.ID {
		return e
	}
	return (*SameNameError)(e)
}

// start compares this member with its name and address when it last ran. If it was elsewhere, the node there may still
// be alive, and this one may be a copy.
func (d *identity) start(f Former, c claimant) {
	own := d.members.self.claim
	if f.Name == "" || f.Name == own.Name && f.Addr == own.Addr || !d.cfg.sameScope(f.Name, own.Name) {
		return
	}
	was := &Update{State: StateAlive, Name: f.Name, ID: own.ID, Addr: f.Addr, Incarnation: d.cfg.Incarnation,
		Tags: own.Tags, From: f.Name}
	if f.Addr == own.Addr {
		c.learn(retired(*was), true)
		return
	}
	d.inDoubt = true
	d.challenge(was)
}

// retired returns the claim that a former name of this node has left.
func retired(u Update) *Update {
	u.State, u.From, u.Age, u.Prune = StateLeft, u.Name, 0, false
	return &u
}

// onClaim looks at a claim after it was merged, in case it is about a live member with this one's ID.
func (d *identity) onClaim(u *Update, c claimant) {
	if !d.cfg.sameID(u, d.members.self.claim) || u.ID == "" || u.Name == d.cfg.Name || !isLive(u) || d.members.leaving() {
		return
	}
	switch m := d.members.present(u.Name); {
	case m == nil || m.claim.ID != d.cfg.ID:
	case m.claim.Addr == d.members.self.claim.Addr:
		c.learn(retired(*m.claim), true)
	default:
		d.challenge(m.claim)
	}
}

// rejects reports whether a node cannot join because a live member has its ID or its name. Two servers with one ID
// would be one server to Raft, with two logs and two votes.
func (d *identity) rejects(joiner *Update) bool {
	twin := d.members.self.claim
	for i := 0; !d.cfg.areTwins(joiner, twin); i++ {
		if i == d.members.others() {
			return false
		}
		twin = d.members.at(i, live).claim
	}
	switch {
	case !d.mayReport(joiner.Name):
	case twin.ID == joiner.ID:
		d.notice(Error, joiner.Name, "Member '%s' at %v has conflicting node ID '%s' with member '%s' at %v; "+
			"it is rejected while that one is alive", joiner.Name, joiner.Addr, joiner.ID, twin.Name, twin.Addr)
	default:
		d.notice(Warn, joiner.Name, "%s; node %s at %v has the same name, and is rejected while that one responds",
			reserved(twin.Name, twin.ID, twin.Addr), joiner.ID, joiner.Addr)
	}
	if twin == d.members.self.claim && !d.isSettled() && d.isPlausible(joiner) {
		d.challenge(joiner) // neither of them was here first
		d.rival.rejected = true
	}
	return true
}

// isTaken reports whether the reply to a join lists a live member with this one's ID or name. The join then waits until
// that rival has responded or not. It fails at once if this member already has another rival.
func (d *identity) isTaken(reply *Message) bool {
	own := d.members.self.claim
	i := slices.IndexFunc(reply.Members, func(u *Update) bool { return d.cfg.areTwins(u, own) })
	if i < 0 {
		return false
	}
	twin := reply.Members[i]
	if d.isPlausible(twin) {
		d.challenge(twin)
	}
	if d.rival.claim == nil || d.rival.claim.Name != twin.Name {
		d.joins.onReply(reply.Seq, d.takenBy(twin))
	} else {
		d.rival.inPool = slices.ContainsFunc(reply.Members, func(u *Update) bool { return isLive(u) && !d.cfg.sameID(u, own) })
	}
	return true
}

// meetsCopy reports whether the reply to this member's first join comes from another node with its name and ID. That
// claim would otherwise pass for this member's own from before a restart. The join waits for the challenge.
func (d *identity) meetsCopy(reply *Message) bool {
	own, u := d.members.self.claim, claimIn(reply.Members, reply.From)
	if d.settled || u == nil || u.Name != own.Name || u.ID == "" || u.ID != own.ID || u.Addr == own.Addr ||
		!d.isPlausible(u) {
		return false
	}
	d.challenge(u)
	return true
}

// onMerged notes a push/pull, or the reply to one. Without a rival, this member is now in a pool.
func (d *identity) onMerged(reply bool) {
	d.settled = d.settled || d.rival.claim == nil && (reply || !d.inDoubt)
}

// challenge pings a live node with this member's name or ID. That may be this node before a restart, which the pool
// lists as alive until its suspicion has timed out.
func (d *identity) challenge(u *Update) {
	if !d.members.leaving() && d.rival.claim == nil {
		d.rival = rival{claim: u, seq: nonce(d.rng)}
		d.pingRival()
	}
}

// pingRival uses a stream, because that ack piggybacks nothing: this member must not learn of a node that it rejects.
// It dials the claimed address, even while it handles a request over a connection from there.
//
// A member shows its own claim to a sender of its name. So From is the rival's.
func (d *identity) pingRival() {
	d.timers.Set(timerRival, d.now+max(d.cfg.ProbeInterval/2, d.cfg.ProbeTimeout))
	r := d.rival.claim
	ping := Message{Type: MsgPing, Seq: d.rival.seq, Join: true, Target: r.Name, TargetID: r.ID, From: r.Name,
		Addr: d.members.self.claim.Addr}
	d.net.sendOver(conn{addr: r.Addr}, ping, nil)
}

// intercepts reports whether a ping must get no ack, whatever name it is for.
func (d *identity) intercepts(p *Packet, stream bool, c claimant) bool {
	m, own := &p.Message, d.members.self.claim
	otherID := m.TargetID != "" && m.TargetID != own.ID
	switch {
	case m.Join && m.Addr == own.Addr: // The rival's address leads to this member, so no rival is there.
		if m.Seq == d.rival.seq {
			d.rivalGone(true, c)
		}
		return true
	case m.Join: // An ID in another scope has no rival here.
		return otherID || !d.cfg.sameScope(m.From, own.Name)
	case otherID && m.Target == own.Name: // Silence would prove a forged claim that this name has left with another ID.
		d.net.respond(p, stream, Message{Type: MsgNack, Seq: m.Seq, From: own.Name}, own)
		if d.rival.again && d.rival.claim.ID == m.TargetID { // see traceNamesake
			d.rivalGone(true, c)
		}
	}
	return otherID
}

// onPing completes the ack to a challenge with what the challenger needs to decide which of the two was first.
func (d *identity) onPing(ping, ack *Message) {
	ack.Join = ping.Join && !d.isSettled()
	if ping.Join && ping.From == d.cfg.Name {
		own := *d.members.self.claim
		own.Age = d.standing()
		ack.Members = []*Update{&own}
	}
}

// onAck reports whether an ack is the rival's. Of two nodes with one ID, the one that is not in the pool yet stops. If
// neither is, the one with the greater address does.
func (d *identity) onAck(m *Message, c claimant) bool {
	r, outside := d.rival.claim, d.rival.inPool && !d.settled // however long it has run alone
	if r == nil || m.Seq != d.rival.seq || showsOtherNode(m.Members, r) {
		return false
	}
	d.rival = rival{}
	d.timers.Clear(timerRival)
	newcomer := r.ID == d.cfg.ID && (!d.isSettled() || outside)
	if newcomer {
		d.joins.failAll(d.takenBy(r))
	}
	switch {
	case r.ID != d.cfg.ID:
		d.onNamesake(r, m, c)
	case newcomer && (!m.Join || r.Addr.Compare(d.members.self.claim.Addr) < 0):
		d.stop(r)
	case r.Name == d.cfg.Name && d.isSettled():
		d.onCopy(r, m, c)
	default:
		d.reportCopy(r)
		d.settle()
	}
	return true
}

func (d *identity) reportCopy(r *Update) {
	if d.mayReport(r.Name) {
		d.notice(Error, r.Name, "a copy of this member, with node ID '%s', runs at %v as '%s': stop it, and move its data "+
			"directory aside", r.ID, r.Addr, r.Name)
	}
}

// stop makes the driver stop this member for good, because another node has its identity.
func (d *identity) stop(other *Update) { d.out.Stop, d.inDoubt = d.takenBy(other), true }

// onTimeout pings a silent rival once more, and then treats it as gone.
func (d *identity) onTimeout(c claimant) {
	if d.rival.again || d.members.leaving() {
		d.rivalGone(false, c)
		return
	}
	d.rival.again = true
	d.pingRival()
	d.traceNamesake()
}

// onRefused treats the rival as gone if no process listens at its address.
func (d *identity) onRefused(addr netip.AddrPort, c claimant) {
	if d.rival.claim != nil && d.rival.claim.Addr == addr {
		d.rivalGone(true, c)
	}
}

// rivalGone ends a challenge that has no ack. If it is not certain, the rival may only be cut off.
func (d *identity) rivalGone(certain bool, c claimant) {
	r, known := d.rival.claim, !d.rival.rejected
	if r == nil || d.members.leaving() {
		return
	}
	d.rival = rival{}
	d.timers.Clear(timerRival)
	switch {
	case r.ID == d.cfg.ID && r.Name != d.cfg.Name:
		if certain && known {
			c.learn(retired(*r), true)
		}
	case r.ID == d.cfg.ID:
		d.first = netip.AddrPort{}
		if overrides(r, d.members.self.claim) {
			c.refute(r)
		}
	case certain || len(d.joins.pending) > 0:
		d.claimName(r, c)
		d.notice(Info, d.cfg.Name, "%v no longer responds: the conflict over the name %s is resolved", r.Addr, d.cfg.Name)
	}
	d.settle()
}

// settle notes that no rival keeps this member out, and resumes the joins that waited for that.
func (d *identity) settle() {
	d.out.Proofs = d.out.Proofs || d.inDoubt
	d.inDoubt, d.settled = false, d.settled || d.members.others() > 0 // its own former name is no company
	d.joins.resume()
}

// settleTime is how long a member that no other has joined must run to be treated as the first.
const settleTime = 10 * time.Second

// isSettled reports whether this member has been in the pool long enough to be the first of two nodes with its ID.
func (d *identity) isSettled() bool { return !d.inDoubt && (d.settled || d.now-d.born >= settleTime) }
