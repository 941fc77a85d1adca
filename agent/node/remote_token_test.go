package node

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
	"concord/transport"
)

// seeing is a policy that shows the instance of db on one node.
func seeing(i int, node string) catalog.Policy {
	rules := acl.NewRules()
	rules.Add(acl.Service, "db", acl.Rule{Policy: acl.MayRead})
	rules.Add(acl.Node, node, acl.Rule{Policy: acl.MayRead})
	return catalog.Policy{ID: numberedID(i), Name: fmt.Sprint("policy", i), Rules: node, Compiled: rules}
}

// withReaders gives both datacenters instances of db on the nodes anonymous, global and stored. The tokens of those
// names see one each, the global one through a role. It returns their secrets.
func (f *federation) withReaders() map[string]string {
	secrets := map[string]string{}
	for i, name := range []string{"anonymous", "global", "stored"} {
		for _, dc := range []string{"dc1", "dc2"} {
			f.must(dc, &catalog.Register{Node: name, Address: "192.0.2.1", Service: &catalog.NodeService{ID: "db", Service: "db"}})
		}
		f.must("dc1", &catalog.WritePolicy{Create: true, Policy: seeing(i, name)})
		token := numberedToken(i, false, catalog.Grants{Policies: []catalog.Link{{ID: numberedID(i)}}})
		switch name {
		case "anonymous":
			token = catalog.Token{AccessorID: catalog.AnonymousID, Grants: token.Grants}
		case "global":
			f.must("dc1", &catalog.WriteRole{Create: true, Role: catalog.Role{ID: numberedID(i), Name: name, Grants: token.Grants}})
			token.Roles, token.Grants = []catalog.Link{{ID: numberedID(i)}}, catalog.Grants{}
		}
		f.must("dc1", &catalog.WriteToken{Create: i > 0, Token: token})
		secrets[name] = token.SecretID
	}
	return secrets
}

// sees names the nodes whose instances of db a request gets, or its error.
func (h *host) sees(secret string, req wire.Request) string {
	read := *cmp.Or(req.Read, &wire.Read{})
	if read.Query == nil {
		read.Query = &catalog.HealthServiceQuery{Service: "db"}
	}
	req.Token, req.Read = catalog.Fingerprint(secret), &read
	resp := h.ask(&req)
	if resp.Code != wire.OK {
		return resp.Err
	}
	var nodes []string
	for _, i := range resp.Answer.Value.([]*catalog.CheckServiceNode) {
		nodes = append(nodes, i.Node.Node)
	}
	return strings.Join(nodes, " ")
}

func (f *federation) storeQuery(dc string, i int, name, secret, service string, failover ...string) {
	q := catalog.PreparedQuery{ID: numberedID(i), Name: name, Token: secret, Service: catalog.ServiceQuery{Service: service}}
	q.Service.Failover.Datacenters = failover
	f.must(dc, &catalog.WriteQuery{Query: q})
}

const notFound = "ACL not found"

