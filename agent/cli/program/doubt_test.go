package program

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/google/uuid"
	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/config"
	"concord/agent/daemon"
	"concord/agent/daemon/admission"
	"concord/agent/node/login"
	"concord/agent/test/testcluster"
	"concord/catalog"
	"concord/internal/loglimit"
)

const (
	root   = "30000000-0000-4000-8000-00000000000a"
	reader = "30000000-0000-4000-8000-00000000000b" // of all services
)

// given begins the answer to input that gives a client something.
const given = "given "

// grantor gives rights to those who bring the right input. All other input is in doubt, in one of seven ways. Each has
// the input, and what the answer or the log says. Where that begins with given, Consul 1.8.7 takes such input, too.
type grantor struct {
	try                                                     func(input string) string
	good                                                    string
	missing, empty, null, mistyped, letters, twice, unknown [2]string
}

// What cannot be decided is refused, and the answer or the log says why.
func TestDoubt(t *testing.T) {
	t.Parallel()
	c := newDoubter(t)
	for name, g := range map[string]grantor{
		"a binding rule, by the claims of a client": {c.logIn, `"team":"ops","kind":"vm"`,
			[2]string{`"team":"ops"`, "the selector uses a claim that the client lacks"},
			[2]string{`"team":"","kind":"vm"`, "the bind name uses a claim that the client lacks"},
			[2]string{`"team":"ops","kind":null`, "the selector uses a claim"},
			[2]string{`"team":["ops"],"kind":"vm"`, "error converting claim 'team' to string"},
			[2]string{`"team":"ops","Kind":"vm"`, "the selector uses a claim"},
			[2]string{`"team":"dev","team":"ops","kind":"vm"`, "duplicate key 'team'"},
			[2]string{`"team":"ops","sort":"vm"`, "the selector uses a claim"}},
		"a binding rule, by a list of the client": {c.member, `"groups":["x"]`,
			[2]string{`"team":"x"`, "no identity"},
			[2]string{`"groups":[""]`, "no identity"},
			[2]string{`"groups":null`, "no identity"},
			[2]string{`"groups":""`, "no identity"},
			[2]string{`"Groups":["x"]`, "no identity"},
			[2]string{`"groups":["x"],"groups":["x"]`, "duplicate key 'groups'"},
			[2]string{`"groups":[["x"]]`, "could not be parsed as string"}},
		"a binding rule, as it is written": {c.send("PUT", "/v1/acl/binding-rule",
			`{"AuthMethod":"none","BindName":"x",%s"Description":""}`),
			`"BindType":"service",`,
			[2]string{``, "no BindType is set"},
			[2]string{`"BindType":"",`, "no BindType is set"},
			[2]string{`"BindType":null,`, "no BindType is set"},
			[2]string{`"BindType":["service"],`, "cannot unmarshal array"},
			[2]string{`"BindType":"Service",`, `unknown BindType "Service"`},
			[2]string{`"BindType":"x","BindType":"service",`, given}, // the last one counts
			[2]string{`"BindType":"group",`, `unknown BindType "group"`}},
		"a selector": {c.send("PUT", "/v1/acl/binding-rule", `{"AuthMethod":"none","BindName":"x",%s"BindType":"service"}`),
			`"Selector":"value.kind == vm",`,
			[2]string{``, given}, // the rule is for everybody
			[2]string{`"Selector":"",`, given},
			[2]string{`"Selector":null,`, given},
			[2]string{`"Selector":["x"],`, "cannot unmarshal array"},
			[2]string{`"Selector":"value.Kind != x",`, given + "maps no claim to value.Kind, so that part of the selector never matches"},
			[2]string{`"Selector":"x","Selector":"kind not in value",`, given + "also matches clients that lack value.kind"},
			[2]string{`"Selector":"kind == vm",`, `Selector "kind" is not valid`}},
		"claim_assertions of auto_config": {c.introduce, `"host":"n1","kind":"vm"`,
			[2]string{`"host":"n1"`, "the selector uses a claim that the client lacks"},
			[2]string{`"host":"","kind":"vm"`, "no identity"},
			[2]string{`"host":"n1","kind":null`, "the selector uses a claim"},
			[2]string{`"host":"n1","kind":{}`, "error converting claim 'kind' to string"},
			[2]string{`"host":"N1","kind":"vm"`, "no identity"},
			[2]string{`"host":"n2","host":"n1","kind":"vm"`, "duplicate key 'host'"},
			[2]string{`"host":"n1","sort":"vm"`, "the selector uses a claim"}},
		"a policy": {c.policy, `key "a" { policy = "read" }`,
			[2]string{`key "a" { }`, `"a" has the policy ""`},
			[2]string{`key "a" { policy = "" }`, `"a" has the policy ""`},
			[2]string{`{"key": {"a": {"policy": null}}}`, `"a" has the policy ""`},
			[2]string{`key "a" { policy = ["read"] }`, "policy must be a string"},
			[2]string{`KEY "a" { Policy = "READ" }`, given},
			[2]string{`key "a" { policy = "read" policy = "write" }`, "was already set"},
			[2]string{`key "a" { policy = "all" }`, `"a" has the policy "all"`}},
		"the name in a policy": {c.policy, `key "a" { policy = "read" }`,
			[2]string{`key { policy = "read" }`, `write key "name"`},
			[2]string{`key "" { policy = "read" }`, given}, // a key without a name
			[2]string{`{"key": null}`, `write key "name"`},
			[2]string{`key = "a"`, `write key "name"`},
			[2]string{`key "A" { policy = "read" }`, given}, // another key
			[2]string{`key "a" "b" { policy = "read" }`, `write key "name"`},
			[2]string{`queue "a" { policy = "read" }`, given}, // a word of a later release, without effect
		},
		"a templated policy": {c.send("PUT", "/v1/acl/token", `{"TemplatedPolicies":[{"TemplateName":"builtin/service"%s}]}`),
			`,"TemplateVariables":{"Name":"web"}`,
			[2]string{``, "Expected: object, given: null"},
			[2]string{`,"TemplateVariables":{"Name":""}`, "has an invalid name"},
			[2]string{`,"TemplateVariables":null`, "Expected: object, given: null"},
			[2]string{`,"TemplateVariables":"web"`, "cannot unmarshal string"},
			[2]string{`,"TemplateVariables":{"Name":"Web"}`, "has an invalid name"},
			[2]string{`,"TemplateVariables":{"Name":"db","Name":"web"}`, given},
			[2]string{`,"TemplateName":"builtin/web"`, "no such ACL templated policy"}},
		"the end of a token": {c.send("PUT", "/v1/acl/token", `{"Description":""%s}`), `,"ExpirationTTL":"1h"`,
			[2]string{``, given}, // it has none
			[2]string{`,"ExpirationTTL":""`, "invalid duration"},
			[2]string{`,"ExpirationTTL":null`, given},
			[2]string{`,"ExpirationTTL":["1h"]`, "ExpirationTTL must be a string"}, // Consul makes a token without an end
			[2]string{`,"ExpirationTTL":"1H"`, "unknown unit"},
			[2]string{`,"ExpirationTTL":"1h","ExpirationTime":"2100-01-01T00:00:00Z"`, "cannot both be set"},
			[2]string{`,"ExpirationTTL":"soon"`, "invalid duration"}},
		"the token of a prepared query": {c.query, `"Token":"` + reader + `",`,
			[2]string{``, "no instances"}, // the client's own token counts
			[2]string{`"Token":"",`, "no instances"},
			[2]string{`"Token":null,`, "no instances"},
			[2]string{`"Token":["` + reader + `"],`, "cannot unmarshal array"},
			[2]string{`"Token":"` + strings.ToUpper(reader) + `",`, "ACL not found"},
			[2]string{`"Token":"x","Token":"` + reader + `",`, given},
			[2]string{`"Token":"30000000-0000-4000-8000-00000000000c",`, "ACL not found"}},
		"a peering token": {c.send("POST", "/v1/peering/establish", `{"PeerName":"east"%s}`), "",
			[2]string{``, "PeeringToken is required"},
			[2]string{`,"PeeringToken":""`, "PeeringToken is required"},
			[2]string{`,"PeeringToken":null`, "PeeringToken is required"},
			[2]string{`,"PeeringToken":["` + c.peering + `"]`, "cannot unmarshal array"},
			[2]string{`,"PeeringToken":"` + strings.ToLower(c.peering) + `"`, "failed to decode token"},
			[2]string{`,"PeeringToken":"` + c.peering + c.peering + `"`, "failed to decode token"},
			[2]string{`,"PeeringToken":"e30="`, "no server addresses"}},
		"a join secret": {c.join, `, "join_secret": "` + c.secret + `"`,
			[2]string{``, "set join_secret_file to"},
			[2]string{`, "join_secret": ""`, "set join_secret_file to"},
			[2]string{`, "join_secret": null`, "set join_secret_file to"},
			[2]string{`, "join_secret": ["` + c.secret + `"]`, "join_secret"},
			[2]string{`, "join_secret": "` + strings.ToLower(c.secret) + `"`, "the remote agent has a different join secret"},
			[2]string{`, "join_secret": "` + c.secret + c.secret + `"`, "must be 32 random bytes"},
			[2]string{`, "join_secret": "` + newSecret() + `"`, "the remote agent has a different join secret"}},
	} {
		if g.good != "" {
			require.Contains(t, g.try(g.good), given, name)
		}
		for doubt, one := range map[string][2]string{"missing": g.missing, "empty": g.empty, "null": g.null,
			"of the wrong type": g.mistyped, "in other letters": g.letters, "given twice": g.twice, "unknown": g.unknown} {
			answer := g.try(one[0])
			why, taken := strings.CutPrefix(one[1], given)
			require.Equal(t, taken, strings.HasPrefix(answer, given), "%s, %s: %s\n%s", name, doubt, one[0], answer)
			require.Contains(t, answer, why, "%s, %s: %s", name, doubt, one[0])
		}
	}
}

