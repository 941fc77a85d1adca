package duty

import (
	"slices"

	"concord/agent/node/clusterid"
	"concord/agent/wire"
	"concord/catalog"
)

// Federation is what a secondary datacenter needs to tell whether the primary one still has its data.
type Federation interface {
	// PrimaryInGossip is the cluster that gets the requests for the primary datacenter, and the values of
	// replaces_cluster at its servers.
	PrimaryInGossip() (id clusterid.ID, replaces []clusterid.ID)
	// IsEpochOf tells whether an epoch is one of a cluster.
	IsEpochOf(catalog.Epoch, clusterid.ID) bool
	// LogEnd is this server's term, and the catalog's index of its last entry. That index is known only once the server
	// has applied the entries of earlier terms, because a restore among them shifts it.
	LogEnd() (term, index uint64, known bool)
	// HasAskedOthers tells whether this server has learned what the others have saved, as far as they respond.
	HasAskedOthers() bool
	SavedPrimary() wire.Primary
	SavePrimary(wire.Primary)
}

// PrimaryWatch notices that the primary datacenter has become a new cluster without the data of the former one. See
// "A primary that has lost its data" in DESIGN.md.
type PrimaryWatch struct {
	base
	host Federation
	// changed tells the replicas that other records are to be kept.
	changed func()
	// first is the epoch of a first contact whose cluster gossip has not named yet.
	first catalog.Epoch
	// empty is the epoch that a restore in the primary has ended, and keptThen what was kept in it. An answer from it
	// may still arrive.
	empty    catalog.Epoch
	keptThen catalog.KeptThrough
}

const unknownPrimary = "the primary datacenter may be a new cluster, which this server has not identified yet"

// Lost is the former cluster of the primary datacenter whose records this one keeps; empty: there is none.
func (w *PrimaryWatch) Lost() clusterid.ID { return clusterid.Lost(w.host.SavedPrimary().Lost).First() }

func (w *PrimaryWatch) kept() catalog.KeptThrough {
	return catalog.KeptThrough(w.host.SavedPrimary().KeptThrough)
}

// Observe takes the answer to a read in the primary datacenter that was not stale, or nil if the token was denied. It
// returns what must stay although the answer lacks it. Without ok, nothing may follow from the answer.
func (w *PrimaryWatch) Observe(a *catalog.Answer) (kept catalog.KeptThrough, ok bool) {
	if _, leads := w.s.Leadership(); !leads {
		return 0, false
	}
	p := w.host.SavedPrimary()
	switch {
	case a != nil && !a.Epoch.Known(): // in such an early release, a recovery looks like a new cluster
		p.Cluster, p.Lost, w.first = "", "", catalog.Epoch{}
	case p.Cluster == "" && !w.host.HasAskedOthers(): // it may be the first contact of this server alone
		return 0, false
	case p.Cluster == "":
		if a != nil {
			w.first = a.Epoch
		}
	case !w.identify(&p, a):
		return 0, false
	}
	if a != nil && a.Epoch.Restore != 0 && p.Lost != "" {
		p.Lost, w.empty, w.keptThen = "", catalog.Epoch{Cluster: a.Epoch.Cluster}, catalog.KeptThrough(p.KeptThrough)
	}
	if w.settle(p); a != nil && a.Epoch == w.empty {
		return w.keptThen, true
	}
	return w.kept(), true
}

// admit is Observe for a response. It turns one that nothing may follow from into a failure.
func (w *PrimaryWatch) admit(resp *wire.Response) (*wire.Response, catalog.KeptThrough) {
	a := resp.Answer
	if resp.Code == wire.Denied {
		a = nil
	} else if resp.Code != wire.OK {
		return resp, w.kept()
	}
	if kept, ok := w.Observe(a); ok {
		return resp, kept
	}
	return &wire.Response{Code: wire.Busy, Err: unknownPrimary}, w.kept()
}

// identify notes which cluster has responded, and tells whether it could. A denial has no epoch, but a request names
// the cluster in gossip, and all others refuse it.
func (w *PrimaryWatch) identify(p *wire.Primary, a *catalog.Answer) bool {
	known := clusterid.ID(p.Cluster)
	id, _ := w.host.PrimaryInGossip()
	switch {
	case a != nil && w.host.IsEpochOf(a.Epoch, known):
		return true
	case !id.Named() || a != nil && !w.host.IsEpochOf(a.Epoch, id):
		return false
	case !id.SharesData(known):
		_, index, ok := w.host.LogEnd()
		if !ok {
			return false
		}
		p.KeptThrough = index
	}
	p.Cluster, p.Lost = string(id), string(clusterid.Lost(p.Lost).After(known, id))
	return true
}

// OnGossip is called when the WAN pool has changed.
func (w *PrimaryWatch) OnGossip() {
	if _, leads := w.s.Leadership(); leads {
		w.settle(w.host.SavedPrimary())
	}
}

// settle adds what gossip says, and saves the result if it is new.
func (w *PrimaryWatch) settle(p wire.Primary) {
	id, replaces := w.host.PrimaryInGossip()
	if p.Cluster == "" && id.Named() && w.host.IsEpochOf(w.first, id) {
		p.Datacenter, p.Cluster = w.cfg.Primary, string(id)
	}
	accepted := slices.Contains(replaces, clusterid.Any) || slices.ContainsFunc(replaces, clusterid.Lost(p.Lost).Has)
	if p.Lost == "" || p.Cluster == string(id) && accepted {
		p.Lost, p.KeptThrough = "", 0
	}
	if p != w.host.SavedPrimary() {
		p.Term, _, _ = w.host.LogEnd()
		p.Number++
		w.Learn(&p)
	}
}

// Learn takes what a server of this datacenter knows, or nil, and saves it if it is newer.
func (w *PrimaryWatch) Learn(p *wire.Primary) {
	before := w.host.SavedPrimary()
	if p == nil || p.Datacenter != w.cfg.Primary || !p.After(&before) {
		return
	}
	if w.host.SavePrimary(*p); p.KeptThrough == before.KeptThrough {
		return
	}
	if w.report(); p.Lost == "" {
		w.s.Log(Info, "replication", "the primary datacenter has its data again, or an operator has accepted the loss")
	}
	w.changed()
}

func (w *PrimaryWatch) report() {
	if lost := w.Lost(); lost != "" {
		w.s.Log(Error, "replication", "the primary datacenter has lost its data, so this one keeps its CA and the "+
			"former records: restore a backup there, or accept the loss: set replaces_cluster to the lost cluster at "+
			"the primary's servers, and reload them", "lost_cluster", string(lost))
	}
}
