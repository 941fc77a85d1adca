package httpapi

import (
	"encoding/json"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/wire"
	"concord/catalog"
)

// undoingServers have one change to take back, and count the commands that do so.
func undoingServers(subject catalog.Undone, writes *int) *fake {
	result := func(v any) *wire.Response {
		return &wire.Response{Result: &catalog.Result{OK: true, Record: &catalog.Answer{Value: v}}}
	}
	receipts := map[wire.WriteID]bool{}
	return &fake{respond: func(req *wire.Request) *wire.Response {
		switch u, isUndo := req.Asked.(*catalog.Undo); {
		case req.Read != nil:
			return answer(&catalog.Reverted{})
		case receipts[req.Write.ID]:
		case req.Command == nil:
			return &wire.Response{Code: wire.Missing}
		case !isUndo:
			*writes++
			return result(&catalog.Reverted{})
		case *writes > 0:
			return result(&catalog.Undone{Error: &catalog.HistoryError{Reason: catalog.HistoryConflict}})
		case !u.DryRun:
			*writes++
			receipts[req.Write.ID] = req.Write.HasID()
		}
		return result(&subject)
	}}
}

func TestDryRunAsParameter(t *testing.T) {
	t.Parallel()
	for path, body := range map[string]string{"undo": `{"Index": 5, "DryRun": false}`, "revert": `{"Key": "k", "At": 5}`} {
		for query, want := range map[string]int{"dry-run": 0, "dry-run=true": 0, "dry-run=false": 1, "other": 1} {
			writes := 0
			w := serve(t, undoingServers(catalog.Undone{}, &writes), "PUT", "/v1/history/"+path+"?"+query, body)
			require.Equal(t, 200, w.Code, w.Body)
			require.Equal(t, want, writes, "%s?%s", path, query)
		}
	}
}

func TestHistoryWritesNoBlockedSubject(t *testing.T) {
	t.Parallel()
	policy := catalog.Undone{Kind: "policy", Name: "p", ID: "12"}
	intentions := catalog.Undone{Kind: "entry", Name: "service-intentions/db"}
	for _, c := range []struct {
		blocked, revert string
		undo            catalog.Undone
		status          int
	}{
		{blocked: "/v1/acl", undo: policy, status: 403},
		{blocked: "/v1/acl/policy/12", undo: policy, status: 403},
		{blocked: "/v1/acl/policy/13", undo: policy, status: 200},
		{blocked: "/v1/acl/role", undo: policy, status: 200},
		{blocked: "/v1/acl/role", undo: catalog.Undone{Kind: "role", Name: "r", ID: "12"}, status: 403},
		{blocked: "/v1/acl", undo: intentions, status: 200},
		{blocked: "/v1/config", undo: intentions, status: 403},
		{blocked: "/v1/connect/intentions", undo: intentions, status: 403},
		{blocked: "/v1/connect/intentions", undo: catalog.Undone{Kind: "entry", Name: "mesh/mesh"}, status: 200},
		{blocked: "/v1/config/mesh", undo: catalog.Undone{Kind: "entry"}, status: 403}, // the token may not read it
		{blocked: "/v1/kv", revert: `"Key": "a"`, status: 403},
		{blocked: "/v1/kv/a/b", revert: `"Key": "a"`, status: 200},
		{blocked: "/v1/kv/a/b", revert: `"Prefix": "a"`, status: 403},
		{blocked: "/v1/kv/a/b", revert: `"Prefix": "a/b/c"`, status: 403},
		{blocked: "/v1/kv/a/b", revert: `"Prefix": "a/c"`, status: 200},
	} {
		path, body, writes := "/v1/history/undo", `{"Index": 5}`, 0
		if c.revert != "" {
			path, body = "/v1/history/revert", `{"At": 5, `+c.revert+`}`
		}
		for _, query := range []string{"?dry-run", ""} {
			w := serveFor(t.Context(), Config{Config: endpoint.Config{Blocked: []string{c.blocked}}}, undoingServers(c.undo, &writes), "PUT", path+query, body)
			require.Equal(t, c.status, w.Code, "%+v: %s", c, w.Body)
		}
		require.Equal(t, c.status == 200, writes > 0, c)
	}
}

func TestRepeatedUndoBesideBlockedEndpoints(t *testing.T) {
	t.Parallel()
	writes := 0
	s := New(Config{Config: endpoint.Config{Blocked: []string{"/v1/config"}}}, undoingServers(catalog.Undone{Kind: "role", ID: "12"}, &writes), unforgiving())
	send := func(key string) int {
		w, r := httptest.NewRecorder(), httptest.NewRequest("PUT", "/v1/history/undo", strings.NewReader(`{"Index": 5}`))
		r.Header.Set("Idempotency-Key", key)
		s.ServeHTTP(w, r)
		return w.Code
	}
	require.Equal(t, []int{200, 200, 409}, []int{send("a"), send("a"), send("b")})
	require.Equal(t, 1, writes)
}

func TestHistoryShowsNoBlockedValue(t *testing.T) {
	t.Parallel()
	hidden, shown := catalog.OldValue{Old: json.RawMessage(`"hidden"`)}, catalog.OldValue{Old: json.RawMessage(`"shown"`)}
	f := &fake{resp: answer(&catalog.HistoryPage{Records: []*catalog.HistoryRecord{
		{Kind: "policy", Name: "p", ID: "12", NewValue: catalog.NewValue{New: hidden.Old}},
		{Kind: "key", Name: "a/b", OldValue: hidden},
		{Kind: "entry", Name: "mesh/mesh", OldValue: shown},
		{Kind: "key", Name: "a/", Keys: []catalog.HistoryKey{{Name: "a/b", OldValue: hidden}, {Name: "a/c", OldValue: shown}}},
	}})}
	list := func(blocked ...string) string {
		return serveFor(t.Context(), Config{Config: endpoint.Config{Blocked: blocked}}, f, "GET", "/v1/history?diff", "").Body.String()
	}
	body := list("/v1/acl", "/v1/kv/a/b")
	require.NotContains(t, body, "hidden")
	require.Equal(t, 2, strings.Count(body, "shown"))
	require.Equal(t, 3, strings.Count(list(), "hidden"), "other readers share the records")
}

func TestPurgeIsNotTakenForADryRun(t *testing.T) {
	t.Parallel()
	w := serve(t, undoingServers(catalog.Undone{}, new(0)), "DELETE", "/v1/history?prefix=a&dry-run", "")
	require.Equal(t, 400, w.Code)
	require.Contains(t, w.Body.String(), "no dry run")
}
