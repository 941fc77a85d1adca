package differential

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"concord/agent/test/testcluster"
)

// entryKinds are the config entries that sequences write, each before those that it may depend on.
var entryKinds = []string{"ingress-gateway", "terminating-gateway", "service-router", "service-splitter",
	"service-resolver", "service-intentions", "service-defaults", "proxy-defaults"}

// replicated matches the operations that may change what the secondary replicates.
var replicated = regexp.MustCompile(`^(\w+ /v1/|CLI )(acl|config|connect|intention)|^RES`)

// registers matches the operations that may change what an agent has to sync to the catalog.
var registers = regexp.MustCompile(`^(PUT /v1/agent/|CLI (services|maint|reload)|RESTART)`)

// globalLists returns the paths that show what the secondary replicates.
func globalLists() []string {
	paths := []string{"acl/tokens", "acl/roles", "acl/policies", "connect/intentions"}
	for _, kind := range entryKinds {
		paths = append(paths, "config/"+kind)
	}
	return paths
}

// stateReads returns the reads that show all state that a sequence can have changed.
func stateReads(agents []string, sequence []operation) (reads []operation) {
	global := slices.ContainsFunc(sequence, func(o operation) bool { return replicated.MatchString(o.String()) })
	for _, agent := range agents {
		paths := []string{"agent/services", "agent/checks"}
		if strings.HasSuffix(agent, "-client") {
			paths = append(paths, "kv/?recurse", "session/list", "query", "catalog/nodes", "catalog/services",
				"health/state/any", "health/service/web", "health/service/db")
			if global {
				paths = append(append(paths, globalLists()...), "acl/auth-methods", "acl/binding-rules")
			}
		}
		for _, path := range paths {
			reads = append(reads, operation{verb: "GET", target: path, at: agent, token: "management"})
		}
	}
	return reads
}

// patience bounds the waits for the state. Consul's replication backs off for up to 16 s after a short outage.
const patience = 30 * time.Second

// await polls until nothing is missing. Unlike testcluster.Eventually it may run beside the test's goroutine.
func await(limit time.Duration, missing func() error) error {
	pause := time.Millisecond
	for deadline := time.Now().Add(limit); ; pause = min(2*pause, 100*time.Millisecond) {
		if err := missing(); err == nil || time.Now().After(deadline) {
			return err
		}
		time.Sleep(pause)
	}
}

// list returns the records of a list or a map. A kind of record that this version lacks has none.
func (s *side) list(agent, path string) (records []object, err error) {
	status, _, text, err := s.send("GET", agent, "/v1/"+path, "management", nil)
	var byID map[string]object
	switch {
	case err != nil:
		return nil, err
	case status == http.StatusNotFound || strings.Contains(string(text), "invalid config entry kind"):
		return nil, nil
	case json.Unmarshal(text, &byID) == nil:
		return slices.Collect(maps.Values(byID)), nil
	case json.Unmarshal(text, &records) != nil:
		return nil, fmt.Errorf("GET /v1/%s at %s: %d %s", path, agent, status, text)
	}
	return records, nil
}

// A view is a list at an agent, reduced to what a replica of it must have too.
type view struct {
	agent, path string
	key         func(record object) any // nil: the record has no replica
}

// agree returns an error unless two views are equal.
func (s *side) agree(original, replica view) error {
	var keys [2][]string
	for i, v := range []view{original, replica} {
		records, err := s.list(v.agent, v.path)
		if err != nil {
			return err
		}
		for _, r := range records {
			if key := v.key(r); key != nil {
				keys[i] = append(keys[i], encode(key))
			}
		}
		slices.Sort(keys[i])
	}
	if !slices.Equal(keys[0], keys[1]) {
		return fmt.Errorf("%s at %s has %s, but %s at %s has %s", original.path, original.agent, keys[0],
			replica.path, replica.agent, keys[1])
	}
	return nil
}

// settle waits for the replication and the exports that an operation could observe.
func (s *side) settle(o operation) error {
	if s.away {
		return nil
	}
	return await(patience, func() error {
		if s.replicating && (o.involves("dc2") || o.verb == stop) {
			if err := s.replicationDone(); err != nil {
				return err
			}
			s.replicating = false
		}
		if s.exporting && s.Peer != nil && strings.Contains(o.request(), "peer") {
			if err := s.exportsDone(); err != nil {
				return err
			}
			s.exporting = false
		}
		return nil
	})
}

func (s *side) replicationDone() error {
	global := func(r object) any {
		if r["Local"] == true {
			return nil
		}
		for _, volatile := range []string{"CreateIndex", "ModifyIndex", "Hash", "UpdatedAt"} {
			delete(r, volatile)
		}
		return r
	}
	for _, path := range globalLists() {
		key := global
		if path == "acl/policies" { // the list has no rules
			key = func(r object) any { return []any{r["ID"], r["Hash"]} }
		}
		err := s.agree(view{s.Primary.Servers[0].Name, path, key}, view{s.Secondary.Servers[0].Name, path, key})
		if err != nil {
			return err
		}
	}
	return nil
}

// exportsDone compares the instances of web, which dc1 and the peer export to each other.
func (s *side) exportsDone() error {
	instance := func(r object) any {
		node, _ := r["Node"].(object)
		service, _ := r["Service"].(object)
		checks, _ := r["Checks"].([]any)
		return []any{node["Node"], service["ID"], service["Port"],
			strings.Contains(encode(checks), `"Status":"critical"`)}
	}
	for from, to := range map[*testcluster.Datacenter]*testcluster.Datacenter{s.Primary: s.Peer, s.Peer: s.Primary} {
		err := s.agree(view{from.Servers[0].Name, "health/service/web", instance},
			view{to.Servers[0].Name, "health/service/web?peer=" + from.Name, instance})
		if err != nil {
			return err
		}
	}
	return nil
}

// synced waits until the catalog has what an agent has registered.
func (s *side) synced(agent string) error {
	check := func(r object) any { return keyIf(r["CheckID"] != "serfHealth", r["CheckID"], r["Status"]) }
	return await(patience, func() error {
		if err := s.agree(view{agent, "agent/checks", check}, view{agent, "health/node/" + agent, check}); err != nil {
			return err
		}
		for _, name := range []string{"web", "db", "web-sidecar-proxy"} {
			local := func(r object) any { return keyIf(r["Service"] == name, r["ID"]) }
			stored := func(r object) any { return keyIf(r["Node"] == agent, r["ServiceID"]) }
			err := s.agree(view{agent, "agent/services", local}, view{agent, "catalog/service/" + name, stored})
			if err != nil {
				return err
			}
		}
		return nil
	})
}

func keyIf(condition bool, key ...any) any {
	if !condition {
		return nil
	}
	return key
}