// doubter tries input at an agent, and at the door of a closed cluster.
type doubter struct {
	t       *testing.T
	at      string // of the API
	log     *lines
	read    int // bytes of the log
	key     ed25519.PrivateKey
	intro   *daemon.Config // of a server that believes intro tokens
	peering string
	secret  string // of the door
	door    string
}

func newDoubter(t *testing.T) *doubter {
	c := &doubter{t: t, log: &lines{}, secret: newSecret()}
	args := []string{"-dev", "-node=n1", "-dns-port=-1", "-serf-wan-port=-1", "-hcl=ports { grpc = -1, grpc_tls = -1 }",
		"-hcl", fmt.Sprintf(`acl { enabled = true, default_policy = "deny", tokens { initial_management = %q } }`, root)}
	for _, name := range []string{"http", "server", "serf-lan"} {
		args = append(args, fmt.Sprintf("-%s-port=%d", name, port(t)))
	}
	rt, _, err := config.Load(args)
	require.NoError(t, err)
	rt.Agent.Log = hclog.New(&hclog.LoggerOptions{Output: c.log, Level: hclog.Warn})
	p, err := daemon.Start(rt.Agent)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, p.Close()) })
	c.at = "http://" + rt.Agent.HTTPAddrs[0]
	testcluster.Eventually(t, "the first token", func() string {
		if status, answer := c.ask("GET", "/v1/acl/token/self", "", root); status != http.StatusOK {
			return answer
		}
		return ""
	})
	public, key, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	der, err := x509.MarshalPKIXPublicKey(public)
	require.NoError(t, err)
	c.key = key
	c.believe(string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})))
	c.peering = base64.StdEncoding.EncodeToString([]byte(`{"CA":["c"],"ServerAddresses":["a"],"ServerName":"n",` +
		`"PeerID":"p","EstablishmentSecret":"s"}`))
	c.open()
	return c
}

