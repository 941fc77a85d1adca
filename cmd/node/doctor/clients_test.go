package doctor

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	flooding        = `{"Agent":"web","Address":"10.0.0.7","Requests":9000}`
	limitOfFlooding = `{"Name":"mine","Mode":"enforcing","Overrides":[{"Node":"web.dc1","Address":"10.0.0.7","ReadRate":9}]}`
)

// loaded is an agent whose servers had 10,000 requests in ten seconds.
func loaded(t *testing.T, entries, rows string) fake {
	f := sound(t, "a")
	f["/v1/operator/clients"] = `{"Seconds":10,"Total":{"Requests":10000},"Clients":[` + rows + `]}`
	f["/v1/config/control-plane-request-limit"] = "[" + entries + "]"
	return f
}

func TestTheEntryIsNarrow(t *testing.T) {
	t.Parallel()
	for rows, want := range map[string]string{
		flooding: `[{"Node":"web.dc1","Address":"10.0.0.7","ReadRate":50}]`,
		`{"Agent":"w.dc2","Remote":true,"Address":"unix","Accessor":"t","Requests":9000,"Writes":9000}`: `[
			{"Accessor":"t","Node":"w.dc2","Address":"unix","WriteRate":50}]`,
		`{"Agent":"a","Address":"::1","Accessor":"*","Requests":10,"Bytes":40960000}`: `[
			{"Node":"a.dc1","Address":"::1","ReadRate":1}]`,
		`{"Agent":"a","Address":"10.0.0.7","Requests":4000},{"Agent":"b","Address":"10.0.0.7","Requests":4000}`: `[
			{"Address":"10.0.0.7","ReadRate":50}]`,
		`{"Agent":"a","Address":"::1","Requests":4000},{"Agent":"b","Address":"::1","Requests":4000}`: "",
	} {
		found := Cluster(t.Context(), map[string]API{"1": loaded(t, "", rows)})
		if want == "" {
			require.Empty(t, found)
			continue
		}
		got, err := json.Marshal(found[0].Entry.Overrides)
		require.NoError(t, err)
		require.JSONEq(t, want, string(got))
	}
}

func TestTheEntryReplacesNone(t *testing.T) {
	t.Parallel()
	f := loaded(t, `{"Name":"client-web-dc1-10-0-0-7","Mode":"permissive"}`, flooding)
	require.Equal(t, "client-web-dc1-10-0-0-7-2", Cluster(t.Context(), map[string]API{"1": f})[0].Entry.Name)
}
