package survey

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"concord/agent/internal/cloudmetadata"
	"concord/agent/mesh/follow"
	"concord/agent/node/archive"
	"concord/catalog"
	"concord/catalog/acl"
	"concord/catalog/entry"
)

// State is a snapshot that answers queries.
type State interface {
	Read(catalog.Query) (any, error)
}

// Traffic names the records of Consul that Concord accepts, but with which calls may stop, because of a difference that
// docs/divergence.md or the guide to the mesh lists. Each reason ends with its remedy. defaultAllow is the default
// intention policy, which a snapshot does not have.
func Traffic(state State, defaultAllow bool) (archive.Faults, error) {
	t := &traffic{state: state, defaultAllow: defaultAllow, entries: entries{}, spelled: map[string][]string{}}
	stored := ask[[]*catalog.ConfigEntry](t, &catalog.ConfigEntriesQuery{})
	for _, e := range stored {
		t.entries[[2]string{e.Kind, strings.ToLower(e.Name)}] = e.Entry()
	}
	t.instances = ask[[]*catalog.ServiceNode](t, &catalog.InstancesQuery{})
	for _, name := range follow.InMesh(t.instances) {
		t.spelled[strings.ToLower(name)] = append(t.spelled[strings.ToLower(name)], name)
	}
	for _, e := range stored {
		for _, why := range t.ofEntry(t.entries.Entry(e.Kind, e.Name)) {
			t.add("ConfigEntry", e.Kind+"/"+e.Name, why)
		}
	}
	t.proxies(stored)
	t.gateways()
	t.roots()
	t.checks()
	t.queries()
	t.policies()
	return t.found, t.err
}

type traffic struct {
	state        State
	defaultAllow bool
	entries      entries
	instances    []*catalog.ServiceNode
	spelled      map[string][]string // the names of the services in the mesh, by their lower case

	found archive.Faults
	err   error
}

// entries are by their kind, and their name in lower case.
type entries map[[2]string]entry.Entry

func (e entries) Entry(kind, name string) entry.Entry {
	return e[[2]string{kind, strings.ToLower(name)}]
}

func ask[T any](t *traffic, q catalog.Query) T {
	v, err := t.state.Read(q)
	t.err = errors.Join(t.err, err)
	value, _ := v.(T)
	return value
}

func (t *traffic) add(kind, name, why string) {
	t.found.Add(kind, strconv.Quote(name), errors.New(why))
}

// checkTarget finds the URL in the output of an HTTP check of Consul. Agents do not put definitions into the catalog.
var checkTarget = regexp.MustCompile(`^HTTP \w+ (\S+): `)

// checks names those that would become critical, and take their instances out of discovery.
func (t *traffic) checks() {
	for _, c := range ask[[]*catalog.HealthCheck](t, &catalog.StateChecksQuery{State: catalog.HealthAny}) {
		name := c.Node + "/" + c.CheckID
		switch {
		case c.Status == catalog.HealthCritical:
		case c.Type == "udp":
			t.add("Check", name, "a UDP check without a response is critical: unless the service responds, use another type")
		case c.Type == "alias" && c.Output == "No checks found.":
			t.add("Check", name, "an alias check of an unknown node is critical: make sure that its node exists")
		case c.Type == "http" && asksMetadata(c.Output):
			t.add("Check", name, "its address may be a cloud's metadata service: set enable_metadata_checks at that agent")
		}
	}
}

func asksMetadata(output string) bool {
	found := checkTarget.FindStringSubmatch(output)
	if found == nil {
		return false
	}
	at, err := url.Parse(found[1])
	if err != nil {
		return false
	}
	ip, err := netip.ParseAddr(at.Hostname())
	return err == nil && cloudmetadata.Is(ip)
}

func (t *traffic) queries() {
	for _, q := range ask[[]*catalog.PreparedQuery](t, &catalog.PreparedQueries{}) {
		toPeer := func(to catalog.QueryFailoverTarget) bool { return to.Peer != "" }
		if q.Token != "" && slices.ContainsFunc(q.Service.Failover.Targets, toPeer) {
			// The ID of a query lets anybody use its token, so it is not printed.
			t.add("PreparedQuery", q.Name+" for "+q.Service.Service,
				"its failover to a peer uses the client's token: let its clients read the service, and remove its Token")
		}
	}
}

// policies names those whose deny would also stop the registrations of a service or node with capitals.
func (t *traffic) policies() {
	names := map[acl.Resource][]string{}
	for _, i := range t.instances {
		for kind, name := range map[acl.Resource]string{acl.Service: i.ServiceName, acl.Node: i.Node} {
			if name != strings.ToLower(name) {
				names[kind] = append(names[kind], name)
			}
		}
	}
	for kind, all := range names {
		slices.Sort(all)
		names[kind] = slices.Compact(all)
	}
	for _, p := range ask[[]*catalog.Policy](t, &catalog.PoliciesQuery{}) {
		a := acl.NewAuthorizer(true, p.Compiled)
		for _, kind := range []acl.Resource{acl.Node, acl.Service} {
			read := acl.Need{Resource: kind, Access: acl.Read} // reads go by the exact spelling, as all does in Consul
			for _, name := range names[kind] {
				if a.Allows(read, name) && !a.Allows(read, strings.ToLower(name)) {
					t.add("ACLPolicy", p.Name, fmt.Sprintf("its deny also stops registrations of the %s %q: "+
						"if its tokens make those, remove the rule", kind, name))
				}
			}
		}
	}
}