// believe prepares what the tries need.
func (c *doubter) believe(key string) {
	text, err := json.Marshal(key)
	require.NoError(c.t, err)
	settings := `","Type":"jwt","Config":{"JWTValidationPubKeys":[` + string(text) +
		`],"ClaimMappings":{"team":"team","kind":"kind"}}}`
	for _, one := range [][2]string{
		{"/v1/acl/auth-method", `{"Name":"ci` + settings},
		{"/v1/acl/auth-method", `{"Name":"none` + settings}, // nobody uses its rules
		{"/v1/acl/binding-rule", `{"AuthMethod":"ci","BindType":"service","BindName":"${value.team}",` +
			`"Selector":"value.kind != guest"}`},
		{"/v1/acl/policy", `{"Name":"reader","Rules":"service_prefix \"\" { policy = \"read\" } ` +
			`node_prefix \"\" { policy = \"read\" }"}`},
		{"/v1/acl/token", `{"SecretID":"` + reader + `","Policies":[{"Name":"reader"}]}`},
		{"/v1/catalog/register", `{"Node":"n2","Address":"10.0.0.2","Service":{"Service":"db"}}`},
	} {
		status, answer := c.ask("PUT", one[0], one[1], root)
		require.Equal(c.t, http.StatusOK, status, answer)
	}
	rt, _, err := config.Load([]string{"-server", "-node=s", "-bind=127.0.0.1", "-data-dir", c.t.TempDir(), "-config-file",
		written(c.t, "c.json", `{"tls": {"defaults": {"cert_file": "a", "key_file": "b"}}, "auto_config": {"authorization": {
			"enabled": true, "static": {"jwt_validation_pub_keys": [`+string(text)+`],
			"claim_mappings": {"host": "host", "kind": "kind"},
			"claim_assertions": ["value.host == \"${node}\"", "value.kind != guest"]}}}}`)})
	require.NoError(c.t, err)
	c.intro = &rt.Agent
}

