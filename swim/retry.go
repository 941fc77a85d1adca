package swim

import (
	"net/netip"
	"slices"
	"time"
)

// Rejoin contacts, a few at a time, the members of Config.Peers that are not in the member list yet. It joins the first
// peer that responds, and continues with the peers that the joined member does not know. Output.Joined has the result
// of the join. If no peer responds, Rejoin joins whichever node has the address of a peer that is not Lost, because the
// pool may have been rebuilt. A call during such a search has no effect.
func (n *Node) Rejoin(now time.Duration) {
	n.advance(now)
	if r := &n.retries; len(r.missing) > 0 && r.batch == 0 {
		r.missing.startOver()
		r.mustJoin, r.anybody, r.batch = true, false, fewKnocks
		r.searches++
		r.search()
		r.armRound()
	}
	n.check()
}

// ForgetPeers ends the search for the members of Config.Peers. It is for a member that moves to another pool.
func (n *Node) ForgetPeers() { n.retries.missing = nil }

// AddSeeds adds seeds: addresses that this member retries periodically, for as long as it runs, whenever no known
// member has them. The parts of a pool that were started during a partition have never met, and only seeds bring them
// together.
func (n *Node) AddSeeds(now time.Duration, addrs []netip.AddrPort) {
	n.advance(now)
	r := &n.retries
	for _, addr := range addrs {
		known := slices.ContainsFunc(r.seeds, func(t turn) bool { return t.Addr == addr })
		if !known && validAddr(addr) && addr != n.cfg.Addr && len(r.seeds) < maxJoins {
			r.seeds = append(r.seeds, turn{Peer: Peer{Addr: addr}})
		}
	}
	r.armRound()
	n.check()
}

// Sought returns the addresses of the seeds, and of the members of Config.Peers that this member still tries to reach.
func (n *Node) Sought() (addrs []netip.AddrPort) {
	for _, t := range slices.Concat(n.retries.seeds, n.retries.missing) {
		addrs = append(addrs, t.Addr)
	}
	return addrs
}

const (
	// fewKnocks is how many addresses a member tries at once. While nobody responds, that grows up to mostKnocks.
	fewKnocks  = 3
	mostKnocks = 32
)

// retries tries the addresses outside the member list again: seeds, saved members and exiles. Each gets a knock. A
// push/pull follows only if the responder is no live member, and with one at a time, because its list probably has the
// other responders too.
type retries struct {
	tools
	joins    *joins
	sync     *antiEntropy
	identity *identity

	seeds    rota
	missing  rota          // the members of Config.Peers that are not in the member list
	started  time.Duration // since when they are missing
	batch    int           // how many of them search asks next; 0: it has asked all
	searches int           // that Rejoin has begun
	mustJoin bool          // no join has followed Rejoin yet, and only a join checks this member's name and ID
	anybody  bool          // search has asked all by name in vain, and now asks by address

	responders []responder   // they wait for a push/pull
	busyUntil  time.Duration // how long that with the first one may take; 0: it has not begun
}

// responder is a node that has responded to a knock.
type responder struct {
	addr  netip.AddrPort // that was dialled, which may be a load balancer's
	name  string
	claim *Update // nil: it has sent none
	join  bool
}

// rota is a list of peers that are asked in turn.
type rota []turn

type turn struct {
	Peer
	asked  bool
	joined bool // Join was called with this seed
}

func (l rota) startOver() {
	for i := range l {
		l[i].asked = false
	}
}

// take returns up to k peers that have not had their turn, except those at the addresses in skip.
func (l rota) take(k int, skip map[netip.AddrPort]bool) (peers []Peer) {
	for i := 0; i < len(l) && len(peers) < k; i++ {
		if t := &l[i]; !t.asked && !skip[t.Addr] {
			t.asked, peers = true, append(peers, t.Peer)
		}
	}
	return peers
}

// cycle is take, and starts over when all have had their turn.
func (l rota) cycle(k int, skip map[netip.AddrPort]bool) []Peer {
	if peers := l.take(k, skip); len(peers) > 0 {
		return peers
	}
	l.startOver()
	return l.take(k, skip)
}

func newRetries(t tools, j *joins, sync *antiEntropy, d *identity) retries {
	r := retries{tools: t, joins: j, sync: sync, identity: d, started: t.now}
	for _, p := range t.cfg.Peers {
		if validAddr(p.Addr) {
			r.missing = append(r.missing, turn{Peer: p})
		}
	}
	return r
}

// isRetry notes a call of Join, and reports whether the address is a seed that has had such a call before.
func (r *retries) isRetry(addr netip.AddrPort) (retry bool) {
	if i := slices.IndexFunc(r.seeds, func(t turn) bool { return t.Addr == addr }); i >= 0 {
		retry, r.seeds[i].joined = r.seeds[i].joined, true
	}
	return retry
}

// ask knocks at the addresses of peers.
func (r *retries) ask(peers []Peer, join bool) {
	for _, p := range peers {
		if p.Addr != r.cfg.Addr && !r.identity.inDoubt && !r.members.leaving() {
			r.joins.knock(p, join)
		}
	}
}