// The table of docs/guides/cluster.md, from every agent, for each kind of secondary, in both directions.
func TestTokensAcrossDatacenters(t *testing.T) {
	t.Parallel()
	table := []struct {
		client, query string // the query is named after its token, or after what is special about it
		countsAs      string
	}{
		{"anonymous", "", "anonymous"},
		{"local", "", "anonymous"},
		{"global", "", "global"},
		{"expired", "", notFound},
		{"deleted", "", notFound},
		{"unknown", "", notFound},
		{"anonymous", "stored", "stored"},
		{"local", "stored", "stored"},
		{"global", "stored", "stored"},
		{"anonymous", "deleted", notFound},
		{"anonymous", "local", "anonymous"},
		{"local", "local", "anonymous"},
		{"global", "local", "global"},
		{"global", "no-token", "global"},
		{"anonymous", "other-service", "anonymous"},
		{"anonymous", "other-target", "anonymous"},
		{"anonymous", "no-such-query", "anonymous"},
	}
	for name, secondary := range map[string]struct {
		acls, replicateTokens bool
		replication           string
	}{
		"replicates tokens":           {true, true, loginRoot},
		"caches tokens":               {true, false, loginRoot},
		"no replication token":        {true, true, ""},
		"caches without such a token": {true, false, ""},
		"no ACLs":                     {false, false, loginRoot},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := startFederation(t, func(cfg *Config) {
				cfg.ACL.Enabled, cfg.ACL.CopyTokens = secondary.acls || cfg.Datacenter == "dc1", secondary.replicateTokens
			}, secondary.replication)
			secrets := f.withReaders()
			expired, deleted := numberedToken(10, false, managing), numberedToken(11, false, managing)
			expired.ExpirationTime = time.Unix(2, 0)
			f.must("dc1", &catalog.WriteToken{Create: true, Token: expired})
			f.must("dc1", &catalog.WriteToken{Create: true, Token: deleted})
			f.must("dc1", &catalog.DeleteToken{AccessorID: deleted.AccessorID})
			secrets["expired"], secrets["deleted"], secrets["unknown"] = expired.SecretID, deleted.SecretID, numberedID(12)
			f.pass(f.hosts[0].cfg.ACL.GuestTTL + 5*time.Second)

			for i, way := range [][2]string{{"dc1", "dc2"}, {"dc2", "dc1"}} {
				here, there := way[0], way[1]
				local := numberedToken(20+i, true, onlyOther)
				f.must(here, &catalog.WriteToken{Create: true, Token: local})
				secrets["local"] = local.SecretID
				for j, token := range []string{"stored", "local", "deleted", "no-token"} {
					f.storeQuery(here, j, here+token, secrets[token], "db", there)
				}
				f.storeQuery(here, 5, here+"other-service", secrets["stored"], "web", there)
				f.storeQuery(here, 6, here+"other-target", secrets["stored"], "db", "dc3")
				f.pass(time.Second)
				for _, row := range table {
					want, req := row.countsAs, wire.Request{Datacenter: there}
					if row.query != "" {
						req.Prepared, req.Read = here+row.query, &wire.Read{FailoverFrom: here}
					}
					switch {
					case !secondary.acls && there == "dc2":
						want = "anonymous global stored"
					case !secondary.acls && (row.client == "local" || row.query == "local"):
						continue // it has no local tokens
					}
					for _, h := range f.in[here] {
						require.Equal(t, want, h.sees(secrets[row.client], req), "%+v at %s of %s", row, h.cfg.Name, here)
					}
				}
				if secondary.acls { // an agent of an earlier release, or a query of another datacenter with the same name
					for _, from := range []string{"", "dc3"} {
						require.Equal(t, "anonymous", f.in[here][3].sees("", wire.Request{Datacenter: there,
							Prepared: here + "stored", Read: &wire.Read{FailoverFrom: from}}))
					}
				}
			}
		})
	}
}

// A secondary resolves the token of its own query in the primary, although no client has used that token.
func TestStoredTokenIsResolvedInThePrimary(t *testing.T) {
	t.Parallel()
	f := newFederation(t, false)
	f.storeQuery("dc2", 1, "q", f.withReaders()["stored"], "db")
	f.pass(time.Second)
	for _, h := range slices.Backward(f.in["dc2"]) {
		require.Equal(t, "stored", h.sees("", wire.Request{Prepared: "q"}))
	}
}

