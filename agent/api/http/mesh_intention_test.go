package httpapi

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/wire"
	"concord/catalog"
)

// An unknown field would change what an intention allows.
func TestBodiesOfIntentions(t *testing.T) {
	t.Parallel()
	const exact = "/v1/connect/intentions/exact?source=a&destination=b"
	for _, c := range []struct {
		method, path, body string
		status             int
		want               string
	}{
		{"PUT", exact, `{"Action":"allow","Permision":[]}`, 400, `unknown field "Permision"`},
		{"PUT", exact, `{"Permissions":[{"Action":"allow","HTPP":{}}]}`, 400, `unknown field "HTPP"`},
		{"POST", "/v1/connect/intentions", `{"SourceName":"a","DestinationName":"b","action":"allow","x":1}`, 500,
			`unknown field "x"`},
		{"PUT", exact, `{"Action":"allow"}`, 200, "true"},
		{"PUT", exact, `{"Action":"allow","DefaultAddr":"","DefaultPort":0}`, 200, "true"},
		{"PUT", exact, `{"Action":"allow","SourceNS":"ns"}`, 400, "Invalid SourceNS(ns): Namespaces is a Consul Enterprise"},
		{"PUT", exact, `{"Action":"allow","DestinationPartition":"p"}`, 400, "Partitions are a Consul Enterprise feature"},
		{"PUT", "/v1/connect/intentions/exact?source=default/a&destination=b", `{"SourceNS":"default","Action":"allow"}`, 200,
			"true"},
		{"POST", "/v1/connect/intentions", `{"SourceNS":"ns","SourceName":"a","DestinationName":"b","Action":"allow"}`, 400,
			"Invalid SourceNS(ns)"},
	} {
		f := &fake{respond: func(r *wire.Request) *wire.Response {
			if r.Read != nil {
				return &wire.Response{Answer: &catalog.Answer{Value: []*catalog.ConfigEntry{}}}
			}
			return &wire.Response{Result: &catalog.Result{OK: true}}
		}}
		w := serveFor(t.Context(), Config{Config: endpoint.Config{Connect: true}}, f, c.method, c.path, c.body)
		require.Equal(t, c.status, w.Code, w.Body)
		require.Contains(t, w.Body.String(), c.want)
	}
}

// Between the read and the write of an entry another client may have changed it.
func TestIntentionsAreWrittenAgain(t *testing.T) {
	t.Parallel()
	const text = `{"Kind":"service-intentions","Name":"b","Sources":[{"Name":"c","Action":"deny","Type":"consul"}]}`
	index, wrote := uint64(7), []string(nil)
	f := &fake{respond: func(r *wire.Request) *wire.Response {
		if r.Read != nil {
			return &wire.Response{Answer: &catalog.Answer{Value: []*catalog.ConfigEntry{{Kind: "service-intentions",
				Name: "b", Text: text, RaftIndex: catalog.RaftIndex{ModifyIndex: index}}}}}
		}
		cmd, err := wire.DecodeCommand(r.Command)
		require.NoError(t, err)
		w := cmd.(*catalog.WriteConfigEntry)
		require.True(t, w.CAS)
		require.Equal(t, index, w.Entry.ModifyIndex)
		index++
		wrote = append(wrote, w.Entry.Text)
		return &wire.Response{Result: &catalog.Result{OK: len(wrote) == 3}}
	}}
	w := serveFor(t.Context(), Config{Config: endpoint.Config{Connect: true}}, f, http.MethodPut,
		"/v1/connect/intentions/exact?source=a&destination=b", `{"Action":"allow"}`)
	require.Equal(t, 200, w.Code, w.Body)
	require.Len(t, wrote, 3)
	require.Equal(t, 2, strings.Count(wrote[2], `"Precedence":9`), wrote[2])
}
