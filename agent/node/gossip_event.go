package node

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/userevent"
	"concord/swim"
)

// eventPrefix begins the names of the datacenter's user events in the LAN pool, as in Consul. Other events of the pool
// are not for its users.
const eventPrefix = "consul:event:"

// FireEvent sends a user event to all agents of the datacenter, including this one. The caller chooses its ID. The
// error is one of userevent.Validate or swim.FireEvent. It wraps swim.ErrJoining if the agent is not in its cluster yet.
func (n *Node) FireEvent(e userevent.Event) error {
	n.begin()
	if err := e.Validate(); err != nil {
		return err
	}
	if err := n.outsideCluster(); err != nil {
		return err
	}
	e.Version = userevent.MaxVersion
	payload := wire.AppendEvent(nil, &e)
	if a := n.cfg.LAN.Authority; a != nil {
		if err := a.MaySign(); err != nil {
			return err
		}
		payload = a.Sign(eventPrefix+e.Name, payload)
	}
	return n.lan.FireEvent(n.now, eventPrefix+e.Name, payload, false)
}

// outsideCluster is an error if an event would not get from this agent to its datacenter. Failed servers count, because
// events need no server to run.
func (n *Node) outsideCluster() error {
	members := n.Members()
	if s := n.server; s != nil {
		sole := s.otherVoters() == 0 && (n.cfg.Alone() || s.config.HasVoter(n.cfg.Raft.ID))
		if !sole && len(members) == 1 {
			return swim.ErrJoining
		}
	} else if !slices.ContainsFunc(members, func(m swim.Member) bool {
		_, isServer := n.cfg.serverOf(m)
		return isServer
	}) {
		return fmt.Errorf("No known Consul servers: %w", swim.ErrJoining)
	}
	return nil
}

// onUserEvents takes user events from gossip, and saves the event clock.
func (n *Node) onUserEvents(us []swim.UserEvent) {
	for i := range us {
		n.onUserEvent(&us[i])
	}
	if len(us) > 0 {
		n.env.Save(SavedEventClock, strconv.AppendUint(nil, n.lan.EventClock(), 10))
	}
}

// onUserEvent hands an event to the Env if it is for this node.
func (n *Node) onUserEvent(u *swim.UserEvent) {
	if !strings.HasPrefix(u.Name, eventPrefix) {
		return
	}
	e, err := n.eventIn(u)
	if err != nil {
		n.log(Warn, "agent", "dropped a user event that is not valid", "name", u.Name, "from", u.From, "error", err)
		return
	}
	n.tellForeign(ForeignTask{Event: new(e)})
	e.LTime = u.LTime
	var services []catalog.NodeService
	for _, s := range n.local.Services() {
		services = append(services, s.Service)
	}
	if e.Concerns(n.cfg.Name, services) && n.seen.Add(e.ID) {
		n.env.Event(e)
	}
}

// eventIn reads an event. In a closed cluster a server must have signed it, since only servers ask for event:write.
func (n *Node) eventIn(u *swim.UserEvent) (userevent.Event, error) {
	payload := u.Payload
	if a := n.cfg.LAN.Authority; a != nil {
		var err error
		if payload, err = a.Open(u.Name, payload); err != nil {
			return userevent.Event{}, err
		}
	}
	e, err := wire.DecodeEvent(payload)
	if err == nil {
		err = e.Validate()
	}
	return e, err
}

// fireFor fires an event for an agent of another datacenter.
func (s *server) fireFor(c *call, p *wire.FireEvent) {
	resp := &wire.Response{Reply: &wire.Reply{}}
	if e := p.Event; e == nil {
		resp = refused("no event to fire")
	} else if err := s.n.FireEvent(*e); err != nil {
		resp = refused(err.Error())
	}
	s.n.calls.Respond(c, resp)
}
