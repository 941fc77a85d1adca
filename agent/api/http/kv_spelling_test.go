package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/api/audit"
	"concord/agent/api/endpoint"
	"concord/agent/internal/logging"
	"concord/agent/wire"
	"concord/catalog"
)

// storing is a backend that has some keys, and takes every write.
func storing(keys ...string) *fake {
	return &fake{respond: func(req *wire.Request) *wire.Response {
		if req.Read == nil {
			return written
		}
		if list, ok := req.Read.Query.(*catalog.KVKeysQuery); ok {
			return answer(slices.DeleteFunc(slices.Clone(keys), func(k string) bool { return !strings.HasPrefix(k, list.Prefix) }))
		}
		if key := req.Read.Query.(*catalog.KVGetQuery).Key; slices.Contains(keys, key) {
			return answer(&catalog.DirEntry{Key: key})
		}
		return answer((*catalog.DirEntry)(nil))
	}}
}

func TestBlockedKeysUnderOtherSpellings(t *testing.T) {
	t.Parallel()
	cfg := Config{Config: endpoint.Config{Blocked: []string{"/v1/kv/app/secret/"}}}
	for _, method := range []string{"GET", "HEAD", "PUT", "DELETE"} {
		for _, name := range []string{"app//secret/a", "/app/secret/a", "app/./secret/a", "./app%2Fsecret/a",
			"app//%73ecret/a", "app//secret/?keys", "app//secret/a?index=1", "app/secret//a"} {
			f := storing("app/secret/a")
			w := serveFor(t.Context(), cfg, f, method, "/v1/kv/"+name, "")
			require.Equal(t, http.StatusForbidden, w.Code, "%s %s", method, name)
			require.True(t, f.asked == nil || f.asked.Command == nil, "%s %s", method, name)
		}
		w := serveFor(t.Context(), cfg, storing("app/secret/a", "app//secret/a"), method, "/v1/kv/app//secret/a", "")
		require.Equal(t, http.StatusOK, w.Code, "%s of another key", method)
	}
}

func TestAuditLogNamesTheKeyThatIsUsed(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	log, err := audit.Open([]audit.Sink{{Name: "a", Blocking: true, File: logging.FileConfig{Path: "-"}}}, &out)
	require.NoError(t, err)
	for _, method := range []string{"GET", "PUT", "DELETE"} {
		for name, key := range map[string]string{"/a/./b%20c": "a/b c", "d//e": "d//e"} {
			out.Reset()
			w := serveFor(t.Context(), Config{Audit: log}, storing("a/b c", "d//e"), method, "/v1/kv/"+name, "")
			require.Equal(t, http.StatusOK, w.Code)
			lines := slices.Collect(bytes.Lines(out.Bytes()))
			require.Len(t, lines, 2)
			var record struct {
				Payload struct {
					Request  audit.Request
					Response audit.Response
				}
			}
			for _, line := range lines {
				require.NoError(t, json.Unmarshal(line, &record))
				require.Equal(t, "/v1/kv/"+key, record.Payload.Request.Endpoint)
			}
			if method != "GET" {
				require.Equal(t, key, record.Payload.Response.Subjects[0].Name)
			}
		}
	}
}

func TestChoosingAKeyEndsWithTheClient(t *testing.T) {
	t.Parallel()
	for _, method := range []string{"GET", "PUT", "DELETE"} {
		ctx, leave := context.WithCancel(t.Context())
		stored, asked := storing("a//b/c/d/x"), 0
		f := &fake{respond: func(req *wire.Request) *wire.Response {
			if asked++; asked == 2 {
				leave()
			}
			return stored.respond(req)
		}}
		w := serveFor(ctx, Config{}, f, method, "/v1/kv/a//b/c/d/e", "")
		leave()
		require.Equal(t, http.StatusInternalServerError, w.Code, method)
		require.Equal(t, 2, asked, method)
	}
}
