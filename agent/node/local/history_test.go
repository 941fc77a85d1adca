package local

import (
	"encoding/json"
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/internal/prng"
)

// Whatever field a check has, the history gets the same check or none. So a new field fails here until it is sent.
func TestTheHistoryGetsAWholeCheckOrNone(t *testing.T) {
	t.Parallel()
	// The catalog has the first three. The container means nothing without Args, and a new client has its own token.
	// No registration has the last three.
	unsent := []string{"Name", "Notes", "ServiceID", "DockerContainerID", "Token", "SharesHeartbeats", "TCPFallback", "ofAgent"}
	secrets := map[string]any{"Header": map[string][]string{"A": {"b"}}, "Body": "b", "Args": []string{"run"}}
	for f := range reflect.TypeFor[CheckDefinition]().Fields() {
		if slices.Contains(unsent, f.Name) {
			continue
		}
		def := CheckDefinition{ID: "c", Status: catalog.HealthWarning, Interval: 1, FailuresBeforeCritical: 9}
		switch v := reflect.ValueOf(&def).Elem().FieldByIndex(f.Index); {
		case secrets[f.Name] != nil:
			v.Set(reflect.ValueOf(secrets[f.Name]))
		case v.CanInt():
			v.SetInt(7)
		case v.Kind() == reflect.Bool:
			v.SetBool(true)
		default:
			v.SetString(catalog.HealthPassing)
		}
		switch {
		case def.TTL > 0:
			def.Interval = 0
		case def.H2PING != "" || def.H2PingUseTLS: // only the catalog spells out a false one, as the API needs it
			def.H2PING, def.H2PingUseTLS = "host:1", true
		case def.Kind() == "" || def.Args != nil:
			def.TCP = "host:1"
		}
		l := New(Config{}.WithDefaults(), prng.New(0), 0)
		l.members["web"], l.checks["c"] = []key{"c"}, &check{def: def, deleted: true}
		_, sent, _, ok := catalog.CutRecord([]byte(l.definitions("web")))
		if require.Equal(t, secrets[f.Name] == nil, ok, f.Name); !ok {
			continue
		}
		var fields map[string]any
		require.NoError(t, json.Unmarshal(sent, &fields))
		again, err := DecodeService(map[string]any{"Checks": []any{fields}})
		require.NoError(t, err)
		require.Equal(t, []CheckDefinition{def}, again.Checks, f.Name)
	}
}
