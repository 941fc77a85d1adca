package rpc_test

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/agent/daemon/consulagents/rpc"
	"concord/agent/daemon/consulagents/rpc/codec"
)

// Everything that a weak token must not see has "hush" in its name or contents.

// ids are those of records that exist.
type ids struct{ session, query, policy, role, token, rule, method, request string }

func furnish(s *site) (all ids) {
	s.must("PUT /v1/catalog/register", `{"Node": "hush", "Address": "127.0.0.9", "Service": {"Service": "hush"},
		"Check": {"Name": "hush", "ServiceID": "hush", "Status": "passing"}}`)
	s.must("PUT /v1/kv/hush", "1")
	s.must("PUT /v1/config", `{"Kind": "service-defaults", "Name": "hush", "Meta": {"a": "hush"}}`)
	s.must("PUT /v1/connect/intentions/exact?source=hush2&destination=hush", `{"Action": "allow"}`)
	key, err := x509.MarshalPKIXPublicKey(make(ed25519.PublicKey, ed25519.PublicKeySize))
	require.NoError(s.t, err)
	all.method = string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: key}))
	s.must("PUT /v1/acl/auth-method", fmt.Sprintf(`{"Name": "hush", "Type": "jwt",
		"Config": {"JWTValidationPubKeys": [%q]}}`, all.method))
	all.rule = s.made("PUT /v1/acl/binding-rule", `{"AuthMethod": "hush", "BindType": "role", "BindName": "hush"}`, "ID")
	all.session = s.made("PUT /v1/session/create", `{"Node": "hush", "Checks": [], "TTL": "1h"}`, "ID")
	all.query = s.made("POST /v1/query", `{"Name": "hush", "Service": {"Service": "hush"}}`, "ID")
	all.policy = s.made("PUT /v1/acl/policy", `{"Name": "hush"}`, "ID")
	all.role = s.made("PUT /v1/acl/role", `{"Name": "hush"}`, "ID")
	all.token = s.made("PUT /v1/acl/token", `{"Description": "hush"}`, "AccessorID")
	all.request = signingRequest(s, "/ns/default/dc/dc1/svc/hush")
	return all
}

// usualArgs are arguments with which methods do something. The others take those of lookups.
func usualArgs(is ids) map[string]obj {
	event, _ := codec.Marshal(obj{"ID": rootToken, "n": "hush", "v": 1})
	place := obj{"Vec": make([]float64, 8), "Error": 1.5, "Height": 1e-5}
	entry := obj{"Kind": "service-defaults", "Name": "hush", "Meta": obj{"b": "hush"}}
	pair := obj{"SourceName": "hush2", "DestinationName": "hush", "SourceType": "consul"}
	match := obj{"Type": "destination", "Entries": []obj{{"Name": "hush"}}}
	return map[string]obj{
		"Catalog.Register": {"Node": "hush", "Address": "127.0.0.9", "SkipNodeUpdate": true, "Service": obj{
			"Kind": "connect-proxy", "Service": "proxy", "Port": 1,
			"Proxy": obj{"DestinationServiceName": "hush", "Config": obj{"a": 1}}}},
		"Catalog.Deregister": {"Node": "hush", "CheckID": "hush"},
		"Coordinate.Update":  {"Node": "hush", "Coord": place},
		"KVS.Apply":          setKey("hush", "2"),
		"Session.Apply":      {"Op": "create", "Session": obj{"Node": "hush"}},
		"Session.Get":        {"SessionID": is.session},
		"Session.Renew":      {"SessionID": is.session},
		"Txn.Apply":          {"Ops": []obj{{"Node": obj{"Verb": "set", "Node": obj{"Node": "hush3", "Address": "a"}}}}},
		"Txn.Read":           {"Ops": []obj{{"KV": obj{"Verb": "get-tree", "DirEnt": obj{"Key": "h"}}}}},

		"PreparedQuery.Apply": {"Op": "create", "Query": obj{"Name": "hush2", "Service": obj{"Service": "hush"}}},
		"PreparedQuery.Get":   {"QueryID": is.query},
		"Internal.EventFire":  {"Name": "hush", "Payload": event},

		"Internal.KeyringOperation":          {"Operation": "list"},
		"Operator.AutopilotSetConfiguration": {"Config": obj{"MaxTrailingLogs": 250, "LastContactThreshold": 200_000_000}},
		"Operator.RaftRemovePeerByAddress":   {"Address": "127.0.0.9:1"},
		"Operator.RaftRemovePeerByID":        {"ID": rootToken},

		"ACL.Authorize":     {"Requests": []obj{{"Resource": "acl", "Access": "read"}}},
		"ACL.Login":         {"Auth": obj{"AuthMethod": "hush", "BearerToken": "wrong"}},
		"ACL.TokenRead":     {"TokenID": is.token, "TokenIDType": "accessor"},
		"ACL.TokenSet":      {"ACLToken": obj{"Description": "hush"}},
		"ACL.TokenClone":    {"ACLToken": obj{"AccessorID": is.token}},
		"ACL.TokenDelete":   {"TokenID": is.token},
		"ACL.PolicyRead":    {"PolicyName": "hush"},
		"ACL.PolicyResolve": {"PolicyIDs": []string{is.policy}},
		"ACL.PolicySet":     {"Policy": obj{"Name": "hush2"}},
		"ACL.PolicyDelete":  {"PolicyID": is.policy},
		"ACL.RoleRead":      {"RoleID": is.role},
		"ACL.RoleResolve":   {"RoleIDs": []string{is.role}},
		"ACL.RoleSet":       {"Role": obj{"Name": "hush2"}},
		"ACL.RoleDelete":    {"RoleID": is.role},
		"ACL.AuthMethodSet": {"AuthMethod": obj{"Name": "hush2", "Type": "jwt",
			"Config": obj{"JWTValidationPubKeys": []string{is.method}}}},
		"ACL.BindingRuleRead":   {"BindingRuleID": is.rule},
		"ACL.BindingRuleSet":    {"BindingRule": obj{"AuthMethod": "hush", "BindType": "role", "BindName": "hush2"}},
		"ACL.BindingRuleDelete": {"BindingRuleID": is.rule},

		"ConfigEntry.Apply":  {"Op": "upsert", "Entry": entry},
		"ConfigEntry.Delete": {"Op": "delete", "Entry": entry},
		"Intention.Apply": {"Op": "upsert", "Intention": obj{"SourceName": "hush3", "DestinationName": "hush",
			"Action": "allow"}},
		"Intention.Get":   {"Exact": pair},
		"Intention.Check": {"Check": pair},
		"Intention.Match": {"Match": match},

		"ConnectCA.Sign":                   {"CSR": is.request},
		"ConnectCA.ConfigurationSet":       {"Config": obj{"Provider": "consul", "Config": obj{"LeafCertTTL": "72h"}}},
		"Internal.GatewayIntentions":       {"Match": match},
		"Internal.ExportedServicesForPeer": {"PeerName": "other"},
	}
}

