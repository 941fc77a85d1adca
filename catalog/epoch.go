package catalog

import "concord/internal/field"

// Epoch names the history that the indexes of a state belong to. Within one epoch, a record that has changed since an
// index has a greater ModifyIndex. Across epochs that does not hold, so a copy of the state must be compared anew.
type Epoch struct {
	// Cluster differs for a cluster that was rebuilt or recovered; 0: unknown.
	Cluster uint64
	// Restore is the index of the cluster's last restore; 0: there was none.
	Restore uint64
}

// Known tells whether the server named its epoch.
func (e Epoch) Known() bool { return e.Cluster != 0 }

// Replaces tells whether a state of this epoch has taken the place of one of the other. A server that lags behind may
// answer from an earlier epoch, which replaces nothing.
func (e Epoch) Replaces(other Epoch) bool {
	return e.Known() && other.Known() && (e.Cluster != other.Cluster || e.Restore > other.Restore)
}

func (e *Epoch) fields(c *field.Coder) {
	c.Uint64(&e.Cluster)
	c.Uint64(&e.Restore)
}
