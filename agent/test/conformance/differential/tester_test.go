package differential

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/conformance/differences"
)

// losesFlags is a proxy with a bug: it drops the flags of the key app/b from responses.
type losesFlags struct{ http.RoundTripper }

func (p losesFlags) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := p.RoundTripper.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	changed := strings.ReplaceAll(string(text), `"Key":"app/b","Flags":7`, `"Key":"app/b","Flags":0`)
	resp.Body = io.NopCloser(strings.NewReader(changed))
	return resp, err
}

// TestPlantedDifference compares Concord with itself, without any rule.
func TestPlantedDifference(t *testing.T) {
	t.Parallel()
	program := concordProgram(t)
	tester := newTester(nil, time.Hour)
	tester.use(startSide(t, program, true, strictness()), startSide(t, program, true, strictness()))
	put := func(key string, params ...string) operation {
		return operation{verb: "PUT", target: "kv/" + key, params: params, body: "v", at: "dc2-client", token: "management"}
	}
	sequence := append(sequences(tester.agents, 0).Example(1), put("app/a", "flags=7"),
		put("app/b", "flags=7", "dc=dc2"), put("other"))
	found, err := tester.try(sequence)
	require.NoError(t, err)
	require.Empty(t, found, "equal programs")

	tester.consul.client.Transport = losesFlags{tester.consul.client.Transport}
	found, err = tester.try(sequence[len(sequence)-6:])
	require.NoError(t, err)
	require.Len(t, found, 1)
	require.True(t, found[0].repeated)
	require.Equal(t, `  curl -s -H "X-Consul-Token: $management" -X PUT "$dc2_client/v1/kv/app/b?flags=7" --data-binary 'v'
  curl -s -H "X-Consul-Token: $management" -X GET "$dc2_client/v1/kv/?recurse"
on GET /v1/kv/?recurse at dc2-client as management
  body/0/Flags: Concord 7, Consul 0`, found[0].String())

	found, err = tester.try(found[0].sequence)
	require.NoError(t, err)
	require.Empty(t, found, "each kind is reported once")
}

func TestIntendedDifferencesAreListed(t *testing.T) {
	t.Parallel()
	list, err := differences.Load()
	require.NoError(t, err)
	intended, err := readRules(intendedFile, fieldsFile, shapesFile)
	require.NoError(t, err)
	require.NotEmpty(t, intended)
	for _, r := range intended {
		require.NoError(t, list.Explain(r.name))
	}
	_, err = readRules(openFile, oldFile)
	require.NoError(t, err)
}

func TestNoAgentLoadsASidecar(t *testing.T) {
	t.Parallel()
	sidecar := operation{verb: "PUT", target: "agent/service/register", body: `{"Connect":{"SidecarService":{}}}`}
	plain := operation{verb: "PUT", target: "agent/service/register", body: "{}"}
	for _, load := range []operation{{verb: "PUT", target: "agent/reload"}, {verb: command, target: "reload"},
		{verb: restart}, {verb: stop}} {
		require.Equal(t, []operation{plain, load, sidecar},
			withoutReloadedSidecars([]operation{sidecar, plain, load, sidecar}))
	}
}

func TestNoRegistrationEndsMaintenance(t *testing.T) {
	t.Parallel()
	plain := operation{verb: "PUT", target: "agent/service/register"}
	replacing := operation{verb: "PUT", target: plain.target, params: []string{"replace-existing-checks=true"}}
	for _, drain := range []operation{{verb: "PUT", target: "agent/service/maintenance/web1"},
		{verb: command, target: "maint"}} {
		require.Equal(t, []operation{replacing, drain, plain},
			withoutEndedMaintenance([]operation{replacing, drain, replacing}))
	}
}

func TestOnlyVariablesReachTheShell(t *testing.T) {
	t.Parallel()
	require.Equal(t, `"${rule1} \${value.name} \${match(1)} \""`, quoted(`${rule1} ${value.name} ${match(1)} "`))
}

func TestRules(t *testing.T) {
	t.Parallel()
	read := func(text string) (rules, error) {
		file := filepath.Join(t.TempDir(), "rules.txt")
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		return readRules(file)
	}
	r, err := read("# why\nflags\n\ton ^GET /v1/kv/\n\tallow /Flags:\n\ton recurse\n\tnever\n")
	require.NoError(t, err)
	get, flags := operation{verb: "GET", target: "kv/a"}, difference{"body/0/Flags", "7", "0"}
	require.Equal(t, "flags", r.excuse(get, flags))
	require.Empty(t, r.excuse(get, difference{"body/0/Value", "7", "0"}))
	require.Empty(t, r.excuse(operation{verb: "PUT", target: "txn"}, flags))
	require.False(t, r.forbid(get))
	require.True(t, r.forbid(operation{verb: "DELETE", target: "kv/a", params: []string{"recurse"}}))

	for _, bad := range []string{"name\n\tallow x", "name\n\ton (", "\ton .\n\tnever", "name\n\ton .\n\tallow"} {
		_, err = read(bad)
		require.ErrorContains(t, err, "rules.txt:", bad)
	}
}

func TestCompare(t *testing.T) {
	t.Parallel()
	a, b := object{"ID": "a"}, object{"ID": "b"}
	for want, pair := range map[string][2]response{
		"": {{"status": 403, "error": errorText("Permission denied: why")},
			{"status": 403, "error": errorText("rpc error: Permission denied")}},
		`error: Concord "ACL not found", Consul "Permission denied"`: {
			{"error": errorText("ACL not found")}, {"error": errorText("Permission denied")}},
		"status: Concord 400 bad, Consul 200": {
			{"status": 400, "error": errorText("bad\n")}, {"status": 200, "body": a}},
		`body/1: Concord absent, Consul {"ID":"a"}`: {{"body": []any{b}}, {"body": []any{a, b}}},
		`body/0/ID: Concord "a", Consul missing`:    {{"body": []any{a}}, {"body": []any{object{}}}},
		"body/LockIndex: Concord 1, Consul 0": {{"body": object{"LockIndex": 1, "ModifyIndex": "$unmodified"}},
			{"body": object{"LockIndex": 0, "ModifyIndex": "$index"}}},
		"body: Concord [], Consul null": {{"body": []any{}}, {"body": nil}},
	} {
		var got []string
		for _, d := range compare(pair[0], pair[1]) {
			got = append(got, d.String())
		}
		require.Equal(t, want, strings.Join(got, "\n"))
	}
}

func TestServfailIsExcusedOnlyInAnOutage(t *testing.T) {
	t.Parallel()
	intended, err := readRules(intendedFile)
	require.NoError(t, err)
	o := operation{verb: lookup, target: "web.query.consul A", at: "dc2-client"}
	for away, want := range map[bool]string{true: "dns-servfail", false: ""} {
		judge := &tester{rules: intended, concord: &side{away: away}}
		require.Equal(t, want, judge.excuse(o, difference{"status", "SERVFAIL", "NXDOMAIN"}))
	}
}
