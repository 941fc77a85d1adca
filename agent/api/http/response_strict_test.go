package httpapi

import (
	"encoding/json"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/wire"
	"concord/catalog"
)

// Strict clients and others never get each other's copy of a response, whoever asks first.
func TestStrictResponsesAreSharedApart(t *testing.T) {
	t.Parallel()
	list := healthy(2 * sliceOfList)
	for _, n := range list {
		n.Checks = []*catalog.HealthCheck{{StatusSince: time.Now()}}
	}
	f := &fake{resp: answer(list)}
	f.resp.Answer.Copies = madeCopies{}
	s := New(Config{Strict: true}, f, hclog.NewNullLogger())
	for _, query := range []string{"", "?pretty"} {
		for _, fields := range []string{"all", "", "all", ""} {
			w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/v1/health/service/web"+query, nil)
			r.Header.Set("X-Concord-Fields", fields)
			s.ServeHTTP(w, r)
			var got []*catalog.CheckServiceNode
			require.NoError(t, json.Unmarshal(w.Body.Bytes(), &got))
			require.Len(t, got, len(list))
			for _, n := range got {
				require.Equal(t, fields == "", n.Checks[0].StatusSince.IsZero(), query)
			}
		}
	}
}

func TestOrdinaryResponsesAreNotCopied(t *testing.T) {
	e := &catalog.DirEntry{ModifyTime: time.Now()}
	require.Same(t, e, visible(false, e))
	require.Zero(t, testing.AllocsPerRun(100, func() { e = visible(false, e) }))
}

func TestStrictClientKeepsTheNameOfAToken(t *testing.T) {
	t.Parallel()
	stored := catalog.Token{AccessorID: "11111111-1111-1111-1111-111111111111", Name: "deploy"}
	f := &fake{respond: func(req *wire.Request) *wire.Response {
		resp := answer([]*catalog.Token{&stored})
		if w, writes := req.Asked.(*catalog.WriteToken); writes {
			stored, resp.Result = w.Token, &catalog.Result{OK: true, Record: resp.Answer}
		}
		return resp
	}}
	send := func(strict bool, method, body string) string {
		w := serveFor(t.Context(), Config{Config: endpoint.Config{ACLs: true}, Strict: strict}, f, method, "/v1/acl/token/"+stored.AccessorID, body)
		require.Equal(t, 200, w.Code, w.Body)
		return w.Body.String()
	}
	read := send(true, "GET", "")
	require.NotContains(t, read+send(true, "PUT", read), "deploy")
	require.Equal(t, "deploy", stored.Name)
	send(true, "PUT", `{"Name": "other"}`)
	require.Equal(t, "other", stored.Name)
	send(false, "PUT", read)
	require.Empty(t, stored.Name, "a client that sees the name can remove it")
}
