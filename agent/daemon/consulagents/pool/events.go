package pool

import (
	"crypto/sha256"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"concord/catalog/userevent"
	"concord/swim"
)

// Consul's agents ask a server to fire an event. So each event begins in Concord's gossip, where all servers hear it,
// and one of them has to relay it. The agents would take a second copy for another event.

const (
	newLeaderEvent = "consul:new-leader"
	userEvent      = "consul:event:"
	// relayTurn is how long a server waits for the one before it.
	relayTurn = 3 * time.Second
	// maxSeen is how many events a server remembers at least.
	maxSeen = 4096
)

// relay fires an event in the pool, if no other server does. They take turns by their names, and need no leader.
func (p *Pool) relay(e *userevent.Event) {
	payload := pack(struct {
		ID            string
		Name          string `codec:"n"`
		Payload       []byte `codec:"p,omitempty"`
		NodeFilter    string `codec:"nf,omitempty"`
		ServiceFilter string `codec:"sf,omitempty"`
		TagFilter     string `codec:"tf,omitempty"`
		Version       int    `codec:"v"`
	}{e.ID, e.Name, e.Payload, e.NodeFilter, e.ServiceFilter, e.TagFilter, e.Version},
		&codec.MsgpackHandle{WriteExt: true})
	fire := func() {
		if m := p.member.Load(); m != nil && p.HasAgents() && p.events.add(payload) {
			p.fire(m, userEvent+e.Name, payload)
		}
	}
	turn := slices.IndexFunc(p.view.Load().servers, func(m swim.Member) bool { return m.Name == p.cfg.Name })
	if turn <= 0 {
		fire() // in the order of the events
		return
	}
	time.AfterFunc(time.Duration(turn)*relayTurn, fire)
}

func (p *Pool) fire(m *member, name string, payload []byte) {
	if err := m.UserEvent(name, payload, false); err != nil {
		p.log.Warn("agent.consul_agents: failed to forward an event to the Consul agents", "name", name, "error", err)
	}
}

// seenEvents are the last events of the pool. Their payloads have their IDs.
type seenEvents struct {
	mu         sync.Mutex
	new, older map[[sha256.Size]byte]bool
}

// add tells whether an event is new.
func (s *seenEvents) add(payload []byte) bool {
	sum := sha256.Sum256(payload)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.new[sum] || s.older[sum] {
		return false
	}
	if s.new == nil || len(s.new) >= maxSeen {
		s.new, s.older = map[[sha256.Size]byte]bool{}, s.new
	}
	s.new[sum] = true
	return true
}
