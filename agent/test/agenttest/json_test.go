package agenttest

import (
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/agent/cli"
	"concord/agent/cli/command"
	"concord/agent/test/busy"
	"concord/internal/text/escape"
)

// everyClass has a character of each class that some writer escapes: quotes, HTML, controls, DEL, formats, separators,
// the replacement character, and beyond U+FFFF a letter, a tag, an unassigned one and a private one.
const everyClass = "é\"\\<&\x01\x1b\x7f\u0085\u009b\u00a0\u00ad\u200d\u202e\u2028\ufeff\ufffd" +
	"\U0001f3f4\U000e0067\U0001faff\U0010fffd."

// jwtSettings are those of an auth method that needs no other server.
const jwtSettings = `{"JWTValidationPubKeys":["-----BEGIN PUBLIC KEY-----\n` +
	`MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEDKX2CIiT+mVxBF3js3zWi+QgEXkT\n` +
	`IZaOQDZHBzJAfWPCWKEDEScmzhF3tWhs7E8GpemwlJULMKz+Pr+96zOb3A==\n-----END PUBLIC KEY-----"]}`

// jsonCommands print JSON. TEXT stands for everyClass, and $id for the ID of the last record that was printed.
var jsonCommands = []struct {
	verb, args string
	plain      bool // everyClass does not appear in it
}{
	{verb: "acl policy create", args: "-name=p -description=TEXT -rules=operator=\"read\""},
	{verb: "acl policy update", args: "-name=p"},
	{verb: "acl policy read", args: "-name=p"},
	{verb: "acl policy list"},
	{verb: "acl role create", args: "-name=r -description=TEXT -policy-name=p"},
	{verb: "acl role update", args: "-id=$id"},
	{verb: "acl role read", args: "-name=r"},
	{verb: "acl role list"},
	{verb: "acl token create", args: "-description=TEXT -policy-name=p"},
	{verb: "acl token update", args: "-accessor-id=$id"},
	{verb: "acl token read", args: "-accessor-id=$id"},
	{verb: "acl token clone", args: "-accessor-id=$id"},
	{verb: "acl token list"},
	{verb: "acl auth-method create", args: "-name=m -type=jwt -description=TEXT -config=@$method"},
	{verb: "acl auth-method update", args: "-name=m"},
	{verb: "acl auth-method read", args: "-name=m"},
	{verb: "acl auth-method list"},
	{verb: "acl binding-rule create", args: "-method=m -bind-type=role -bind-name=r -description=TEXT"},
	{verb: "acl binding-rule update", args: "-id=$id"},
	{verb: "acl binding-rule read", args: "-id=$id"},
	{verb: "acl binding-rule list"},
	{verb: "acl templated-policy list", plain: true},
	{verb: "acl templated-policy read", args: "-name=builtin/dns", plain: true},
	{verb: "acl templated-policy preview", args: "-name=builtin/dns", plain: true},
	{verb: "config read", args: "-kind=service-defaults -name=web"},
	{verb: "connect ca get-config", plain: true},
	{verb: "connect envoy", args: "-bootstrap -proxy-id=web-sidecar-proxy -admin-access-log-path=TEXT"},
	{verb: "doctor", args: "-token=" + RootToken},
	{verb: "history", args: "-kind=key"},
	{verb: "history show", args: "$key"},
	{verb: "history undo", args: "-dry-run $entry"},
	{verb: "history status", plain: true},
	{verb: "kv export"},
	{verb: "kv history", args: "TEXT", plain: true},
	{verb: "kv revert", args: "-dry-run -to=$index TEXT"},
	{verb: "operator autopilot state"},
	{verb: "operator upgrade status", plain: true},
	{verb: "operator top", args: "-by=name", plain: true},
	{verb: "peering generate-token", args: "-name=east -meta=a=TEXT", plain: true},
	{verb: "peering read", args: "-name=east"},
	{verb: "peering list"},
	{verb: "peering exported-services", args: "-name=east", plain: true},
	{verb: "query read", args: "q"},
	{verb: "services exported-services"},
	{verb: "explain", args: "web", plain: true},
	{verb: "snapshot copies", plain: true},
	{verb: "snapshot status", plain: true},
	{verb: "snapshot restore", args: "-dry-run $snapshot", plain: true},
	{verb: "snapshot decode", args: "$snapshot"},
	{verb: "snapshot inspect", args: "-kvdetails $snapshot"},
	{verb: "version", plain: true},
	{verb: "watch", args: "-type=key -key=TEXT"},
}

// jsonElsewhere need another kind of agent or cluster. They print with the same functions.
var jsonElsewhere = []string{"acl bootstrap", "migrate check", "services imported-services", "snapshot undo",
	"gossip info", "gossip members", "gossip query"}

