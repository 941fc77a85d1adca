package httpapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/api/audit"
	"concord/agent/api/endpoint"
	"concord/agent/internal/logging"
	"concord/agent/wire"
	"concord/catalog"
)

// auditOf makes a request, and returns the last line of the audit log with its response.
func auditOf(t *testing.T, b endpoint.Backend, cfg Config, request, body string) (string, audit.Response) {
	t.Helper()
	var out bytes.Buffer
	var err error
	cfg.Audit, err = audit.Open([]audit.Sink{{Name: "a", Blocking: true, File: logging.FileConfig{Path: "-"}}}, &out)
	require.NoError(t, err)
	cfg.ACLs, cfg.Connect, cfg.Peering, cfg.NodeName = true, true, true, "here"
	method, target, _ := strings.Cut(request, " ")
	serveFor(t.Context(), cfg, b, method, target, body)
	_, line, _ := strings.Cut(out.String(), "\n")
	var last struct {
		Payload struct{ Response audit.Response }
	}
	require.NoError(t, json.Unmarshal([]byte(line), &last), request)
	return line, last.Payload.Response
}

var anyUUID = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)

// inShort is the outcome, and the fields of each subject that are set.
func inShort(r audit.Response) string {
	var subjects []string
	for _, s := range r.Subjects {
		all := []string{s.Verb, s.Kind, s.Name, s.ID, s.Node, s.Service, string(s.Outcome)}
		subjects = append(subjects, strings.Join(slices.DeleteFunc(all, func(s string) bool { return s == "" }), " "))
	}
	return string(r.Outcome) + ": " + strings.Join(subjects, ", ")
}

