package bootstrap

import (
	"strings"
)

// Names of clusters are those of targets:
// `HASH~SUBSET.SERVICE.NAMESPACE.PARTITION.DATACENTER.ROUTING.TRUSTDOMAIN.consul`.
// The hash, the subset and the partition may be missing. Each part becomes a tag of the metrics of the cluster.
var clusterParts = []struct{ name, pattern string }{
	{"custom_hash", `(?:%~)?`}, {"service_subset", `(?:%\.)?`}, {"service", `%\.`}, {"namespace", `%\.`},
	{"partition", `(?:%\.)?`}, {"datacenter", `%\.`}, {"routing_type", `%\.`}, {"trust_domain", `%\.`},
}

const (
	word        = `[^.]+`
	ofClusters  = `^cluster\.(?:passthrough~)?`
	ofUpstreams = `^(?:tcp|http)\.upstream\.`
	ofPeers     = `^(?:tcp|http)\.upstream_peered\.`
)

// pattern joins parts, and captures the words from one to another. Envoy takes what a pattern captures first out of the
// name of the metric. The second capture is the value of the tag.
func pattern(from, to int) string {
	text := ""
	for i, p := range clusterParts {
		before, after, _ := strings.Cut(p.pattern, "%")
		switch {
		case i == from && i == to:
			text += before + "(" + word + ")" + after
		case i == from:
			text += "(" + before + word + after
		case i == to:
			text += word + ")" + after
		default:
			text += before + word + after
		}
	}
	return ofClusters + "(" + text + `consul\.)`
}

// tags are the labels that dashboards for Consul know.
func (o *Options) tags(cluster string) (list []any) {
	tag := func(name, regex string) { list = append(list, object{"tag_name": name, "regex": regex}) }
	index := func(name string) int {
		for i, p := range clusterParts {
			if p.name == name {
				return i
			}
		}
		return -1
	}
	clusterTag := func(prefix, name string) {
		switch name {
		case "target": // all but the hash, to the datacenter
			tag(prefix+name, pattern(index("service_subset"), index("datacenter")))
		case "full_target":
			tag(prefix+name, pattern(index("custom_hash"), index("trust_domain")))
		case "peer":
			tag(prefix+name, ofClusters+`(`+word+`\.(?:`+word+`\.)?(`+word+`)\.external\.`+word+`\.consul\.)`)
		default:
			tag(prefix+name, pattern(index(name), index(name)))
		}
	}
	for _, name := range []string{"custom_hash", "service_subset", "service", "namespace", "partition", "datacenter",
		"peer", "routing_type", "trust_domain", "target", "full_target"} {
		clusterTag("consul.destination.", name)
	}
	const more = `(?:\.` + word + `)?`
	tag("consul.upstream.service", ofUpstreams+`((`+word+`)(?:\.`+word+`)?`+more+`\.`+word+`\.)`)
	tag("consul.upstream.datacenter", ofUpstreams+`(`+word+more+more+`\.(`+word+`)\.)`)
	tag("consul.upstream.peer", ofPeers+`(`+word+more+`\.(`+word+`)\.)`)
	tag("consul.upstream.namespace", ofUpstreams+`(`+word+`\.(`+word+`)`+more+`\.`+word+`\.)`)
	tag("consul.upstream.partition", ofUpstreams+`(`+word+`\.`+word+`\.(`+word+`)\.`+word+`\.)`)
	if !o.OmitOldTags {
		for _, name := range []string{"custom_hash", "service_subset", "service", "namespace", "datacenter", "routing_type",
			"trust_domain", "target", "full_target"} {
			clusterTag("consul.", name)
		}
	}
	for _, fixed := range [][2]string{{"local_cluster", cluster}, {"consul.source.service", cluster},
		{"consul.source.namespace", "default"}, {"consul.source.partition", "default"},
		{"consul.source.datacenter", o.Proxy.Datacenter}} {
		list = append(list, object{"tag_name": fixed[0], "fixed_value": fixed[1]})
	}
	return list
}

// tags are those of the settings, each as NAME=VALUE.
func (s *settings) tags() (list []any) {
	for _, t := range s.StatsTags {
		name, value, _ := strings.Cut(t, "=")
		list = append(list, object{"tag_name": name, "fixed_value": value})
	}
	return list
}