// Without a valid replication token, a secondary follows the primary's changes to the tokens that it has resolved.
func TestSecondaryThatCannotReplicate(t *testing.T) {
	t.Parallel()
	const ttl = 5 * time.Second
	for name, c := range map[string]struct {
		replication           string
		replicateTokens, deny bool
	}{
		"no token": {"", true, false}, "wrong token": {"wrong", true, false}, "deny": {"", true, true},
		"no token replication": {"", false, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := startFederation(t, func(cfg *Config) {
				cfg.ACL.CopyTokens, cfg.ACL.GuestTTL, cfg.ACL.EndGuests = c.replicateTokens, ttl, c.deny
			}, c.replication)
			secrets := f.withReaders()
			all := func(want, secret string) {
				t.Helper()
				f.pass(ttl + time.Second)
				for _, h := range append([]*host{f.leader("dc2")}, f.in["dc2"]...) {
					require.Regexp(t, "^"+want+"$", h.sees(secret, wire.Request{}), h.cfg.Name)
				}
			}
			local := numberedToken(30, true, managing)
			f.must("dc1", &catalog.WriteToken{Create: true, Token: local})
			all(notFound, local.SecretID)
			all("global", secrets["global"])
			all("stored", secrets["stored"])

			f.must("dc1", &catalog.WritePolicy{Policy: seeing(1, "anonymous")})
			all("anonymous", secrets["global"])
			f.must("dc1", &catalog.WriteRole{Role: catalog.Role{ID: numberedID(1), Name: "global"}})
			all("", secrets["global"])

			old := f.leader("dc2") // the next leader goes on
			old.crash()
			f.until("there is another leader", func() bool { return f.leader("dc2") != nil })
			old.restart()
			old.replicateWith(c.replication)
			f.pass(ttl)
			f.must("dc1", &catalog.DeleteToken{AccessorID: numberedID(1)})
			all(notFound, secrets["global"])

			f.intercept = func(from, to *host, _ transport.Envelope) bool { return from.cfg.Datacenter != to.cfg.Datacenter }
			unresolved := ".*(" + notFound + "|could not resolve it in the primary).*"
			all(map[bool]string{false: "stored", true: unresolved}[c.deny], secrets["stored"])
			all(unresolved, loginRoot)
			f.intercept = nil
			f.until("the primary is back", func() bool {
				return f.leader("dc2").sees(loginRoot, wire.Request{}) == "anonymous global stored"
			})
			f.must("dc1", &catalog.DeletePolicy{ID: numberedID(2)})
			all("", secrets["stored"])

			for _, h := range f.in["dc2"] {
				h.replicateWith(loginRoot)
			}
			f.pass(4 * ttl)
			records := func(dc string) (ids []string) {
				for _, p := range f.leader(dc).records(&catalog.PoliciesQuery{}).([]*catalog.Policy) {
					ids = append(ids, p.ID+p.Rules)
				}
				for _, token := range f.leader(dc).records(&catalog.TokensQuery{}).([]*catalog.Token) {
					if c.replicateTokens && !token.Local {
						ids = append(ids, token.AccessorID+token.AuthMethod)
					}
				}
				return ids
			}
			require.Equal(t, records("dc1"), records("dc2"), "replicas replace all that was cached")
			require.Zero(t, f.leader("dc2").server.led.ACLReplica.Repaired)
		})
	}
}

// In another datacenter a local token has the permissions of the anonymous one: no fewer, and none of its own.
func TestLocalTokensAreAnonymousElsewhere(t *testing.T) {
	t.Parallel()
	f := newFederation(t, true)
	f.must("dc1", &catalog.WriteToken{Token: catalog.Token{AccessorID: catalog.AnonymousID, Grants: onlyOther}})
	f.pass(time.Second)
	for i, h := range f.hosts {
		here, there := h.cfg.Datacenter, map[string]string{"dc1": "dc2", "dc2": "dc1"}[h.cfg.Datacenter]
		read := func(secret string, q catalog.Query) *wire.Response {
			return h.ask(&wire.Request{Datacenter: there, Token: catalog.Fingerprint(secret), Read: &wire.Read{Query: q}})
		}
		token := numberedToken(100+i, true, managing)
		f.must(here, &catalog.WriteToken{Create: true, Token: token})

		resp := read(token.SecretID, &catalog.NodesQuery{})
		require.Equal(t, wire.OK, resp.Code, resp.Err)
		require.Len(t, resp.Answer.Value, 4)
		resp = read(token.SecretID, &catalog.RightsQuery{Client: catalog.Client{Token: catalog.Fingerprint(token.SecretID)}})
		require.Equal(t, catalog.AnonymousID, resp.Answer.Value.(*catalog.Rights).Accessor)
		resp = way{h, there}.send(token.SecretID, &catalog.KVWrite{Op: catalog.KVSet, Key: "k"})
		require.Contains(t, resp.Err, "anonymous token lacks permission")
		require.Equal(t, "OK", writesAs(h, token.SecretID), "at home it has its own")

		expired := numberedToken(200+i, true, managing)
		expired.ExpirationTime = time.Unix(2, 0)
		f.must(here, &catalog.WriteToken{Create: true, Token: expired})
		for _, secret := range []string{expired.SecretID, numberedID(7)} {
			require.Equal(t, catalog.ErrNoToken.Error(), read(secret, &catalog.NodesQuery{}).Err)
		}
	}
}

