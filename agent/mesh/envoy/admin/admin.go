// Package admin asks a running Envoy what it knows: over its admin port
// (https://www.envoyproxy.io/docs/envoy/latest/operations/admin).
package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	timeout = 10 * time.Second
	maxBody = 256 << 20 // the configuration of an Envoy with 10,000 services has some 50 MB
)

// Upstream is a service that an Envoy leads connections to.
type Upstream struct {
	// Name is that of its listener, or of the service itself if the proxy is transparent.
	Name string
	// IPs are those at which a transparent proxy catches connections; nil: the listener has an address of its own.
	IPs []string
	// Route names its routes; empty: all connections go to one cluster.
	Route    string
	Clusters []string
}

// State is what an Envoy knows at some time.
type State struct {
	Upstreams []Upstream
	routes    map[string][]string // the clusters that each one leads to
	healthy   map[string]bool     // the clusters; true: one of the instances is healthy
	rejected  int                 // updates of its configuration
	failures  map[string]int      // connections that did not come about, by cluster
	certs     []certificate
}

type certificate struct {
	Chain       []validity `json:"cert_chain"`
	Authorities []validity `json:"ca_cert"`
}

type validity struct {
	Until time.Time `json:"expiration_time"`
}

// Read asks the Envoy whose admin port is at an address.
func Read(ctx context.Context, address string) (*State, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	s := &State{routes: map[string][]string{}, healthy: map[string]bool{}, failures: map[string]int{}}
	var certs struct{ Certificates []certificate }
	for _, part := range []struct {
		path string
		take func([]byte) error
	}{
		{"/config_dump?include_eds", s.configuration},
		{"/certs", func(text []byte) error { return json.Unmarshal(text, &certs) }},
		{"/stats?filter=update_rejected|upstream_cx_connect_fail", s.counters},
	} {
		text, err := get(ctx, "http://"+address+part.path)
		if err == nil {
			err = part.take(text)
		}
		if err != nil {
			return nil, fmt.Errorf("query the Envoy at %s: %w", address, err)
		}
	}
	s.certs = certs.Certificates
	return s, nil
}

func get(ctx context.Context, url string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("it responded with %s", resp.Status)
	}
	return io.ReadAll(io.LimitReader(resp.Body, maxBody))
}

// dump is the part of /config_dump that matters here.
type dump struct {
	Configs []struct {
		Clusters []struct {
			Cluster struct {
				Name string
				// Type is a map for clusters that consist of others.
				Type struct {
					Config struct{ Clusters []string } `json:"typed_config"`
				} `json:"cluster_type"`
			}
		} `json:"dynamic_active_clusters"`
		Endpoints []struct {
			Config struct {
				Cluster string `json:"cluster_name"`
				Groups  []struct {
					Members []struct {
						Health string `json:"health_status"`
					} `json:"lb_endpoints"`
				} `json:"endpoints"`
			} `json:"endpoint_config"`
		} `json:"dynamic_endpoint_configs"`
		Listeners []struct {
			State struct{ Listener listener } `json:"active_state"`
		} `json:"dynamic_listeners"`
		Routes []struct {
			Config routes `json:"route_config"`
		} `json:"dynamic_route_configs"`
	}
}

type listener struct {
	Name      string
	Direction string `json:"traffic_direction"`
	Chains    []struct {
		Match struct {
			Ranges []struct {
				IP string `json:"address_prefix"`
			} `json:"prefix_ranges"`
		} `json:"filter_chain_match"`
		Filters []struct {
			Config filter `json:"typed_config"`
		}
	} `json:"filter_chains"`
}

// filter leads connections to clusters, or to routes that do.
type filter struct {
	Prefix   string `json:"stat_prefix"`
	Cluster  string
	Weighted weighted `json:"weighted_clusters"`
	Routes   *routes  `json:"route_config"`
	Remote   struct {
		Name string `json:"route_config_name"`
	} `json:"rds"`
}