// jsonFlag is the flag with which a command prints JSON; empty: it has none.
func jsonFlag(verb string) string {
	help := command.Commands(cli.Streams{})[verb].Help()
	switch {
	case strings.Contains(help, "\n  -format\n"):
		return "-format=json"
	case strings.Contains(help, "\n  -json\n"):
		return "-json"
	}
	return ""
}

func TestEveryCommandWithAJSONFlagHasACase(t *testing.T) {
	t.Parallel()
	tested := jsonElsewhere
	for _, c := range jsonCommands {
		tested = append(tested, c.verb)
	}
	for verb := range command.Commands(cli.Streams{}) {
		if jsonFlag(verb) != "" {
			require.Contains(t, tested, verb, "add it to jsonCommands")
		}
	}
}

func TestJSONOutputKeepsEveryClassOfCharacter(t *testing.T) {
	busy.Excuse(t, "it takes the newest change for its own")
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1, ACL: true, Config: "ports { grpc = 8502 }"}).Servers[0]
		values := plantEveryClass(w, a)
		for _, c := range jsonCommands {
			rest := os.Expand(c.args, func(name string) string { return values[name] })
			args := strings.Fields(c.verb + " " + jsonFlag(c.verb) + " " + rest)
			for i := range args {
				args[i] = strings.ReplaceAll(args[i], "TEXT", everyClass)
			}
			var stdout strings.Builder
			a.command(cli.Streams{Out: &stdout, Err: w.Output()}, args)
			out := stdout.String()
			require.Equal(w, escape.Controls(out, "\n\t"), out, "%s can control a terminal", c.verb)
			var all []any
			for d := json.NewDecoder(strings.NewReader(out)); ; {
				var v any
				err := d.Decode(&v)
				if err == io.EOF {
					break
				}
				if !assert.NoError(w, err, "%s: %.1000s", c.verb, out) {
					break
				}
				all = append(all, v)
			}
			require.NotEmpty(w, all, c.verb)
			assert.True(w, c.plain || strings.Contains(fmt.Sprint(all), everyClass), "%s: %.1000s", c.verb, out)
			if record, ok := all[0].(map[string]any); ok {
				if values["id"], ok = record["AccessorID"].(string); !ok {
					values["id"], _ = record["ID"].(string)
				}
			}
		}

		backup := filepath.Join(w.TempDir(), "keys.json")
		require.NoError(w, os.WriteFile(backup, []byte(a.run("kv", "export")), 0o600))
		a.run("kv", "delete", everyClass)
		a.run("kv", "import", "@"+backup)
		require.Equal(w, "value\n", a.run("kv", "get", everyClass))
	})
}

// plantEveryClass stores everyClass in a record of each kind, and returns the values that jsonCommands refer to.
func plantEveryClass(w *World, a *Agent) map[string]string {
	quoted, err := json.Marshal(everyClass)
	require.NoError(w, err)
	a.Config = append(a.Config, fmt.Sprintf("node_meta { a = %q }", everyClass))
	a.Restart()
	a.awaitLeader()
	a.Put("/v1/kv/first", "")
	values := map[string]string{"index": a.Must("GET", "/v1/kv/first", "").Index(),
		"snapshot": filepath.Join(w.TempDir(), "backup.snap"), "method": filepath.Join(w.TempDir(), "method.json")}
	require.NoError(w, os.WriteFile(values["method"], []byte(jwtSettings), 0o600))
	a.Put("/v1/kv/"+url.PathEscape(everyClass), "value")
	for _, request := range []string{
		`PUT /v1/config {"Kind":"service-defaults","Name":"web","Meta":{"a":TEXT}}`,
		`PUT /v1/config {"Kind":"exported-services","Name":"default",
			"Services":[{"Name":TEXT,"Consumers":[{"Peer":"east"}]}]}`,
		`PUT /v1/agent/service/register {"Name":"web","Port":80,"Connect":{"SidecarService":{"Check":{"TTL":"1h"}}}}`,
		`PUT /v1/catalog/register {"Node":"n","Address":"10.9.9.9","Service":{"Service":TEXT},
			"Check":{"Name":"down","Status":"critical","ServiceID":TEXT}}`,
		`POST /v1/query {"Name":"q","Service":{"Service":"web","Tags":[TEXT]}}`,
	} {
		words := strings.SplitN(strings.ReplaceAll(request, "TEXT", string(quoted)), " ", 3)
		a.Must(words[0], words[1], words[2])
	}
	values["key"] = fmt.Sprint(a.lastRecord("kind=key").Index)
	values["entry"] = fmt.Sprint(a.lastRecord("kind=entry").Index)
	w.await("the node's metadata in autopilot's state", func() bool {
		return strings.Contains(a.Try("GET", "/v1/operator/autopilot/state", "").Body, "\U0001f3f4")
	})
	require.NoError(w, os.WriteFile(values["snapshot"], []byte(a.Get("/v1/snapshot")), 0o600))
	return values
}
