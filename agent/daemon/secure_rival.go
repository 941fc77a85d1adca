package daemon

import (
	"math/rand/v2"
	"slices"
	"time"

	"concord/agent/daemon/admission"
	"concord/agent/node"
	"concord/agent/node/clusterid"
	"concord/agent/node/identity"
	"concord/internal/sys/sleep"
)

const (
	// A client agent looks for a second cluster at most every rivalPause. The pause grows with the pool, so that a whole
	// fleet looks about once in each rivalPausePerMember.
	rivalPause          = 10 * time.Second
	rivalPausePerMember = 2 * time.Second
	// maxFormerServers bounds the addresses of servers that a client agent remembers for that.
	maxFormerServers = 16
)

// rival is a second secure cluster with the origin of this agent's.
type rival struct {
	admission.Side
	witness string // the client agent that reaches both
	at      time.Time
}

// watchRivals lets a client agent look for a second cluster, at those addresses of retry_join and of its former servers
// that are not in its pool. In a sound cluster there are none, or nothing responds there.
func (a *Agent) watchRivals() {
	var former []string
	for pause := rivalPause; sleep.For(a.ctx, pause/2+rand.N(pause/2)) && !a.leaving.Load(); {
		var own []string
		live := map[string]bool{}
		err := a.runner.Call(a.ctx, func(n *node.Node) {
			own = n.GossipServers()
			for _, m := range n.Members() {
				if m.State.IsLive() {
					live[m.Addr.String()] = true
				}
			}
		})
		if err != nil || len(own) == 0 {
			continue
		}
		pause = max(rivalPause, time.Duration(len(live))*rivalPausePerMember)
		inPool := func(addr string) bool { return live[addr] }
		former = slices.Concat(own, slices.DeleteFunc(former, inPool))
		former = former[:min(len(former), maxFormerServers)]
		others := slices.DeleteFunc(append(a.addressesToAsk(a.ctx, false).named, former...), inPool)
		slices.Sort(others)
		if renewal, err := a.renewal(); err == nil {
			if side := renewal.FindRival(a.ctx, own, slices.Compact(others)); side != nil {
				a.noteRival(a.cfg.Node.Name, *side)
			}
		}
	}
}

// noteRival only informs the operator. A client agent's word decides nothing.
func (a *Agent) noteRival(witness string, side admission.Side) {
	if !a.rival.Swap(&rival{side, witness, time.Now()}).recent() {
		a.log.Error("secure: a client agent reaches two clusters that both have its token, and each may accept writes: "+
			"delete no data, and see 'Two clusters' in the outage guide",
			"agent", witness, "other_cluster", string(side.Cluster), "other_server", side.Server.String())
	}
}

func (r *rival) recent() bool { return r != nil && time.Since(r.at) < identity.OthersFor }

func (a *Agent) clusterID() clusterid.ID {
	var id clusterid.ID
	if a.runner.Call(a.ctx, func(n *node.Node) { id = n.Cluster() }) != nil {
		return ""
	}
	return id
}