func newSecret() string {
	var s admission.Secret
	rand.Read(s[:])
	return s.Text()
}

// open makes a door that has nobody behind it. So it can only tell whether it knows a secret.
func (c *doubter) open() {
	folder := admission.In(c.t.TempDir())
	require.NoError(c.t, os.MkdirAll(string(folder), 0o700))
	text, err := json.Marshal(admission.Invitation{Secret: c.secret, Until: time.Now().Add(time.Hour)})
	require.NoError(c.t, err)
	require.NoError(c.t, os.WriteFile(filepath.Join(string(folder), "invitation.json"), text, 0o600))
	door := &admission.Gatekeeper{Folder: folder, Datacenter: "dc1"}
	require.NoError(c.t, door.Open(hclog.NewNullLogger()))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(c.t, err)
	c.t.Cleanup(func() { l.Close() })
	c.door = l.Addr().String()
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			door.Serve(context.Background(), conn)
		}
	}()
}

// ask sends a request. The answer ends with what the log says of it.
func (c *doubter) ask(method, path, body, token string) (int, string) {
	r, err := http.NewRequestWithContext(c.t.Context(), method, c.at+path, strings.NewReader(body))
	require.NoError(c.t, err)
	r.Header.Set("X-Consul-Token", token)
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(c.t, err)
	return resp.StatusCode, string(text) + c.told()
}

// told is what is new in the log.
func (c *doubter) told() string {
	all := c.log.String()
	defer func() { c.read = len(all) }()
	return all[c.read:]
}

// send puts the input into the body of a request.
func (c *doubter) send(method, path, body string) func(string) string {
	return func(input string) string {
		status, answer := c.ask(method, path, fmt.Sprintf(body, input), root)
		if status == http.StatusOK {
			return given + answer
		}
		return answer
	}
}

