package daemon

import (
	"errors"
	"time"

	"concord/agent/node"
	"concord/agent/node/local"
	"concord/internal/sys/sleep"
	"concord/internal/text/checksum"
	"concord/transport/network"
)

// addressInterval is the time between two looks at the host's interfaces.
const addressInterval = time.Second

// addressWatch tells the local agent whether the host has the advertised address.
type addressWatch struct {
	agent   *Agent
	present bool
	warned  bool // that the interfaces cannot be read
}

// newAddressWatch also tells the local agent's configuration what was saved of the address before this start.
func (a *Agent) newAddressWatch(cfg *local.Config) (*addressWatch, error) {
	if a.files != nil {
		text, err := a.files.Read(node.SavedAddress)
		if err == nil {
			cfg.SavedAddress, err = local.ParseSavedAddress(text)
		}
		if errors.Is(err, checksum.ErrNewer) {
			return nil, err
		}
		if err != nil {
			a.log.Warn("agent: cannot read serf/address, so the agent forgets whether the host has lost the advertised address, "+
				"and deregisters any checks of a lost address", "error", err)
			// The agent may have left such checks in the catalog, and nothing else would remove them.
			cfg.SavedAddress = local.SavedAddress{Checks: true}
		}
	}
	// If the interfaces cannot be read, nothing has changed as far as the agent knows.
	return &addressWatch{agent: a, present: cfg.SavedAddress.Own == a.cfg.Advertise.String()}, nil
}

// before puts the first look in front of restore, so that no instance at a lost address is ever synced as healthy.
func (w *addressWatch) before(restore func(time.Duration, *local.State) error) func(time.Duration, *local.State) error {
	return func(now time.Duration, s *local.State) error {
		w.look()
		s.SeeAddress(now, w.present)
		return restore(now, s)
	}
}

func (w *addressWatch) run() {
	a := w.agent
	for sleep.For(a.ctx, addressInterval) {
		was := w.present
		if w.look(); w.present == was {
			continue
		}
		tell := func(now time.Duration, s *local.State) { s.SeeAddress(now, w.present) }
		if a.runner.Call(a.ctx, func(n *node.Node) { n.WithAgent(tell) }) != nil {
			return // the agent stops
		}
	}
}

func (w *addressWatch) look() {
	host, ok := w.agent.network().(network.Interfaces)
	if !ok {
		return
	}
	present, err := host.HasAddress(w.agent.cfg.Advertise)
	if err == nil {
		w.present = present
	} else if !w.warned {
		w.warned = true
		w.agent.log.Warn("agent: cannot tell whether the host still has the advertised address", "error", err)
	}
}
