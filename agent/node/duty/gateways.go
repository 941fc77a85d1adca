package duty

import (
	"concord/agent/wire"
	"concord/catalog"
)

// Gateways records in the config entries which routes and certificates are bound to which API gateway.
type Gateways struct{ base }

func (g *Gateways) Lead(l Leadership) { g.at = l.Now() }

func (g *Gateways) Tick(l Leadership) {
	g.at = never
	retry := func(l Leadership, resp *wire.Response) {
		if resp.Code != wire.OK {
			g.by(l.Now() + RetryDelay)
		}
	}
	l.Read(&catalog.BindingsQuery{Now: l.Wall()}, func(l Leadership, resp *wire.Response) {
		if resp.Code != wire.OK {
			retry(l, resp)
			return
		}
		bind := &catalog.BindGateways{}
		for _, e := range resp.Answer.Value.([]*catalog.ConfigEntry) {
			bind.Entries = append(bind.Entries, *e)
		}
		if len(bind.Entries) > 0 {
			l.Propose(bind, l.still(retry))
		}
	})
}