func (c *doubter) policy(rules string) string {
	text, err := json.Marshal(rules)
	require.NoError(c.t, err)
	return c.send("PUT", "/v1/acl/policy", `{"Name":"`+uuid.NewString()+`","Rules":%s}`)(string(text))
}

// signed is a JSON Web Token.
func (c *doubter) signed(claims string) string {
	with, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: c.key}, nil)
	require.NoError(c.t, err)
	token, err := with.Sign(fmt.Appendf(nil, `{"iat":%d,%s}`, time.Now().Unix(), claims))
	require.NoError(c.t, err)
	text, err := token.CompactSerialize()
	require.NoError(c.t, err)
	return text
}

func (c *doubter) logIn(claims string) string {
	return c.send("POST", "/v1/acl/login", `{"AuthMethod":"ci","BearerToken":%q}`)(c.signed(claims))
}

// introduce has a server look at the intro token of the agent n1.
func (c *doubter) introduce(claims string) string {
	believed := c.intro.Node.Introductions
	rule, err := believed.Rule("n1")
	require.NoError(c.t, err)
	return c.bound(&believed.Method, rule, claims)
}

// member is a client that gets something for being in any group.
func (c *doubter) member(claims string) string {
	m := c.intro.Node.Introductions.Method // it has the key
	var settings map[string]any
	require.NoError(c.t, json.Unmarshal([]byte(m.Config), &settings))
	settings["ListClaimMappings"] = map[string]string{"groups": "groups"}
	text, err := json.Marshal(settings)
	require.NoError(c.t, err)
	m.Config = catalog.Settings(text)
	return c.bound(&m, &catalog.BindingRule{BindType: catalog.BindNode, BindName: "n",
		Selector: "list.groups is not empty"}, claims)
}

// bound tells whether a rule gives something to a client.
func (c *doubter) bound(m *catalog.AuthMethod, rule *catalog.BindingRule, claims string) string {
	v := login.Verifier{Log: loglimit.New(hclog.New(&hclog.LoggerOptions{Output: c.log}))}
	l, err := v.Login(c.t.Context(), m, []*catalog.BindingRule{rule},
		&login.Proof{Bearer: c.signed(claims)})
	switch {
	case err != nil:
		return err.Error()
	case len(l.Token.NodeIdentities) == 0:
		return "no identity" + c.told()
	}
	return given
}

// query runs a query for a client without a token.
func (c *doubter) query(token string) string {
	status, answer := c.ask("POST", "/v1/query", fmt.Sprintf(`{%s"Name":"q","Service":{"Service":"db"}}`, token), root)
	if status != http.StatusOK {
		return answer
	}
	status, found := c.ask("GET", "/v1/query/q/execute", "", "")
	var made struct{ ID string }
	require.NoError(c.t, json.Unmarshal([]byte(answer), &made))
	_, _ = c.ask("DELETE", "/v1/query/"+made.ID, "", root)
	switch {
	case status != http.StatusOK:
		return found
	case !strings.Contains(found, "10.0.0.2"):
		return "no instances"
	}
	return given
}

// join has a new agent ask at the door.
func (c *doubter) join(secret string) string {
	rt, _, err := config.Load([]string{"-node=n3", "-bind=127.0.0.1", "-data-dir", c.t.TempDir(), "-retry-join", c.door,
		"-config-file", written(c.t, "c.json", `{"secure": true`+secret+`}`)})
	if err != nil {
		return err.Error()
	}
	ctx, enough := context.WithCancel(c.t.Context())
	log := &lines{}
	rt.Agent.Log = hclog.New(&hclog.LoggerOptions{Output: io.MultiWriter(log, writes(enough))})
	require.ErrorIs(c.t, daemon.Enter(ctx, &rt.Agent, *rt.JoinSecret), context.Canceled)
	if strings.Contains(log.String(), "cannot admit agents yet") {
		return given
	}
	return log.String()
}

// writes is called for each line of a log.
type writes func()

func (w writes) Write(p []byte) (int, error) {
	w()
	return len(p), nil
}