// signingRequest asks for the certificate of a SPIFFE ID.
func signingRequest(s *site, path string) string {
	s.await("/v1/connect/ca/roots", "BEGIN")
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(s.t, err)
	name := &url.URL{Scheme: "spiffe", Host: s.made("GET /v1/connect/ca/roots", "", "TrustDomain"), Path: path}
	der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{URIs: []*url.URL{name}}, key)
	require.NoError(s.t, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der}))
}

var lookupArgs = obj{"Node": "hush", "ServiceName": "hush", "State": "any", "Key": "hush", "QueryIDOrName": "hush",
	"AuthMethodName": "hush", "Kind": "service-defaults", "Name": "hush"}

// What methods do for tokens without the permission. All others refuse them.
var (
	// open ones answer everybody, also unknown tokens.
	open = strings.Fields(`Status.Ping Status.Leader Status.Peers Catalog.ListDatacenters Coordinate.ListDatacenters
		ACL.ReplicationStatus ConnectCA.Roots`)
	// filtering ones leave out what the token may not see. They refuse unknown tokens.
	filtering = strings.Fields(`Catalog.ListNodes Catalog.ListServices Catalog.ServiceList Catalog.ServiceNodes
		Catalog.NodeServices Catalog.NodeServiceList Health.NodeChecks Health.ServiceChecks Health.ChecksInState
		Health.ServiceNodes Coordinate.ListNodes KVS.List KVS.ListKeys Session.Get Session.List
		Session.NodeSessions Txn.Read Txn.Apply PreparedQuery.List PreparedQuery.Execute ACL.Authorize
		Internal.NodeDump Internal.NodeInfo Internal.ServiceDump ConfigEntry.List Intention.List
		FederationState.ListMeshGateways Internal.ExportedServicesForPeer Internal.ExportedPeeredServices`)
	// failing ones fail with these arguments even for the management token, and for another reason.
	failing = map[string]string{"ACL.BootstrapTokens": "no longer allowed", "ACL.Login": "", "ACL.Logout": "",
		"ACL.PolicyResolve": "Permission denied", "ACL.RoleResolve": "Permission denied",
		"Operator.RaftRemovePeerByAddress": "not found", "Operator.RaftRemovePeerByID": "not found"}
)

