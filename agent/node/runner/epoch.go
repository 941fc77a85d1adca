package runner

import "concord/catalog"

// Epoch is the last epoch that a client agent saw of its datacenter. It does not wait for the node's loop.
func (r *Runner) Epoch() catalog.Epoch { return r.node.Epoch() }
