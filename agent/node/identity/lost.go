package identity

import "concord/agent/wire"

// endsLoss tells whether a server's cluster has restored a backup, or an operator has given the lost data up there.
// Without a restore, Restored repeats the root of Replaces, which may be left from an earlier rebuild.
func (a *Agent) endsLoss(s Server) bool {
	return a.Lost.Has(s.Replaces) || s.Restored != "" && s.Restored != s.Replaces.Root()
}

// OnRestored notes that the cluster of a client agent has restored a backup. Tags do not show every restore.
func (a *Agent) OnRestored() {
	a.Lost = ""
	a.save()
}

// SetPrimary saves what a server of a secondary datacenter knows of the primary one.
func (a *Agent) SetPrimary(p wire.Primary) {
	a.Primary = p
	a.save()
}
