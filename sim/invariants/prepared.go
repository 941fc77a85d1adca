package invariants

import (
	"fmt"

	"concord/agent/node/prepared"
)

// Instance is what a test knows of the only instance of a service in a datacenter.
type Instance struct{ Datacenter, Status string }

// Prepared compares what a prepared query has found with what there is. The instance here comes first, whatever is
// elsewhere. Another datacenter is asked only if this one has none that passes, and may be out of reach.
func Prepared(r *prepared.Result, version string, here, there Instance) error {
	if r.Query.DNS.TTL != version {
		return fmt.Errorf("the query has version %s, not %s, which was written last", r.Query.DNS.TTL, version)
	}
	found := ""
	if len(r.Nodes) > 0 {
		found = r.Datacenter
	}
	const passing = "passing"
	switch {
	case here.Status == passing && found != here.Datacenter:
		return fmt.Errorf("the query has found an instance in %q, but there is one in %s", found, here.Datacenter)
	case here.Status != passing && found == here.Datacenter,
		there.Status != passing && found == there.Datacenter && found != "":
		return fmt.Errorf("the query has found an instance in %s that does not pass", found)
	}
	return nil
}
