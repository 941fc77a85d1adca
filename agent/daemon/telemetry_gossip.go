package daemon

import (
	"concord/agent/internal/telemetry"
	"concord/agent/wire"
	"concord/gossip"
	"concord/transport"
	"concord/transport/tcp"
	"concord/transport/udp"
)

// poolReport has the metrics of a gossip pool that are read from its sockets and queues. The runner has the others.
type poolReport struct {
	packets, streams transport.Class

	udpSent, udpReceived, tcpSent, accepted, dialed *telemetry.Counter
	claims, events, queries                         *telemetry.Timer
}

var (
	lanReport = newPoolReport(telemetry.LAN, transport.Gossip, transport.GossipStream)
	wanReport = newPoolReport(telemetry.WAN, transport.WANGossip, transport.WANGossipStream)
)

func newPoolReport(pool telemetry.Label, packets, streams transport.Class) *poolReport {
	counter := func(name, help string) *telemetry.Counter {
		return telemetry.NewCounter("memberlist."+name, help, pool)
	}
	queue := func(name, what string) *telemetry.Timer {
		return telemetry.NewSamples("serf.queue."+name, what+" that wait to be gossiped, sampled at each report.", pool)
	}
	return &poolReport{packets: packets, streams: streams,
		udpSent:     counter("udp.sent", "Bytes of gossip sent over UDP."),
		udpReceived: counter("udp.received", "Bytes of gossip received over UDP."),
		tcpSent:     counter("tcp.sent", "Bytes of gossip sent over TCP."),
		accepted:    counter("tcp.accept", "TCP connections that this agent accepted at its gossip port."),
		dialed:      counter("tcp.connect", "Attempts to open a TCP connection to another member's gossip port."),
		claims:      queue("Intent", "Claims about members, such as joins and departures,"),
		events:      queue("Event", "User events"),
		queries:     queue("Query", "Gossip queries"),
	}
}

// traffic is what the sockets of a pool have carried.
type traffic struct {
	udp udp.Stats
	tcp tcp.Stats
}

// report samples the queues, and counts the traffic beyond what is counted already.
func (p *poolReport) report(s *sockets, queued gossip.Stats, counted *traffic) {
	p.claims.Observe(int64(queued.Queued))
	p.events.Observe(int64(queued.QueuedEvents))
	p.queries.Observe(int64(queued.QueuedQueries))
	now := *counted
	if t, ok := s.of(p.packets).(*udp.Transport); ok {
		now.udp = t.Stats()
	}
	if t, ok := s.of(p.streams).(*tcp.Transport); ok {
		now.tcp = t.Stats()
	}
	p.udpSent.Add(int(now.udp.SentBytes - counted.udp.SentBytes))
	p.udpReceived.Add(int(now.udp.ReceivedBytes - counted.udp.ReceivedBytes))
	p.tcpSent.Add(int(now.tcp.SentBytes - counted.tcp.SentBytes))
	p.accepted.Add(int(now.tcp.Accepted - counted.tcp.Accepted))
	p.dialed.Add(int(now.tcp.Dials - counted.tcp.Dials))
	*counted = now
}

// unconfirmedGauges counts the live members that do not respond to this server, and names the first few.
func unconfirmedGauges(set telemetry.Set, u wire.Unconfirmed) {
	set("members.unconfirmed", "Members that are alive in gossip, but have not responded to this server for 10 s. "+
		"Check their advertise_addr and firewalls. Only the leader asks client agents. The gauge "+
		"consul_members_unconfirmed_member has the node and address of the first ten.", float64(u.Count))
	for _, m := range u.Members {
		set("members.unconfirmed.member", "1 for each of the first ten unconfirmed members, with its gossip address. "+
			"Check its advertise_addr and firewall.", 1,
			telemetry.Label{Name: "node", Value: m.Node}, telemetry.Label{Name: "address", Value: m.Address})
	}
}
