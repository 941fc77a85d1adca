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
	const local, many, large = `{"Agent":"a","Address":"::1",`, `"Requests":9000}`, `"Requests":10,"Bytes":40960000}`
	at := func(requests string) string {
		return `[{"Node":"a.dc1","Address":"::1","Requests":[{` + requests + `}]}]`
	}
	for rows, want := range map[string]string{
		flooding: `[{"Node":"web.dc1","Address":"10.0.0.7","Requests":[{"UserAgent":"","Rate":50}]}]`,
		`{"Agent":"w.dc2","Remote":true,"Address":"unix","Accessor":"t","Requests":9000,"Writes":9000}`: `[
			{"Accessor":"t","Node":"w.dc2","Address":"unix","Requests":[{"UserAgent":"","Rate":50}]}]`,
		`{"Agent":"a","Address":"10.0.0.7","Requests":4000},{"Agent":"b","Address":"10.0.0.7","Requests":4000}`: `[
			{"Address":"10.0.0.7","Requests":[{"UserAgent":"","Rate":50}]}]`,
		local + `"Accessor":"*","Method":"KVS.List","Name":"key:a/",` + large: at(
			`"UserAgent":"","Method":"KVS.List","Name":"key:a/","ByteRate":204800`),
		local + `"Method":"KVS.Get","Name":"key:a",` + many: at(`"UserAgent":"","Method":"KVS.Get","Name":"key:a","Rate":50`),
		local + `"UserAgent":"u","Method":"KVS.Get","Name":"key:<hidden>",` + many: at(
			`"UserAgent":"u","Method":"KVS.Get","Rate":50`),
		local + `"UserAgent":"u","Method":"*","Name":"*",` + many: at(`"UserAgent":"u","Rate":50`),
	} {
		found := Cluster(t.Context(), map[string]API{"1": loaded(t, "", rows)})
		got, err := json.Marshal(found[0].Entry.Overrides)
		require.NoError(t, err)
		require.JSONEq(t, want, string(got))
	}
	for _, rows := range []string{
		local + `"Method":"KVS.Get","Name":"key:a/",` + many,
		local + `"Method":"KVS.Get","Name":"key:<hidden>",` + large,
		local + `"UserAgent":"Go-http-client/1.1","Method":"Health.ServiceNodes","Name":"service:db",` + large,
		local + `"Accessor":"00000000-0000-0000-0000-000000000002",` + many,
		local + `"Accessor":"t",` + many + "," + local + `"Accessor":"t","UserAgent":"u","Requests":1}`,
		local + `"UserAgent":"u","Method":"Session.Renew",` + many,
		local + `"UserAgent":"*",` + many,
		local + `"UserAgent":"u","Requests":4000},` + local + `"UserAgent":"v","Requests":4000}`,
	} {
		found := Cluster(t.Context(), map[string]API{"1": loaded(t, "", rows)})
		require.Equal(t, "client-floods-unnamed", found[0].Name, rows)
		require.Nil(t, found[0].Entry)
	}
	require.Empty(t, Cluster(t.Context(), map[string]API{"1": loaded(t, "",
		local+`"Requests":4000},{"Agent":"b","Address":"::1","Requests":4000}`)}))
}

func TestTheEntryReplacesNone(t *testing.T) {
	t.Parallel()
	f := loaded(t, `{"Name":"client-web-dc1-10-0-0-7","Mode":"permissive"}`, flooding)
	require.Equal(t, "client-web-dc1-10-0-0-7-2", Cluster(t.Context(), map[string]API{"1": f})[0].Entry.Name)
}

// refusing is an agent whose servers refuse most writes, and some reads.
func refusing(t *testing.T) fake {
	f := sound(t, "a")
	f["/v1/operator/clients"] = `{"Seconds":10,"Total":{"Writes":322},
		"Clients":[{"Writes":322,"Refusals":309},{"Refusals":5}]}`
	return f
}