// The requests are played in order. {id} is the last ID that a record had. All that must stay out of the log has 5ec2e7
// in it, or that in base64.
func TestAuditNamesSubjectsAndOutcomes(t *testing.T) {
	t.Parallel()
	const secret = "5ec2e700-2222-4333-8444-555555555555"
	k, id := newKeeper(t), ""
	k.local = &agentFake{}
	for _, c := range [][3]string{
		{"GET /v1/kv/a", "", ": "},
		{"PUT /v1/kv/a", secret, "success: set key a"},
		{"PUT /v1/kv/a?cas=99", secret, "refused: cas key a"},
		{"PUT /v1/kv/a?cas=x", secret, "failed: key a"},
		{"PUT /v1/kv/b?ttl=1m&cas=0", secret, "success: cas key b"},
		{"DELETE /v1/kv/a?cas=99", "", "refused: delete-cas key a"},
		{"PUT /v1/txn", `[{"KV":{"Verb":"set","Key":"c","Value":"NWVjMmU3"}},{"KV":{"Verb":"delete-tree","Key":"shop/"}}]`,
			"success: set key c success, delete-tree key shop/ success"},
		{"PUT /v1/txn", `[{"KV":{"Verb":"delete","Key":"c"}},{},{"KV":{"Verb":"cas","Key":"a","Index":99}}]`,
			"rolled-back: delete key c rolled-back, cas key a refused"},
		{"PUT /v1/txn", `[{"KV":{"Verb":"get","Key":"none"}}]`, "rolled-back: get key none refused"},
		{"DELETE /v1/history?kind=policy&name=a", "", "success: purge policy a"},
		{"DELETE /v1/history?prefix=shop/", "", "success: purge-tree key shop/"},
		{"PUT /v1/txn", `[{"KV":"5ec2e7"}]`, "failed: txn"},
		{"PUT /v1/txn", `[{"Node":{"Verb":"set","Node":{"Node":"m","Address":"10.0.0.2"}}},
			{"Service":{"Verb":"set","Node":"m","Service":{"ID":"db1","Service":"db"}}},
			{"Check":{"Verb":"set","Check":{"Node":"m","CheckID":"up","ServiceID":"db1","Output":"5ec2e7"}}}]`,
			"success: set node m success, set service db db1 m success, set check up m db1 success"},
		{"PUT /v1/catalog/register", `{"Node":"n","Address":"10.0.0.1","NodeMeta":{"a":"5ec2e7"},
			"Service":{"Service":"web"},"Checks":[{"CheckID":"c","Name":"C"}]}`, "success: node n, service web web n, check C c n"},
		{"PUT /v1/catalog/deregister", `{"Node":"n","ServiceID":"web"}`, "success: service web n"},
		{"PUT /v1/catalog/deregister", `{"Node":"n","CheckID":"c"}`, "success: check c n"},
		{"PUT /v1/catalog/deregister", `{"Node":"m"}`, "success: node m"},
		{"PUT /v1/session/create", `{"Node":"n","Name":"one","Checks":[]}`, "success: session one ID n"},
		{"PUT /v1/kv/lock?acquire={id}", "", "success: lock key lock"},
		{"PUT /v1/session/create", `{"Node":"n","Checks":[]}`, "success: session ID n"},
		{"PUT /v1/kv/lock?acquire={id}", "", "refused: lock key lock"},
		{"PUT /v1/kv/lock?release={id}", "", "refused: unlock key lock"},
		{"PUT /v1/session/destroy/{id}", "", "success: session ID"},
		{"POST /v1/query", `{"Name":"q","Token":"` + secret + `","Service":{"Service":"web"}}`, "success: query q ID"},
		{"DELETE /v1/query/{id}", "", "success: query ID"},
		{"PUT /v1/config", `{"kind":"service-defaults","name":"web","Meta":{"a":"5ec2e7"}}`,
			"success: config-entry service-defaults/web"},
		{"PUT /v1/config?cas=99", `{"Kind":"service-defaults","Name":"web"}`, "refused: config-entry service-defaults/web"},
		{"PUT /v1/config", `{"Kind":"mesh"}`, "success: config-entry mesh/mesh"},
		{"DELETE /v1/config/service-defaults/web", "", "success: config-entry service-defaults/web"},
		{"POST /v1/connect/intentions", `{"SourceName":"a","DestinationName":"b","Action":"deny"}`,
			"success: intention a => b ID"},
		{"DELETE /v1/connect/intentions/{id}", "", "success: intention a => b ID"},
		{"PUT /v1/connect/intentions/exact?source=a&destination=c", `{"SourceName":"x","Action":"deny"}`,
			"success: intention a => c"},
		{"PUT /v1/acl/policy", `{"Name":"p","Description":"5ec2e7"}`, "success: policy p ID"},
		{"PUT /v1/acl/policy", `{"Name":"p"}`, "failed: policy p"},
		{"DELETE /v1/acl/policy/{id}", "", "success: policy ID"},
		{"PUT /v1/acl/role", `{"Name":"r"}`, "success: role r ID"},
		{"PUT /v1/acl/token", `{"Name":"ci","SecretID":"` + secret + `"}`, "success: token ci ID"},
		{"PUT /v1/acl/token/{id}/clone", `{"Name":"cd"}`, "success: token ID, token cd ID"},
		{"DELETE /v1/acl/token/{id}", "", "success: token ID"},
		{"PUT /v1/acl/auth-method", `{"Name":"m","Type":"none","Config":{"a":"5ec2e7"}}`, "failed: auth-method m"},
		{"PUT /v1/acl/binding-rule", `{"AuthMethod":"m","BindType":"role","BindName":"r"}`, "failed: binding-rule r"},
		{"PUT /v1/operator/autopilot/configuration?cas=99", `{}`, "refused: autopilot"},
		{"DELETE /v1/operator/raft/peer?id=s3", "", "success: server s3"},
		{"POST /v1/operator/keyring", `{"Key":"NWVjMmU3NWVjMmU3NWVjMg=="}`, "success: gossip-key"},
		{"POST /v1/peering/token", `{"PeerName":"far"}`, "success: peering far"},
		{"POST /v1/peering/establish", `{"PeerName":"far","PeeringToken":"5ec2e7"}`, "failed: peering far"},
		{"PUT /v1/agent/service/register", `{"Name":"web","ID":"web1","Token":"5ec2e7","Connect":{"SidecarService":{}}}`,
			"success: service web web1 here, service web-sidecar-proxy here"},
		{"PUT /v1/agent/check/register", `{"Name":"c","ServiceID":"web1","TTL":"1s"}`, "success: check c c here web1"},
		{"PUT /v1/agent/token/agent", `{"Token":"` + secret + `"}`, "success: agent-token agent here"},
		{"PUT /v1/agent/maintenance?enable=true", "", "success: node here"},
		{"PUT /v1/history/undo", `{"DryRun":true}`, "failed: undo-dry-run history 0"},
		{"PUT /v1/history/undo?dry-run", `{}`, "failed: undo-dry-run history 0"},
		{"PUT /v1/history/revert", `{"Prefix":"shop/","At":"never"}`, "failed: revert-tree key shop/"},
		{"PUT /v1/agent/force-leave/n", "", "failed: node n"},
	} {
		line, got := auditOf(t, k, Config{}, strings.ReplaceAll(c[0], "{id}", id), c[1])
		require.Equal(t, c[2], anyUUID.ReplaceAllString(inShort(got), "ID"), "%s %s: %s", c[0], c[1], line)
		require.NotContains(t, line, "5ec2e7")
		require.NotContains(t, line, "NWVjMmU3")
		id = cmp.Or(anyUUID.FindString(inShort(got)), id)
	}
}

