package node

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"concord/raft"
	"concord/transport"
)

// maxAddrs bounds the servers with a known address, because strangers may invent some.
const maxAddrs = 256

// addressBook says where Raft's messages go. A server keeps its address while it responds there, whatever gossip says:
// gossip may have given up a running server and admitted its clone, and the two would then share one vote.
type addressBook struct {
	addrs     map[raft.ID]transport.Addr
	heard     map[raft.ID]time.Duration // when the last message came from that address
	recheckAt time.Duration             // when a server that kept its address may have fallen silent
}

func newAddressBook() addressBook {
	return addressBook{addrs: map[raft.ID]transport.Addr{}, heard: map[raft.ID]time.Duration{}, recheckAt: never}
}

// heardFrom records the sender of a Raft message.
func (b *addressBook) heardFrom(id raft.ID, from transport.Addr, now time.Duration) {
	if _, known := b.addrs[id]; !known && len(b.addrs) < maxAddrs {
		b.addrs[id] = from // until gossip tells
	}
	if b.addrs[id] == from {
		b.heard[id] = now
	}
}

// refusedBy records that no process listens at a server's address.
func (b *addressBook) refusedBy(id raft.ID, now time.Duration) {
	delete(b.heard, id)
	if b.recheckAt != never {
		b.recheckAt = now
	}
}

// updateAddresses takes the addresses from the configuration. Gossip's are newer, and replace them for live servers. A
// failed member may have been a clone.
func (s *server) updateAddresses() {
	next := map[raft.ID]transport.Addr{}
	for _, v := range s.config.Servers {
		next[v.ID] = transport.Addr(v.Address)
	}
	for _, v := range s.n.servers() {
		if id := raft.ID(v.ID); v.State.IsLive() || next[id] == "" {
			next[id] = v.Addr
		}
	}
	s.recheckAt = never
	for id, addr := range next {
		if at, ok := s.heard[id]; ok && addr != s.addrs[id] && s.n.now < at+s.maxSilence() {
			next[id], s.recheckAt = s.addrs[id], min(s.recheckAt, at+s.maxSilence())
		}
	}
	maps.DeleteFunc(s.heard, func(id raft.ID, _ time.Duration) bool { return next[id] != s.addrs[id] })
	s.addrs = next
}

// recheckAddresses follows gossip for the servers that have fallen silent, and reports those that still respond.
func (s *server) recheckAddresses() {
	if s.n.now < s.recheckAt {
		return
	}
	s.learnAddresses()
	s.led.Reconciler.Soon()
	for _, v := range s.n.servers() {
		if addr := s.addrs[raft.ID(v.ID)]; addr != v.Addr && v.State.IsLive() {
			s.n.roster.reportTwin(s.n.now, v.ID, v.Name, string(addr), v.Name, string(v.Addr))
		}
	}
}

// addressTrail says at which addresses this server's data directory has been. A vote belongs to the directory that was
// at the address in the configuration, so a server that has moved keeps it, and one that was superseded does not.
type addressTrail struct {
	// recorded are this server's addresses in the last two configurations that it had at its start. The last one may be
	// undone. Entries that come later prove nothing: a clone gets those of its original too.
	recorded [2]string
	// gaps tells that the directory has also been at addresses that its log lacks, but other logs may have.
	gaps bool
}

func newAddressTrail(cfg *Config, disk *Disk) (t addressTrail) {
	record := func(c *raft.Configuration) {
		v, _ := c.Server(cfg.Raft.ID)
		t.recorded = [2]string{t.recorded[1], v.Address}
	}
	record(&disk.Raft.Config)
	for i := range disk.Raft.Entries {
		if c := disk.Raft.Entries[i].Config; c != nil {
			record(c)
		}
	}
	lastRun := func(addr string) bool {
		a, err := netip.ParseAddrPort(addr)
		return err == nil && a.Addr() == cfg.LAN.Swim.Former.Addr.Addr()
	}
	mayVote := disk.Raft.Applied > 0 || len(disk.Raft.Entries) > 0 || disk.Promise != ""
	t.gaps = mayVote && !slices.ContainsFunc(t.recorded[:], lastRun)
	return t
}

// meantFor returns the address that the configuration has for the receiver of a request, unless the request goes there.
func (s *server) meantFor(m *raft.Message, to transport.Addr) string {
	switch m.Type {
	case raft.MsgPreVote, raft.MsgVote, raft.MsgAppend, raft.MsgSnapshot:
		if v, _ := s.raft.Server(m.To); v.Address != string(to) {
			return v.Address
		}
	}
	return ""
}

// checkMeant marks a request that is meant for a machine at an address where this data directory has never been. Raft
// then neither votes nor acknowledges as a voter.
func (s *server) checkMeant(m *raft.Message) {
	if m.ToAddress == "" || m.ToAddress == string(s.n.cfg.RPCAddr) {
		if s.leads() || m.Type == raft.MsgAppend && m.From == s.leader {
			s.forgetTrail()
		}
		return
	}
	m.Lost = !s.trail.gaps && !slices.Contains(s.trail.recorded[:], m.ToAddress)
	last := s.raft.LastIndex()
	upToDate := m.Voter && m.Term >= s.term || m.LastIndex > last // a sender that is behind may have an old address
	if m.Lost && last > 0 && upToDate && s.n.roster.reports.due(s.n.now, "superseded") {
		s.n.log(Error, "raft", "another machine has taken this server's place, with the same node ID: stop this one, "+
			"or stop that one while the other voters have a quorum without it", "address", m.ToAddress)
	}
}

// forgetTrail gives up the former addresses once the present one is committed. If the configuration names one of them
// again, it means another machine.
func (s *server) forgetTrail() {
	if s.trail == (addressTrail{}) {
		return
	}
	if v, _ := s.raft.Server(s.n.cfg.Raft.ID); v.Address == string(s.n.cfg.RPCAddr) && s.raft.Status().ConfigCommitted {
		s.trail = addressTrail{}
	}
}
