package pool

import (
	"cmp"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"

	"concord/agent/node/forward"
	"concord/internal/sys/sleep"
	"concord/swim"
)

// A server that is cut off from the others cannot tell whether they still have a quorum, and Consul's agents never
// compare servers. So it probes the others through each agent. A response proves that this agent reaches a fresh server.

// First bytes of messages. Serf defines the one that asks a member to pass a message on. The others are Concord's, and
// are followed by the names of the sending server and of the agent, with nameEnd between them.
const (
	serfRelay              = 9
	freshProbe, freshReply = 200, 201
	nameEnd                = "\x00"
)

const (
	// roundPause is the time between two rounds of probes, and agentPause that between two agents in a round.
	roundPause, agentPause = time.Second, time.Millisecond
	// sampledAgents is how many agents a round has while no server responds, so that an outage causes little traffic.
	sampledAgents = 16
	// redirectRounds is for how many rounds a response counts, because datagrams get lost.
	redirectRounds = 3
)

// seekFresher probes the other servers for as long as this one is cut off.
func (p *Pool) seekFresher() {
	for sleep.For(p.ctx, roundPause) {
		m, v := p.member.Load(), p.view.Load()
		cutOff := m != nil && p.server.StateAge() >= forward.MaxAge && !p.server.HearsLeader(p.ctx)
		if p.cutOff.Store(cutOff); !cutOff {
			p.redirects.Clear()
			continue
		}
		agents := slices.DeleteFunc(slices.Clone(v.agents), isGone)
		if !p.foundFresher.Swap(false) {
			agents = some(agents, sampledAgents)
		}
		for _, agent := range agents {
			for _, server := range v.servers {
				if server.Name != p.cfg.Name {
					m.sendThrough(agent, server, freshProbe)
				}
			}
			if !sleep.For(p.ctx, agentPause) {
				return
			}
		}
	}
}

func (m *member) sendThrough(agent, server swim.Member, kind byte) {
	header := pack(struct {
		DestAddr net.UDPAddr
		DestName string
	}{*net.UDPAddrFromAddrPort(server.Addr), server.Name}, &codec.MsgpackHandle{})
	message := slices.Concat([]byte{serfRelay}, header, []byte{kind}, []byte(m.pool.cfg.Name+nameEnd+agent.Name))
	to := memberlist.Address{Addr: agent.Addr.String(), Name: agent.Name}
	m.Memberlist().SendToAddress(to, message) // a failure is like a lost datagram
}

// probeReceiver takes Concord's messages, and leaves all others to Serf.
type probeReceiver struct {
	memberlist.Delegate
	m *member
}

func (r probeReceiver) NotifyMsg(message []byte) {
	if len(message) == 0 || message[0] != freshProbe && message[0] != freshReply {
		r.Delegate.NotifyMsg(message)
		return
	}
	p, v := r.m.pool, r.m.pool.view.Load()
	serverName, agentName, _ := strings.Cut(string(message[1:]), nameEnd)
	server, isServer := named(v.servers, serverName)
	switch agent, isAgent := named(v.agents, agentName); {
	case !isServer || !isAgent:
	case message[0] == freshProbe && p.server.StateAge() <= forward.CurrentAge:
		r.m.sendThrough(agent, server, freshReply)
	case message[0] == freshReply && p.cutOff.Load():
		p.foundFresher.Store(true)
		p.redirects.Add(agent.Addr.Addr(), redirectRounds*(roundPause+agentPause*time.Duration(len(v.agents))))
		p.log.Warn("agent.consul_agents: this server is cut off from the leader: redirecting the Consul agents that " +
			"reach a fresher one")
	}
}

// named finds a member in a list that is sorted by name.
func named(all []swim.Member, name string) (swim.Member, bool) {
	i, found := slices.BinarySearchFunc(all, name, func(m swim.Member, name string) int { return cmp.Compare(m.Name, name) })
	if !found {
		return swim.Member{}, false
	}
	return all[i], true
}