// A follower that has not applied a new local token yet does not send it to another datacenter.
func TestNewLocalTokenAtALaggingFollower(t *testing.T) {
	t.Parallel()
	f := newFederation(t, true)
	follower := f.in["dc2"][0]
	if follower == f.leader("dc2") {
		follower = f.in["dc2"][1]
	}
	follower.stuck = true
	token := numberedToken(1, true, managing)
	f.must("dc2", &catalog.WriteToken{Create: true, Token: token})
	known, _, err := follower.machine.Read(&catalog.TokensQuery{Accessor: token.AccessorID})
	require.NoError(t, err)
	require.Empty(t, known.Value)

	resp := follower.ask(&wire.Request{Datacenter: "dc1", Token: catalog.Fingerprint(token.SecretID),
		Read: &wire.Read{Query: &catalog.NodesQuery{}}})
	require.Equal(t, wire.OK, resp.Code, resp.Err)
}

// A local token may link to a policy or a role that was cached with a guest. That must not outlive the original.
func TestCachedGrantsDoNotOutliveTheirGuests(t *testing.T) {
	t.Parallel()
	const ttl = 5 * time.Second
	for name, revoke := range map[string][]catalog.Command{
		"deleted":         {&catalog.DeleteRole{ID: numberedID(1)}, &catalog.DeletePolicy{ID: numberedID(2)}},
		"out of sight":    {&catalog.DeleteToken{AccessorID: numberedID(1)}, &catalog.DeleteToken{AccessorID: numberedID(2)}},
		"once replicated": nil,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := startFederation(t, func(cfg *Config) { cfg.ACL.GuestTTL = ttl }, "")
			secrets := f.withReaders()
			replicate := func(token string) {
				for _, h := range f.in["dc2"] {
					h.replicateWith(token)
				}
				f.pass(4 * ttl)
			}
			want := ""
			if revoke == nil { // replicas stay, as the local tokens of a working datacenter need them
				replicate(loginRoot)
				replicate("wrong")
				revoke, want = []catalog.Command{&catalog.DeleteToken{AccessorID: numberedID(1)}}, "global stored"
			}
			leader := f.leader("dc2")
			require.Equal(t, "global", leader.sees(secrets["global"], wire.Request{}))
			require.Equal(t, "stored", leader.sees(secrets["stored"], wire.Request{}))
			local := numberedToken(30, true, catalog.Grants{Policies: []catalog.Link{{ID: numberedID(2)}}})
			local.Roles = []catalog.Link{{ID: numberedID(1)}}
			f.must("dc2", &catalog.WriteToken{Create: true, Token: local})
			f.pass(3 * ttl)
			require.Equal(t, "global stored", leader.sees(local.SecretID, wire.Request{}))

			for _, cmd := range revoke {
				f.must("dc1", cmd)
			}
			f.pass(ttl + time.Second)
			require.Equal(t, want, leader.sees(local.SecretID, wire.Request{}))
		})
	}
}

// A query's token goes with that query's filters. So a failover gets nothing from a query of the same name elsewhere.
func TestFailoverBorrowsNoToken(t *testing.T) {
	t.Parallel()
	f := newFederation(t, true)
	f.storeQuery("dc2", 1, "q", f.withReaders()["stored"], "db")
	f.storeQuery("dc1", 1, "q", "", "db", "dc2")
	f.pass(time.Minute)
	for _, h := range f.hosts {
		req := wire.Request{Datacenter: "dc2", Prepared: "q"}
		require.Equal(t, "stored", h.sees("", req), "the query of dc2 itself")
		req.Read = &wire.Read{FailoverFrom: "dc1"}
		require.Equal(t, "anonymous", h.sees("", req), "at %s of %s", h.cfg.Name, h.cfg.Datacenter)
	}
}
