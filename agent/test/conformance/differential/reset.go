package differential

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"concord/agent/test/testcluster"
)

// A sweep finds the records of one kind, and says how to delete each.
type sweep struct {
	list, field string
	remove      string // the method, the path and the body, with %s for the field
}

func (s *side) sweeps(d *testcluster.Datacenter, a *testcluster.Agent) []sweep {
	all := []sweep{{"agent/services", "ID", "PUT agent/service/deregister/%s"},
		{"agent/checks", "CheckID", "PUT agent/check/deregister/%s"}}
	if a == d.Client {
		return all
	}
	all = append(all, sweep{"query", "ID", "DELETE query/%s"}, sweep{"session/list", "ID", "PUT session/destroy/%s"},
		sweep{"kv/?recurse", "Key", "DELETE kv/%s"}, sweep{"catalog/nodes", "Node", `PUT catalog/deregister {"Node":"%s"}`})
	if !s.global {
		return all
	}
	all = append(all, sweep{"acl/tokens", "AccessorID", "DELETE acl/token/%s"},
		sweep{"acl/auth-methods", "Name", "DELETE acl/auth-method/%s"})
	if d == s.Secondary {
		return all
	}
	for _, kind := range entryKinds {
		all = append(all, sweep{"config/" + kind, "Name", "DELETE config/" + kind + "/%s"})
	}
	return append(all, sweep{"acl/roles", "ID", "DELETE acl/role/%s"}, sweep{"acl/policies", "ID", "DELETE acl/policy/%s"},
		sweep{"connect/intentions", "ID", "DELETE connect/intentions/%s"})
}

// sweepAll calls f for each record, with the agent and the request that delete it.
func (s *side) sweepAll(f func(agent, request string)) error {
	for _, d := range s.Datacenters() {
		for _, a := range slices.Backward(d.All()) {
			for _, w := range s.sweeps(d, a) {
				records, err := s.list(a.Name, w.list)
				if err != nil {
					return err
				}
				for _, r := range records {
					replica := d == s.Secondary && r["Local"] == false
					if id, _ := r[w.field].(string); id != "" && !replica {
						f(a.Name, fmt.Sprintf(w.remove, id))
					}
				}
			}
		}
	}
	return nil
}

// reset deletes all that the fixture did not have at its start.
func (s *side) reset() error {
	for agent := range s.changed {
		if err := s.configure(agent, encode(s.tuning)); err != nil {
			return err
		}
		if status, _, text, err := s.send("PUT", agent, "/v1/agent/reload", "management", nil); status != http.StatusOK {
			return fmt.Errorf("the reload of %s: %d %s %v", agent, status, text, err)
		}
	}
	s.forget()
	err := await(patience, func() (left error) {
		err := s.sweepAll(func(agent, request string) {
			if !s.fixture[agent+request] {
				parts := append(strings.SplitN(request, " ", 3), "")
				status, _, text, err := s.send(parts[0], agent, "/v1/"+parts[1], "management", []byte(parts[2]))
				left = fmt.Errorf("%s at %s: %d %s %v", request, agent, status, text, err)
			}
		})
		return errors.Join(err, left)
	})
	s.replicating, s.exporting, s.global = s.replicating || s.global, true, false
	return err
}
