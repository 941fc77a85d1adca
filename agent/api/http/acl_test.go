package httpapi

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
)

func withACLs(t *testing.T, b endpoint.Backend, cfg Config, method, path, body string) (int, string) {
	t.Helper()
	cfg.ACLs, cfg.DefaultPolicy = true, "deny"
	w := serveFor(t.Context(), cfg, b, method, path, body)
	return w.Code, w.Body.String()
}

func TestReplicationStatus(t *testing.T) {
	t.Parallel()
	ask := func(r *wire.Replication) string {
		f := &fake{resp: &wire.Response{Reply: &wire.Reply{Replication: r}}}
		code, body := withACLs(t, f, Config{}, http.MethodGet, "/v1/acl/replication", "")
		require.Equal(t, http.StatusOK, code)
		return body
	}
	require.Contains(t, ask(nil), `"Enabled":false`)
	body := ask(&wire.Replication{Source: "dc1", Tokens: true, Running: true, Index: 7,
		Succeeded: int64(1 << 30 * time.Second)})
	require.JSONEq(t,
		`{"Enabled":true,"Running":true,"SourceDatacenter":"dc1","ReplicationType":"tokens","ReplicatedIndex":7,
		"ReplicatedRoleIndex":7,"ReplicatedTokenIndex":7,"LastSuccess":"2004-01-10T13:37:04Z",
		"LastError":"0001-01-01T00:00:00Z","LastErrorMessage":""}`, body)
}

// The index that an operator has written goes into one command. When that has worked, the file is gone.
func TestBootstrapReset(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "acl-bootstrap-reset")
	for text, want := range map[string]uint64{"": 0, "one": 0, " 42\n": 42} {
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		made := []*catalog.Token{{SecretID: "s"}}
		f := &fake{resp: &wire.Response{Result: &catalog.Result{OK: true, Record: &catalog.Answer{Value: made}}}}
		code, body := withACLs(t, f, Config{Config: endpoint.Config{ResetFile: file}}, http.MethodPut, "/v1/acl/bootstrap", "")
		require.Equal(t, http.StatusOK, code, body)
		require.Contains(t, body, `"ID":"s"`)
		c, err := wire.DecodeCommand(f.asked.Command)
		require.NoError(t, err)
		require.Equal(t, want, c.(*catalog.BootstrapACL).Reset)
		_, err = os.Stat(file)
		require.Equal(t, want != 0, os.IsNotExist(err))
	}
}

// A UI offers a new record to a token that may write some name.
func TestAuthorizeAnyName(t *testing.T) {
	t.Parallel()
	r := acl.NewRules()
	r.AddPrefix(acl.Service, "shop-", acl.Rule{Policy: acl.MayRead, Intentions: acl.MayWrite})
	f := &datacenters{rights: map[string]*catalog.Rights{"": catalog.NewRights("x", false, r)}}
	for _, c := range []struct{ query, resource, want string }{
		{"", "intention", `"Allow":false`}, {"?any", "intention", `"Allow":true`}, {"?any", "service", `"Allow":false`},
	} {
		_, got := withACLs(t, f, Config{}, http.MethodPost, "/v1/internal/acl/authorize"+c.query,
			`[{"Resource":"`+c.resource+`","Access":"write"}]`)
		require.Contains(t, got, c.want, c)
	}
}

func TestAuthorize(t *testing.T) {
	t.Parallel()
	r := acl.NewRules()
	r.AddPrefix(acl.Key, "a", acl.Rule{Policy: acl.MayRead})
	f := &datacenters{rights: map[string]*catalog.Rights{"": catalog.NewRights("x", false, r)}}
	for body, want := range map[string]string{
		`[{"Resource":"key","Access":"read","Segment":"ab"}]`:          `"Allow":true`,
		`[{"Resource":"key","Access":"write","Segment":"ab"}]`:         `"Allow":false`,
		`[{"Resource":"mesh","Access":"list"}]`:                        "Invalid access level for mesh resource: list",
		"[" + strings.Repeat(`{"Resource":"key","Access":"read"},`, 2): "Failed to decode",
		"[" + strings.TrimSuffix(strings.Repeat(`{"Resource":"key","Access":"read"},`, 65),
			",") + "]": "Refusing to process more than 64",
	} {
		_, got := withACLs(t, f, Config{}, http.MethodPost, "/v1/internal/acl/authorize", body)
		require.Contains(t, got, want, body)
	}
}