// The responses to these have the secret, and that of a bootstrap has it as its ID.
func TestAuditNamesNewTokensByAccessor(t *testing.T) {
	t.Parallel()
	made := &catalog.Answer{Value: []*catalog.Token{{AccessorID: "accessor", SecretID: "5ec2e7"}}}
	f := &fake{resp: &wire.Response{Result: &catalog.Result{OK: true, Record: made}}}
	for _, c := range [][3]string{
		{"PUT /v1/acl/bootstrap", "", "success: token accessor"},
		{"POST /v1/acl/login", `{"AuthMethod":"m","BearerToken":"5ec2e7"}`, "success: auth-method m, token accessor"},
		{"POST /v1/acl/oidc/callback", `{"AuthMethod":"m","State":"5ec2e7","Code":"5ec2e7"}`,
			"success: auth-method m, token accessor"},
	} {
		line, got := auditOf(t, f, Config{}, c[0], c[1])
		require.Equal(t, c[2], inShort(got))
		require.NotContains(t, line, "5ec2e7")
	}
}

func TestAuditTellsErrorsApart(t *testing.T) {
	t.Parallel()
	for code, want := range map[wire.Code]audit.Outcome{wire.Denied: audit.Denied, wire.NoLeader: audit.Failed,
		wire.Busy: audit.Failed, wire.Unknown: audit.Unknown} {
		f := &fake{resp: &wire.Response{Code: code, Err: "no"}}
		_, got := auditOf(t, f, Config{}, "PUT /v1/txn?dc=far", `[{"KV":{"Verb":"delete","Key":"a"}}]`)
		require.Equal(t, fmt.Sprintf("%s: delete key a %[1]s", want), inShort(got))
		require.Equal(t, "far", got.Datacenter)
	}
}

// Each route that changes something has a subject and an outcome, even if the agent refuses it before its handler runs.
func TestAuditCoversAllWrites(t *testing.T) {
	t.Parallel()
	var silent []string
	cfg := Config{Writers: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}}
	for _, r := range endpoint.Routes() {
		method, path := r.Method, r.Pattern
		if method == http.MethodGet {
			continue
		}
		if _, got := auditOf(t, &fake{}, cfg, method+" "+path, ""); got.Outcome == "" {
			silent = append(silent, path)
		} else {
			require.Equal(t, audit.Denied, got.Outcome, path)
			require.NotEmpty(t, got.Subjects[0].Kind, path)
		}
	}
	require.ElementsMatch(t, []string{"/v1/stream", "/v1/agent/connect/authorize", "/v1/acl/oidc/auth-url",
		"/v1/acl/templated-policy/preview/{name}", "/v1/internal/acl/authorize", "/v1/internal/ui/proofread",
		"/v1/discovery-chain/{service}"}, silent)
}

// Long names do not push the last operation of a transaction out of the record.
func TestAuditRecordsAreBounded(t *testing.T) {
	t.Parallel()
	long := `{"KV":{"Verb":"delete","Key":"` + strings.Repeat("<", 3000) + `"}},`
	line, got := auditOf(t, newKeeper(t), Config{}, "PUT /v1/txn",
		"["+strings.Repeat(long, catalog.MaxTxnOps-1)+`{"KV":{"Verb":"delete-tree","Key":"shop/"}}]`)
	require.Less(t, len(line), 48<<10)
	require.Len(t, got.Subjects, catalog.MaxTxnOps)
	require.Equal(t, "shop/", got.Subjects[catalog.MaxTxnOps-1].Name)

	_, got = auditOf(t, newKeeper(t), Config{}, "PUT /v1/catalog/register",
		`{"Node":"n","Address":"a","Checks":[`+strings.Repeat(`{"Name":"c"},`, 199)+`{"Name":"d"}]}`)
	require.Equal(t, 201, len(got.Subjects)+got.Omitted)
	require.Positive(t, got.Omitted)
}
