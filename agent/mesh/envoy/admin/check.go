package admin

import (
	"fmt"
	"time"
)

// Finding is the result of a check.
type Finding struct {
	OK   bool
	Text string
	// Actions are what may help.
	Actions []string
}

// Check looks for what may keep connections from an upstream, which a user calls by some name.
func (s *State) Check(u *Upstream, name string) (all []Finding) {
	add := func(ok bool, text, otherwise string, actions ...string) {
		f := Finding{OK: ok, Text: text}
		if !ok {
			f.Text, f.Actions = otherwise, actions
		}
		all = append(all, f)
	}
	fault := expired(s.certs, time.Now())
	add(fault == "", "Certificates are valid", fault, "Look at the log of the agent: it renews certificates",
		"Compare the clocks of the agent and of the servers")
	rejected := fmt.Sprintf("Envoy has %d rejected configurations", s.rejected)
	add(s.rejected == 0, rejected, rejected, "Look at the logs of the agent and of the Envoy: they say what was rejected",
		"Look at your Envoy extensions and at settings that begin with envoy_")
	if u == nil {
		add(false, "", fmt.Sprintf("No listener for upstream %q found", name),
			"Look at the upstreams of the proxy's registration",
			"Look at the intentions: a transparent proxy only has upstreams that its service may call")
		return all
	}
	failures := 0
	for _, c := range u.Clusters {
		failures += s.failures[c]
	}
	failed := fmt.Sprintf("Envoy has detected %d connection failure(s)", failures)
	add(failures == 0, failed, failed, "Look at the health of the instances, and whether their proxies run",
		"Look at firewalls between the nodes")
	add(true, fmt.Sprintf("Listener for upstream %q found", name), "")
	if u.Route != "" {
		_, there := s.routes[u.Route]
		add(there, fmt.Sprintf("Route for upstream %q found", name), fmt.Sprintf("No route for upstream %q found", name),
			"Look at the service-router and service-splitter of the upstream")
	}
	for _, c := range u.Clusters {
		healthy, there := s.healthy[c]
		add(there, fmt.Sprintf("Cluster %q for upstream %q found", c, name),
			fmt.Sprintf("No cluster %q for upstream %q found", c, name), "Look at the log of the agent")
		if there {
			add(healthy, fmt.Sprintf("Healthy endpoints for cluster %q for upstream %q found", c, name),
				fmt.Sprintf("No healthy endpoints for cluster %q for upstream %q found", c, name),
				"Look at the health checks of the upstream's instances and their proxies")
		}
	}
	return all
}

// expired says what is wrong with the certificates of an Envoy; empty: nothing.
func expired(certs []certificate, now time.Time) string {
	if len(certs) == 0 {
		return "Envoy has no certificates"
	}
	for _, c := range certs {
		for _, v := range c.Authorities {
			if now.After(v.Until) {
				return "CA certificate is expired"
			}
		}
		for _, v := range c.Chain {
			if now.After(v.Until) {
				return "Certificate chain is expired"
			}
		}
	}
	return ""
}
