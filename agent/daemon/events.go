package daemon

import (
	"context"
	"sync"

	"concord/agent/node"
	"concord/catalog"
	"concord/catalog/userevent"
)

// events are the last user events of this agent.
type events struct {
	mu   sync.Mutex
	ring userevent.Ring
	more chan struct{} // closed when the next one comes
}

func newEvents() *events { return &events{more: make(chan struct{})} }

func (e *events) add(ev userevent.Event) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.ring.Add(ev)
	close(e.more)
	e.more = make(chan struct{})
}

// onEvent takes an event from gossip. The node's loop calls it.
func (a *Agent) onEvent(e userevent.Event) {
	switch {
	case e.Name != userevent.RemoteExec:
	case a.exec == nil:
		a.log.Info("agent: ignoring remote exec event, disabled.", "event_name", e.Name, "event_id", e.ID)
		return
	default:
		a.exec.Start(e.Payload)
		return
	}
	a.log.Debug("agent: new event", "event_name", e.Name, "event_id", e.ID)
	a.events.add(e)
}

// Events are the last user events, oldest first. The channel is closed at the next one.
func (a *Agent) Events() ([]userevent.Event, <-chan struct{}) {
	a.events.mu.Lock()
	defer a.events.mu.Unlock()
	return a.events.ring.List(), a.events.more
}

// FireEvent sends an event to the agents of this datacenter.
func (a *Agent) FireEvent(ctx context.Context, e userevent.Event) error {
	if refused := a.limits.write(catalog.MethodEvent); refused != nil {
		return refused.AsError()
	}
	var refused error
	if err := a.runner.Call(ctx, func(n *node.Node) { refused = n.FireEvent(e) }); err != nil {
		return err
	}
	return refused
}
