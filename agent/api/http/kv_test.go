package httpapi

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/wire"
	"concord/catalog"
)

// The only names that are refused are new ones with the part ".." in a URL. Stored keys can be written and locked.
func TestNamesOfKeys(t *testing.T) {
	t.Parallel()
	op := func(verb, key string) string {
		return `[{"KV":{"Verb":"` + verb + `","Key":"` + key + `","Session":"s"}}]`
	}
	f := &fake{respond: func(req *wire.Request) *wire.Response {
		if req.Read == nil {
			return txnWritten(catalog.TxnAnswer{})
		}
		require.Equal(t, wire.Default, req.Read.Consistency, "a stale server may not know the key")
		if key := req.Read.Query.(*catalog.KVGetQuery).Key; key == "stored/../b" {
			return answer(&catalog.DirEntry{Key: key})
		}
		return answer((*catalog.DirEntry)(nil))
	}}
	for _, c := range []struct {
		method, target, body string
		refused              bool
	}{
		{"PUT", "/v1/kv/a/%2e%2e/b", "", true},
		{"PUT", "/v1/kv/..%2F..%2Fetc%2Fpasswd", "", true},
		{"PUT", "/v1/kv/a/%2E%2E?cas=0", "", true},
		{"PUT", "/v1/kv/a/%2E%2E?acquire=s", "", true},
		{"PUT", "/v1/kv/a/%2E%2E?release=s", "", false},
		{"PUT", "/v1/kv/stored/%2e%2e/b?stale", "", false},
		{"PUT", "/v1/kv/stored/%2e%2e/b?cas=4", "", false},
		{"PUT", "/v1/kv/stored/%2e%2e/b?acquire=s", "", false},
		{"PUT", "/v1/kv/stored/%2e%2e/b?ttl=1m", "", false},
		{"PUT", "/v1/kv/%20lead?acquire=s", "", false},
		{"PUT", "/v1/kv/trail%20", "", false},
		{"DELETE", "/v1/kv/a/%2e%2e/b", "", false},
		{"PUT", "/v1/kv/a%20b:c/%E6%97%A5%2F...%2Fcon..fig/..x/x../", "", false},
		{"PUT", "/v1/txn", op("set", "a/../b"), false},
		{"PUT", "/v1/txn", op("cas", " a"), false},
		{"PUT", "/v1/txn", op("lock", "a "), false},
	} {
		for _, unchecked := range []bool{false, true} {
			w := serveFor(t.Context(), Config{Config: endpoint.Config{AnyKeyName: unchecked}}, f, c.method, c.target, c.body)
			if c.refused && !unchecked {
				require.Equal(t, http.StatusBadRequest, w.Code, c.target+c.body)
				require.Contains(t, w.Body.String(), "disable_kv_key_validation")
			} else {
				require.Equal(t, http.StatusOK, w.Code, "%s: %s", c.target+c.body, w.Body)
			}
		}
	}
}
