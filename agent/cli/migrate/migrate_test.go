package migrate

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/url"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/cli/doctor"
)

// consul is an agent with fixed answers, by their paths. That for a snapshot names a recorded one.
type consul map[string]string

const self, raft, datacenters, snapshot = "/v1/agent/self", "/v1/operator/raft/configuration",
	"/v1/catalog/datacenters", "/v1/snapshot"

func (consul) Address() string { return "there" }

func (c consul) Get(path string, _ url.Values, v any) error {
	return json.Unmarshal([]byte(c[path]), v)
}

func (c consul) Follow(_ context.Context, path string, _ url.Values) (io.ReadCloser, error) {
	if c[path] == "" {
		return nil, errors.New("403")
	}
	return os.Open("../../test/conformance/recorded/snapshots/" + c[path])
}

// healthy is a server that can migrate, with some other answers.
func healthy(name string, others consul) consul {
	c := consul{self: serverSays(name, "dc1", `"SkipLeaveOnInt": true`), datacenters: `["dc1"]`, snapshot: "full.snap",
		raft: `{"Servers": [{"Node": "a", "Voter": true}, {"Node": "b", "Voter": true}]}`}
	maps.Copy(c, others)
	return c
}

func serverSays(name, dc, settings string) string {
	return `{"Config": {"NodeName": "` + name + `", "Datacenter": "` + dc + `", "Server": true, "Version": "1.21.0"},
		"DebugConfig": {"PrimaryDatacenter": "dc1", ` + settings + `}}`
}

func check(t *testing.T, accepted []string, agents ...API) (problems, notes map[string]string) {
	found, err := Check(t.Context(), agents, accepted)
	require.NoError(t, err)
	problems, notes = map[string]string{}, map[string]string{}
	for _, f := range found {
		map[doctor.Severity]map[string]string{doctor.Problem: problems, doctor.Note: notes}[f.Severity][f.Name] = f.What
	}
	return problems, notes
}

func TestNothingInTheWay(t *testing.T) {
	t.Parallel()
	problems, notes := check(t, nil, healthy("a", nil), healthy("b", nil))
	require.Empty(t, problems)
	require.Len(t, notes, 3)
	require.Contains(t, notes["settings-unchecked"], "acl_replication_token")
	require.Contains(t, notes["added-fields"], "ModifyTime")
	require.Contains(t, notes["pause"], "Expect no writes for about")

	_, notes = check(t, nil, healthy("a", nil))
	require.Equal(t, "The settings of these servers were not checked: b.", notes["servers-unchecked"])
}

func TestProblems(t *testing.T) {
	t.Parallel()
	const stays = `"SkipLeaveOnInt": true, `
	for _, c := range []struct {
		answers consul
		want    map[string]string
	}{
		{consul{self: serverSays("a", "dc1", stays+`"LeaveOnTerm": true`)}, map[string]string{"server-leaves": ": a."}},
		{consul{self: serverSays("a", "dc1", `"SkipLeaveOnInt": false`)}, map[string]string{"server-leaves": ": a."}},
		{consul{self: `{"Config": {"NodeName": "c", "Datacenter": "dc1"}, "DebugConfig": {"LeaveOnTerm": true}}`}, nil},
		{consul{self: serverSays("a", "dc1", stays+`"VersionMetadata": "ent"`)}, map[string]string{"enterprise": ": a."}},
		{consul{raft: `{"Servers": [{"Node": "a", "Voter": true}, {"Node": "b"}]}`},
			map[string]string{"single-voter": "only one voter"}},
		{consul{datacenters: `["dc3", "dc1", "dc2"]`},
			map[string]string{"federation": "the primary, dc1, first, and then dc2, dc3."}},
		{consul{self: serverSays("a", "dc2", stays+`"ACLsEnabled": true`), datacenters: `["dc2"]`},
			map[string]string{"federation": "dc1, first, and then dc2.", "tokens-unreplicated": ": a."}},
		{consul{self: serverSays("a", "dc2", stays+`"ACLsEnabled": true, "ACLTokenReplication": true`)},
			map[string]string{"federation": "dc1, first, and then dc2."}},
	} {
		problems, _ := check(t, nil, healthy("a", c.answers))
		require.Len(t, problems, len(c.want), c.answers)
		accepted, notes := check(t, Problems(), healthy("a", c.answers))
		require.Empty(t, accepted)
		for name, text := range c.want {
			require.Contains(t, problems[name], text, name)
			require.Contains(t, notes[name], text, name)
		}
	}
}

// The migration goes on, so this is no problem.
func TestExposedServers(t *testing.T) {
	t.Parallel()
	const denies = `"ACLsEnabled": true, "ACLResolverSettings": {"ACLDefaultPolicy": "deny"}, "BindAddr": "10.0.0.1"`
	const key = `}, "Stats": {"serf_lan": {"encrypted": "true"}`
	for settings, exposed := range map[string]bool{
		denies:       true,
		denies + key: true, // plaintext is still accepted
		denies + `, "StaticRuntimeConfig": {"EncryptVerifyIncoming": true}`:                         true,
		denies + `, "StaticRuntimeConfig": {"EncryptVerifyIncoming": true}` + key:                   false,
		denies + `, "TLS": {"InternalRPC": {"VerifyIncoming": true, "VerifyServerHostname": true}}`: false,
		denies + `, "EncryptVerifyIncoming": true` + key:                                            false,
		denies + `, "VerifyIncomingRPC": true, "VerifyServerHostname": true`:                        false,
		`"ACLsEnabled": true, "ACLDefaultPolicy": "deny", "BindAddr": "0.0.0.0"`:                    true,
		`"ACLsEnabled": true, "ACLDefaultPolicy": "deny", "BindAddr": "127.0.0.1"`:                  false,
	} {
		problems, notes := check(t, nil, healthy("a", consul{self: serverSays("a", "dc1", `"SkipLeaveOnInt": true, `+settings)}))
		require.Empty(t, problems)
		require.Equal(t, exposed, notes["server-exposed"] != "", settings)
	}
}

func TestNoVerdictWithoutAnswers(t *testing.T) {
	t.Parallel()
	for want, agents := range map[string][]API{
		"a management token":       {healthy("a", consul{snapshot: ""})},
		"failed to decompress":     {healthy("a", consul{snapshot: "README.md"})},
		"runs Concord":             {healthy("a", consul{self: `{"Config": {"Version": "1.22.0+concord.3"}}`})},
		"one datacenter at a time": {healthy("a", nil), healthy("b", consul{self: `{"Config": {"Datacenter": "dc2"}}`})},
	} {
		_, err := Check(t.Context(), agents, nil)
		require.ErrorContains(t, err, want)
	}
}

func TestAgentsThatCacheKeys(t *testing.T) {
	t.Parallel()
	d := &datacenter{agents: make([]agent, 2), inMesh: []string{"server", "open", "blocks", "unasked"}}
	d.raft.Servers = []server{{Node: "server"}}
	d.agents[0].Config.NodeName, d.agents[0].DebugConfig.HTTPBlockEndpoints = "open", []string{leafPath + "/db"}
	d.agents[1].Config.NodeName, d.agents[1].DebugConfig.HTTPBlockEndpoints = "blocks", []string{"/v1/agent/connect"}
	require.Empty(t, cachingAgents(d), "without ACLs, anybody gets a key")
	d.agents[0].DebugConfig.ACLsEnabled = true
	require.Contains(t, cachingAgents(d), ": open, unasked.")
}
