package envoy

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"

	cluster "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	aggregate "github.com/envoyproxy/go-control-plane/envoy/extensions/clusters/aggregate/v3"
	"google.golang.org/protobuf/proto"

	"concord/agent/mesh/xds"
)

// Snapshot encodes resources for xDS streams. A version is a hash, so an Envoy that connects to another server keeps
// what is the same there.
func Snapshot(all Resources) xds.Snapshot {
	out := xds.Snapshot{}
	for _, byName := range all {
		for name, m := range byName {
			r := encodeInto(out, name, m)
			c, ok := m.(*cluster.Cluster)
			if r == nil || !ok {
				continue
			}
			if parts := new(aggregate.ClusterConfig); c.GetClusterType().GetTypedConfig().UnmarshalTo(parts) == nil {
				r.Parts = parts.Clusters
			}
			if c.GetType() != cluster.Cluster_EDS {
				continue
			}
			child := cmp.Or(c.EdsClusterConfig.GetServiceName(), c.Name)
			r.Children = []string{child}
			// Envoy forgets a cluster's endpoints with each version of it, so it can keep the two only together.
			if all[xds.Endpoint][child] == nil && c.EdsClusterConfig.GetEdsConfig().GetAds() != nil {
				r.MakeProvisional()
				encodeInto(out, child, instances(child, nil)).MakeProvisional()
			}
		}
	}
	return out
}

// encodeInto adds a resource to a snapshot. It returns nil if that cannot be encoded, which Build has ruled out.
func encodeInto(out xds.Snapshot, name string, m proto.Message) *xds.Resource {
	body, err := Encode(m)
	if err != nil {
		return nil
	}
	url, sum := TypeURL(m), sha256.Sum256(body)
	if out[url] == nil {
		out[url] = map[string]*xds.Resource{}
	}
	out[url][name] = &xds.Resource{Name: name, Version: hex.EncodeToString(sum[:8]), Body: body}
	return out[url][name]
}
