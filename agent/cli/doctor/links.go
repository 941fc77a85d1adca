package doctor

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"sync"
	"time"
)

// links has a sentence for each broken connection to another datacenter or to a peer.
type links struct {
	unreachable, replication, peerings []string
	emptied                            []string // the primary datacenter has lost its data
	exports                            []string // parts of discovery chains that peers ignore
	unchecked                          []string // the token may not read them

	gateways, beyond []string // mesh gateways, and targets of exported services that are not exported
	beforeBorders    bool     // those may have been written without mesh:write
}

// linkPatience is how long another datacenter may take to respond.
const linkPatience = 5 * time.Second

// check asks one agent that knows a leader.
func (l *links) check(ctx context.Context, api API, v *view) {
	ctx, cancel := context.WithTimeout(ctx, linkPatience)
	defer cancel()
	var all sync.WaitGroup
	all.Go(func() { l.checkDatacenters(ctx, api, v) })
	all.Go(func() { l.checkReplication(ctx, api, v) })
	all.Go(func() { l.checkPeerings(ctx, api) })
	all.Go(func() { l.checkGateways(ctx, api, v) })
	all.Wait()
}

// checkDatacenters asks each for its leader. That takes the way of real requests, which gossip does not.
func (l *links) checkDatacenters(ctx context.Context, api API, v *view) {
	var names []string
	if get(ctx, api, "/v1/catalog/datacenters", nil, &names) != nil {
		return
	}
	if primary := v.self.Config.PrimaryDatacenter; primary != "" && !slices.Contains(names, primary) {
		l.unreachable = append(l.unreachable, fmt.Sprintf("The primary datacenter %s is not in the WAN pool.", primary))
	}
	found := make([]string, len(names))
	var all sync.WaitGroup
	for i, dc := range names {
		if dc == v.self.Config.Datacenter {
			continue
		}
		all.Go(func() {
			var leader string
			switch err := get(ctx, api, "/v1/status/leader", url.Values{"dc": {dc}}, &leader); {
			case errors.Is(err, context.DeadlineExceeded):
				found[i] = fmt.Sprintf("The datacenter %s does not respond within %v.", dc, linkPatience)
			case err != nil:
				found[i] = fmt.Sprintf("The datacenter %s is unreachable: %v.", dc, err)
			case leader == "":
				found[i] = fmt.Sprintf("The datacenter %s has no leader.", dc)
			}
		})
	}
	all.Wait()
	l.unreachable = append(l.unreachable, slices.DeleteFunc(found, func(s string) bool { return s == "" })...)
}

func (l *links) checkReplication(ctx context.Context, api API, v *view) {
	if v.self.DebugConfig.ACLsEnabled {
		l.checkReplicationOf(ctx, api, v, "ACLs", "/v1/acl/replication")
	}
	l.checkReplicationOf(ctx, api, v, "config entries", "/v1/internal/config-replication")
}

func (l *links) checkReplicationOf(ctx context.Context, api API, v *view, records, path string) {
	var s struct {
		SourceDatacenter, LastErrorMessage, LostCluster string
		LastSuccess, LastError                          time.Time
	}
	if get(ctx, api, path, nil, &s) != nil {
		return
	}
	if s.LostCluster != "" {
		l.emptied = append(l.emptied, describeLoss(s.SourceDatacenter, v.self.Config.Datacenter, s.LostCluster))
	}
	if !s.LastError.After(s.LastSuccess) {
		return
	}
	last := "none under this leader"
	if !s.LastSuccess.IsZero() {
		last = s.LastSuccess.Format(time.RFC3339)
	}
	l.replication = append(l.replication, fmt.Sprintf("%s cannot replicate %s from %s: %s. Last success: %s.",
		v.self.Config.Datacenter, records, s.SourceDatacenter, s.LastErrorMessage, last))
}

func (l *links) checkPeerings(ctx context.Context, api API) {
	var all []struct{ Name, State string }
	if err := get(ctx, api, "/v1/peerings", nil, &all); errors.Is(err, errDenied) {
		l.unchecked = []string{"The peerings were not checked, because the token lacks peering:read."}
	}
	for _, p := range all {
		switch p.State {
		case "FAILING", "ESTABLISHING":
			l.peerings = append(l.peerings, fmt.Sprintf("The peer %s is not connected, so its imported services are not "+
				"updated.", p.Name))
		case "TERMINATED":
			l.peerings = append(l.peerings, fmt.Sprintf("The peer %s has deleted the peering.", p.Name))
		}
	}
	if len(all) > 0 {
		l.checkExports(ctx, api)
	}
}

func unreachableDatacenters(c *cluster) []string { return c.links.unreachable }
func failingReplication(c *cluster) []string     { return c.links.replication }
func failingPeerings(c *cluster) []string        { return c.links.peerings }
func uncheckedPeerings(c *cluster) []string      { return c.links.unchecked }

func emptiedPrimary(c *cluster) []string {
	all := slices.Concat(c.links.emptied, c.tokens.emptied)
	slices.Sort(all)
	return slices.Compact(all)
}

func describeLoss(primary, secondary, lost string) string {
	return fmt.Sprintf("The primary datacenter %s has lost its data, so %s keeps its CA and the former records. "+
		"The lost cluster is %s.", primary, secondary, lost)
}