type weighted struct{ Clusters []struct{ Name string } }

type routes struct {
	Name  string
	Hosts []struct {
		Routes []struct {
			Route struct {
				Cluster  string
				Weighted weighted `json:"weighted_clusters"`
			}
		}
	} `json:"virtual_hosts"`
}

func named(cluster string, w weighted) (names []string) {
	if cluster != "" {
		names = append(names, cluster)
	}
	for _, c := range w.Clusters {
		names = append(names, c.Name)
	}
	return names
}

func (r *routes) clusters() []string {
	all := map[string]bool{}
	for _, h := range r.Hosts {
		for _, one := range h.Routes {
			for _, name := range named(one.Route.Cluster, one.Route.Weighted) {
				all[name] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(all))
}

func (s *State) configuration(text []byte) error {
	var d dump
	if err := json.Unmarshal(text, &d); err != nil {
		return err
	}
	parts := map[string][]string{} // of clusters that consist of others
	for _, c := range d.Configs {
		for _, one := range c.Clusters {
			s.healthy[one.Cluster.Name] = false
			parts[one.Cluster.Name] = one.Cluster.Type.Config.Clusters
		}
		for _, r := range c.Routes {
			s.routes[r.Config.Name] = r.Config.clusters()
		}
	}
	for _, c := range d.Configs {
		for _, e := range c.Endpoints {
			for _, g := range e.Config.Groups {
				for _, m := range g.Members {
					s.healthy[e.Config.Cluster] = s.healthy[e.Config.Cluster] || m.Health == "HEALTHY"
				}
			}
		}
		for _, l := range c.Listeners {
			if l.State.Listener.Direction == "OUTBOUND" {
				s.listen(&l.State.Listener)
			}
		}
	}
	for cluster, of := range parts {
		s.healthy[cluster] = s.healthy[cluster] || slices.ContainsFunc(of, func(part string) bool { return s.healthy[part] })
	}
	return nil
}

// listen notes the upstreams of a listener: one, or those of a transparent proxy.
func (s *State) listen(l *listener) {
	for _, chain := range l.Chains {
		u := Upstream{}
		u.Name, _, _ = strings.Cut(l.Name, ":")
		for _, r := range chain.Match.Ranges {
			u.IPs = append(u.IPs, r.IP)
		}
		for _, f := range chain.Filters {
			c := f.Config
			if _, service, ok := strings.Cut(c.Prefix, "."); ok && len(u.IPs) > 0 {
				u.Name, _, _ = strings.Cut(service, ".")
			}
			u.Clusters = append(u.Clusters, named(c.Cluster, c.Weighted)...)
			if c.Routes != nil {
				u.Route, s.routes[c.Routes.Name] = c.Routes.Name, c.Routes.clusters()
			} else if c.Remote.Name != "" {
				u.Route = c.Remote.Name
			}
		}
		if u.Route != "" {
			u.Clusters = append(u.Clusters, s.routes[u.Route]...)
		}
		s.Upstreams = append(s.Upstreams, u)
	}
}

var counter = regexp.MustCompile(`(?m)^(?:cluster\.(.+)\.upstream_cx_connect_fail|.*\.update_rejected): (\d+)$`)

func (s *State) counters(text []byte) error {
	for _, m := range counter.FindAllSubmatch(text, -1) {
		n, err := strconv.Atoi(string(m[2]))
		if err != nil {
			return err
		}
		if cluster := string(m[1]); cluster != "" {
			s.failures[cluster] += n
		} else {
			s.rejected += n
		}
	}
	return nil
}

// Find returns the upstream with a name, or the one of a transparent proxy at an IP address; nil: there is none.
func (s *State) Find(name, ip string) *Upstream {
	i := slices.IndexFunc(s.Upstreams, func(u Upstream) bool {
		return ip != "" && slices.Contains(u.IPs, ip) || name != "" && u.Name == name
	})
	if i < 0 {
		return nil
	}
	return &s.Upstreams[i]
}
