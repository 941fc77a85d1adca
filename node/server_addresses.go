package node

import (
	"maps"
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
