package daemon

import (
	"time"

	"concord/agent/api/dns/stale"
	"concord/agent/node"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/sys/sleep"
)

const (
	// foundedStaleIfError is the default of dns_config.stale_if_error, except in upgraded and migrated clusters.
	foundedStaleIfError = time.Hour
	// savedFounded has the ID of the agent's cluster, if that default applies to it.
	savedFounded = "founded"
	// The pause between two questions about that doubles within these bounds.
	firstFoundingPause, lastFoundingPause = 250 * time.Millisecond, 10 * time.Minute
	unknownFoundingPause                  = 10 * time.Second // at most, while there is no answer
)

// foundedCluster reads savedFounded.
func (a *Agent) foundedCluster() string {
	if a.files == nil {
		return ""
	}
	id, err := a.files.Read(savedFounded)
	if err != nil {
		a.log.Warn("agent: ignored an unreadable file; the servers will restore its content", "error", err)
	}
	return string(id)
}

// followFounding gives the store the default of the agent's cluster, and saves it. It keeps asking, since the agent
// may move to another cluster, and a restore may bring the state of one.
func (a *Agent) followFounding(store *stale.Store, saved string) {
	for pause := firstFoundingPause; ; {
		if founded, known := a.askFounded(); known {
			id, _, ok := a.clusterNow()
			if !ok {
				return
			}
			limit := foundedStaleIfError
			if !founded {
				id, limit = "", 0
			}
			store.SetDefault(limit)
			if id != saved && a.files != nil {
				if err := a.files.Write(savedFounded, []byte(id)); err != nil {
					a.log.Warn("agent: failed to save the default of dns_config.stale_if_error", "error", err)
				} else {
					saved = id
				}
			}
			pause = min(2*pause, lastFoundingPause)
		} else {
			pause = min(2*pause, unknownFoundingPause)
		}
		if !sleep.For(a.ctx, pause) {
			return
		}
	}
}

// askFounded tells whether the cluster began with a release that has stale answers, and whether that is known.
func (a *Agent) askFounded() (founded, known bool) {
	member := false
	err := a.runner.Call(a.ctx, func(n *node.Node) { member = n.Cluster() != "" && len(n.Servers()) > 0 })
	if err != nil || !member {
		return false, false
	}
	resp := asker{a, func(t *Tokens) string { return t.DNS }}.Do(a.ctx,
		&wire.Request{Read: &wire.Read{Query: &catalog.HistoryConfigQuery{}}, Exempt: true})
	if resp.Code != wire.OK {
		return false, resp.Why() == wire.ReasonNoHistory
	}
	return resp.Answer.Value.(*catalog.HistoryConfig).Founded, true
}
