package doctor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"concord/catalog/health"
)

// verdicts is where an agent judges its datacenter as its DNS does.
const verdicts = "/v1/internal/ui/health"

// aboutServices are the findings that WithoutServices leaves out.
var aboutServices = []string{"service-down", "service-unknown", "service-degraded", "service-flapping", "service-lost",
	"maintenance", "services-unchecked", "service-token-denied", "agents-denied", "export-incomplete",
	"proxy-rejects", "peer-routes-ignored", "gateway-certificate-ends", "dns-token-denied", "check-taken",
	"service-address-invalid", "listener-closed"}

// services has the verdict on each datacenter of the agents that were asked.
type services struct {
	judged    []judged
	unchecked []string

	misaddressed, closed []string
}

type judged struct {
	health.Summary
	by *view
	in string // " in DATACENTER" if there are several
}

// check asks one agent of each datacenter, and the next if that one cannot tell. Those with a leader come first.
func (s *services) check(ctx context.Context, agents map[string]API, views []*view) {
	byDatacenter, names := map[string][]*view{}, []string{}
	for _, led := range []bool{true, false} {
		for _, v := range views {
			if dc := v.self.Config.Datacenter; led == (v.leader != "") {
				byDatacenter[dc], names = append(byDatacenter[dc], v), append(names, dc)
			}
		}
	}
	slices.Sort(names)
	for _, dc := range slices.Compact(names) {
		in := ""
		if len(byDatacenter) > 1 {
			in = " in " + dc
		}
		s.checkOne(ctx, agents, byDatacenter[dc], in)
	}
}

func (s *services) checkOne(ctx context.Context, agents map[string]API, views []*view, in string) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	why := "no server responds"
	for _, v := range views {
		if !v.reaches {
			continue
		}
		query, j := url.Values{}, judged{by: v, in: in}
		if v.leader == "" {
			query = url.Values{"stale": {""}, "pinned": {""}} // as this very server knows it
		}
		body, _, err := fetch(ctx, agents[v.address], verdicts, query) // it says itself what ACLs hide
		if err == nil {
			err = json.Unmarshal(body, &j.Summary)
		}
		switch {
		case err == nil:
			if s.judged = append(s.judged, j); len(j.Unseen) > 0 {
				s.unchecked = append(s.unchecked,
					fmt.Sprintf("The services%s were not fully checked. %s", in, strings.Join(j.Unseen, " ")))
			}
			s.checkAddresses(ctx, agents[v.address], in)
			s.checkGateways(ctx, agents[v.address], v, in)
			return
		case errors.Is(err, errNoRoute):
			why = v.name() + " lacks that check"
		default:
			why = err.Error()
		}
	}
	s.unchecked = append(s.unchecked, fmt.Sprintf("The services%s were not checked: %s.", in, why))
}

// servicesThatAre finds the services of a status.
func servicesThatAre(status health.Status) func(*cluster) []string {
	verb := map[health.Status]string{health.Down: "is down", health.Unknown: "may be down",
		health.Degraded: "is degraded", health.Maintenance: "is in maintenance"}[status]
	return func(c *cluster) (out []string) {
		for _, j := range c.services.judged {
			for _, s := range j.Services {
				if s.Status != status {
					continue
				}
				visible := ""
				if s.Partial {
					visible = " visible"
				}
				out = append(out, fmt.Sprintf("The service %s%s %s: %d of %d%s instances healthy. %s", s.Name, j.in, verb,
					s.Healthy, s.Total, visible, because(s.Reason)))
			}
			out = append(out, j.more(j.Counts.Services, "services", status)...)
		}
		return out
	}
}

func flappingServices(c *cluster) (out []string) {
	for _, j := range c.services.judged {
		for _, s := range j.Flapping {
			f := s.Flapping
			what := fmt.Sprintf("The service %s%s is flapping: the check %q on %s has changed its status %d times in %.0f "+
				"minutes, last %s.", s.Name, j.in, f.CheckID, f.Node, f.Changes, health.FlapWindow.Minutes(), j.ago(f.Last))
			if f.Text != "" {
				what += fmt.Sprintf(" When it fails, it says: %q.", f.Text)
			}
			out = append(out, what)
		}
		if n := j.Counts.Flapping - len(j.Flapping); n > 0 {
			out = append(out, fmt.Sprintf("%d more services%s are flapping.", n, j.in))
		}
	}
	return out
}

func lostServices(c *cluster) (out []string) {
	for _, j := range c.services.judged {
		for _, s := range j.Lost {
			out = append(out, fmt.Sprintf("The service %s%s lost its last instance %s: %s on %s was deregistered at index %d.",
				s.Name, j.in, j.ago(s.Lost.Time), s.Lost.ID, s.Lost.Node, s.Lost.Index))
		}
		if n := j.Counts.Lost - len(j.Lost); n > 0 {
			out = append(out, fmt.Sprintf("%d more services%s have lost their last instance.", n, j.in))
		}
	}
	return out
}

// ago goes by the agent's clock, which is nearer to the servers' than the one here.
func (j *judged) ago(t time.Time) string {
	switch minutes := int((time.Since(t) + j.by.ahead).Minutes()); {
	case minutes < 1:
		return "under a minute ago"
	case minutes == 1:
		return "1 minute ago"
	default:
		return fmt.Sprintf("%d minutes ago", minutes)
	}
}

// nodesThatAre finds the nodes of a status. Failed servers are a finding of their own.
func nodesThatAre(c *cluster, status health.Status, verb string) (out []string) {
	for _, j := range c.services.judged {
		_, down := j.by.servers()
		for _, n := range j.Nodes {
			if n.Status == status && !slices.Contains(down, n.Name) {
				out = append(out, fmt.Sprintf("The node %s%s %s. %s", n.Name, j.in, verb, because(n.Reason)))
			}
		}
		out = append(out, j.more(j.Counts.Nodes, "nodes", status)...)
	}
	return out
}

// more counts those that a summary does not list.
func (j *judged) more(counts map[health.Status]int, things string, status health.Status) []string {
	n := counts[status] - health.MaxListed
	if n <= 0 {
		return nil
	}
	return []string{fmt.Sprintf("%d more %s%s have the status %s.", n, things, j.in, status)}
}

// because quotes the text of a reason, which a checked program has written.
func because(r *health.Reason) string {
	switch {
	case r == nil:
		return ""
	case r.Text == "":
		return fmt.Sprintf("See the check %q on %s.", r.Check, r.Node)
	}
	return fmt.Sprintf("The check %q on %s says: %q.", r.Check, r.Node, r.Text)
}

// failingNodes keeps to gossip if the users' checks are left out.
func failingNodes(c *cluster) []string {
	if !c.skipsServices {
		return nodesThatAre(c, health.Critical, "fails")
	}
	var out []string
	for _, v := range c.views {
		for _, m := range v.members {
			if !m.server() && m.Status == failed {
				out = append(out, fmt.Sprintf("The client agent %s at %s has failed.", m.Name, m.Addr))
			}
		}
	}
	slices.Sort(out)
	if out = slices.Compact(out); len(out) > health.MaxListed {
		more := fmt.Sprintf("%d more client agents have failed.", len(out)-health.MaxListed)
		return append(out[:health.MaxListed], more)
	}
	return out
}

func uncheckedServices(c *cluster) []string { return c.services.unchecked }

func inMaintenance(c *cluster) []string {
	return append(nodesThatAre(c, health.Maintenance, "is in maintenance"), servicesThatAre(health.Maintenance)(c)...)
}