// search takes the next step, and repeats itself while there is one: a push/pull with a responder, or else the next
// knocks of Rejoin. It does not wait for silent addresses to time out.
func (r *retries) search() {
	if r.members.leaving() {
		return
	}
	if !r.followUp() && r.batch > 0 && !r.identity.inDoubt {
		r.dropFound()
		peers := r.missing.take(r.batch, nil)
		r.batch = min(2*len(peers), mostKnocks)
		alone := r.mustJoin && r.members.others() == 0
		for i, p := range peers {
			if r.anybody && alone && !p.Lost {
				peers[i] = Peer{Addr: p.Addr}
			}
		}
		r.ask(peers, r.mustJoin)
		if r.batch == 0 && alone && !r.anybody {
			r.missing.startOver()
			r.anybody, r.batch = true, fewKnocks
			r.timers.Set(timerSearch, r.now+r.cfg.ProbeInterval) // The last ones get time to respond.
			return
		}
	}
	if r.batch > 0 || len(r.responders) > 0 {
		r.timers.Set(timerSearch, r.now+r.cfg.GossipInterval)
	}
}

func (r *retries) onResponse(from responder) {
	waits := slices.ContainsFunc(r.responders, func(o responder) bool { return o.addr == from.addr })
	if !waits && r.needsPushPull(from) && len(r.responders) < maxPeers {
		r.responders = append(r.responders, from)
		r.batch = min(r.batch, fewKnocks)
		r.search()
	}
}

// needsPushPull reports whether a responder may know what anti-entropy with the live members would not bring.
func (r *retries) needsPushPull(with responder) bool {
	m := r.members.present(with.name)
	if with.name == r.cfg.Name {
		m = &r.members.self
	}
	return with.join && r.mustJoin || m == nil || with.claim != nil && peerOf(with.claim) != peerOf(m.claim)
}

// followUp begins the next push/pull if the last one is over, and reports whether one is under way.
func (r *retries) followUp() bool {
	for ; len(r.responders) > 0; r.responders, r.busyUntil = r.responders[1:], 0 {
		switch with := r.responders[0]; {
		case !r.needsPushPull(with) || r.identity.inDoubt:
		case r.busyUntil == 0:
			r.busyUntil = r.now + r.cfg.ProbeInterval
			r.pushPull(with)
			return true
		case r.now < r.busyUntil:
			return true
		}
	}
	return false
}

func (r *retries) pushPull(with responder) {
	switch {
	case with.join && r.mustJoin:
		r.notice(Info, with.name, "Attempting re-join to previously known node: %s: %v", with.name, with.addr)
		r.joins.start(with.addr, false, false)
	case r.joins.askFirst:
		r.joins.request(with.addr, 0, false)
	default:
		r.sync.exchange(with.addr, "", "")
	}
}

// onJoined notes the reply to a join. Its sender may be cut off from members that this one can reach. So after Rejoin,
// a few of those that it lists as failed still get their knock.
func (r *retries) onJoined(name string) {
	if r.mustJoin {
		r.mustJoin = false
		r.notice(Info, name, "Re-joined the pool through %s", name)
		failed := slices.DeleteFunc(slices.Clone(r.missing), func(t turn) bool {
			m := r.members.get(t.Name)
			return m == nil || m.claim.State != StateDead
		})
		r.ask(failed.take(fewKnocks, nil), false)
	}
}

func (r *retries) armRound() {
	if len(r.seeds)+len(r.missing) > 0 && !r.members.leaving() {
		r.arm(timerRetry, r.cfg.ReconnectInterval/4, r.cfg.ReconnectInterval*3/4)
	}
}

// round asks a seed and some missing members. The whole pool may miss the same ones, so a member asks for them less
// often the larger its pool is, unless it is cut off. After Config.ReconnectTimeout they become exiles.
func (r *retries) round(x *exiles) {
	alone, cutOff := r.members.others() == 0, r.cfg.CutOff != nil && r.cfg.CutOff()
	r.ask(r.seeds.cycle(1, r.members.addresses(!cutOff)), false)
	r.dropFound()
	r.mustJoin = r.mustJoin && alone
	switch k, size := len(r.missing), r.members.size(); {
	case k == 0:
	case alone || cutOff:
		r.ask(r.missing.cycle(mostKnocks, nil), r.mustJoin)
	case r.now-r.started >= r.cfg.ReconnectTimeout:
		for _, t := range r.missing[:min(k, maxExiles)] {
			if t.Name != "" { // by now a stranger may have a bare address
				x.keep(t.Peer, r.rng)
			}
		}
		r.missing = nil
	case r.rng.Chance(uint64(min(k, size)), uint64(size)):
		r.ask(r.missing.cycle(fewKnocks, nil), false)
	}
	r.armRound()
}

// dropFound ends the search for those that are in the member list. If they are listed as failed, reconnect takes over.
func (r *retries) dropFound() {
	var taken map[netip.AddrPort]bool
	r.missing = slices.DeleteFunc(r.missing, func(t turn) bool {
		if t.Name != "" {
			return t.Name == r.cfg.Name || r.members.get(t.Name) != nil
		}
		if taken == nil {
			taken = r.members.addresses(true)
		}
		return taken[t.Addr]
	})
}

// addresses returns those of the live members, and with all also of those that are gone.
func (r *roster) addresses(all bool) map[netip.AddrPort]bool {
	addrs := map[netip.AddrPort]bool{r.self.claim.Addr: true}
	for i := range r.len() {
		if m := r.at(i, live); isLive(m.claim) || all && !m.isHidden() {
			addrs[m.claim.Addr] = true
		}
	}
	return addrs
}
