package sidecar

import (
	"cmp"
	"context"
	"time"

	"github.com/hashicorp/go-hclog"

	"concord/agent/mesh/state"
)

// again is the pause before the proxy tries to do what it could not. Another process may still have an address.
const again = time.Second

// Run does what the newest state says until the context ends. Then it stops, and connections may end within a time.
func (p *Proxy) Run(ctx context.Context, states <-chan *state.Proxy, drain time.Duration) {
	var now *state.Proxy
	retry := time.NewTimer(again)
	defer retry.Stop()
	for {
		select {
		case <-ctx.Done():
			p.Stop(drain)
			return
		case now = <-states:
		case <-retry.C:
		}
		retry.Stop()
		if now == nil {
			continue
		}
		err := p.Set(now)
		if err != nil {
			p.log.Warn("failed to apply part of the proxy's configuration, will retry", "error", err)
			retry.Reset(again)
		} else if !p.serves {
			p.serves = true
			at, _ := publicAddress(now)
			r := &now.Registration
			p.log.Tell(hclog.Info, "serves", "the proxy is ready", "service",
				cmp.Or(r.Config.DestinationServiceName, r.Service), "address", at.at, "upstreams", len(now.AllUpstreams()))
		}
	}
}