func TestEveryMethodAsksForItsPermission(t *testing.T) {
	t.Parallel()
	s := newSite(t, withACLs, `encrypt = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="`)
	args, l := usualArgs(furnish(s)), s.line()
	s.must("PUT /v1/acl/policy", `{"Name": "weak", "Rules": "node \"x\" { policy = \"write\" }\n`+
		`service \"x\" { policy = \"write\" }\nkey_prefix \"x\" { policy = \"write\" }"}`)
	weak := s.made("PUT /v1/acl/token", `{"Policies": [{"Name": "weak"}]}`, "SecretID")
	s.await("/v1/operator/autopilot/health", "Servers")
	as := func(token, method string) (string, error) {
		all := maps.Clone(lookupArgs)
		maps.Copy(all, args[method])
		all["Token"] = token
		var sent any = all
		if all["Entry"] != nil {
			sent = codec.Packed{all["Kind"], all}
		}
		reply, err := l.call(method, sent)
		if r, is := reply.(obj); is && method == "PreparedQuery.Execute" {
			reply = r["Nodes"] // who knows the name of a query may know its service
		} else if is && method == "Txn.Apply" {
			reply = r["Results"] // errors repeat what was asked
		}
		return fmt.Sprint(reply), err
	}
	methods := rpc.Methods()
	for _, method := range methods {
		for who, token := range map[string]string{"no": "", "unknown": "nobody's", "weak": weak} {
			reply, err := as(token, method)
			about := fmt.Sprintf("%s with %s token: %s %v", method, who, reply, err)
			switch {
			case slices.Contains(open, method), slices.Contains(filtering, method) && who != "unknown":
				assert.NoError(t, err, about)
				assert.NotContains(t, reply, "hush", about)
			case method == "Internal.PeeredUpstreams" && who == "weak": // who may write any service may know them
			case method == "ACL.Login" || method == "ACL.BootstrapTokens":
				assert.Error(t, err, about)
			case who == "unknown":
				assert.ErrorContains(t, err, "ACL not found", about)
			default:
				assert.Regexp(t, "Permission denied|ACL not found", fmt.Sprint(err), about)
			}
		}
	}
	// With the permission the same calls work, so it was the permission that they lacked.
	last := func(method string) int {
		return strings.Count(method, "Delete") + strings.Count(method, "MethodDelete") + strings.Count(method, "Deregister")
	}
	slices.SortStableFunc(methods, func(a, b string) int { return last(a) - last(b) })
	for _, method := range methods {
		reply, err := as(rootToken, method)
		if why, fails := failing[method]; fails {
			assert.ErrorContains(t, err, why, method)
		} else if assert.NoError(t, err, method) && slices.Contains(filtering, method) && !showsNothing(method) {
			assert.Contains(t, reply, "hush", method)
		}
	}
}

// showsNothing tells that a method has nothing to hide in that test.
func showsNothing(method string) bool {
	return slices.Contains([]string{"Coordinate.ListNodes", "ACL.Authorize", "FederationState.ListMeshGateways",
		"Internal.ExportedServicesForPeer", "Internal.ExportedPeeredServices"}, method)
}

func TestATokenResolvesItsOwnGrantsAndNoOthers(t *testing.T) {
	t.Parallel()
	s := newSite(t, withACLs)
	direct := s.made("PUT /v1/acl/policy", `{"Name": "direct", "Rules": "key \"a\" { policy = \"read\" }"}`, "ID")
	byRole := s.made("PUT /v1/acl/policy", `{"Name": "by-role", "Rules": "key \"b\" { policy = \"read\" }"}`, "ID")
	others := s.made("PUT /v1/acl/policy", `{"Name": "others"}`, "ID")
	role := s.made("PUT /v1/acl/role", `{"Name": "r", "Policies": [{"Name": "by-role"}],
		"NodeIdentities": [{"NodeName": "here", "Datacenter": "dc1"}, {"NodeName": "abroad", "Datacenter": "dc2"}]}`, "ID")
	secret := s.made("PUT /v1/acl/token", `{"Policies": [{"Name": "direct"}], "Roles": [{"Name": "r"}],
		"TemplatedPolicies": [{"TemplateName": "builtin/service", "TemplateVariables": {"Name": "web"}}]}`, "SecretID")
	l := s.line()
	linked := func(args obj) (ids []string) {
		maps.Copy(args, obj{"TokenID": secret, "TokenIDType": "secret", "AllowStale": true})
		reply := read[struct {
			Token            struct{ Policies []struct{ ID string } }
			SourceDatacenter string
		}](t, l, "ACL.TokenRead", args)
		require.Equal(t, "dc1", reply.SourceDatacenter)
		for _, p := range reply.Token.Policies {
			ids = append(ids, p.ID)
		}
		return ids
	}
	require.Equal(t, []string{direct}, linked(obj{"Expanded": false}), "new agents know the templates")
	rules := fmt.Sprint(read[obj](t, l, "ACL.PolicyResolve", obj{"Token": secret,
		"PolicyIDs": append(linked(obj{}), byRole)}))
	for _, rule := range []string{`key "a"`, `key "b"`, `service "web"`, `node "here"`} {
		require.Contains(t, rules, rule)
	}
	require.NotContains(t, rules, "abroad")
	require.Len(t, read[struct{ Roles []obj }](t, l, "ACL.RoleResolve",
		obj{"Token": secret, "RoleIDs": []string{role}}).Roles, 1)

	_, err := l.call("ACL.PolicyResolve", obj{"Token": secret, "PolicyIDs": []string{direct, others}})
	require.ErrorContains(t, err, "Permission denied")
	_, err = l.call("ACL.TokenRead", obj{"Token": rootToken, "TokenID": others, "TokenIDType": "secret"})
	require.ErrorContains(t, err, "ACL not found")
}
