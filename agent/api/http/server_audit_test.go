package httpapi

import (
	"bytes"
	"encoding/json"
	"net/http/httptest"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/api/audit"
	"concord/agent/internal/logging"
)

// Each request leaves two records, also one that is refused. They have neither its body nor its token.
func TestAudit(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	log, err := audit.Open([]audit.Sink{{Name: "a", Blocking: true, File: logging.FileConfig{Path: "-"}}}, &out)
	require.NoError(t, err)
	s := New(Config{Config: inDC1, Audit: log}, &fake{resp: written}, hclog.NewNullLogger())
	for _, c := range []struct {
		url    string
		status int
	}{{"/v1/kv/a?token=secret", 200}, {"/v1/kv/a?cas=x&token=secret", 500}} {
		out.Reset()
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequest("PUT", c.url, bytes.NewReader([]byte("value"))))
		require.Equal(t, c.status, w.Code)
		require.NotContains(t, out.String(), "secret")
		require.NotContains(t, out.String(), "value")
		lines := bytes.Split(bytes.TrimSpace(out.Bytes()), []byte("\n"))
		require.Len(t, lines, 2)
		var last struct {
			Payload struct {
				Auth     audit.Auth
				Response audit.Response
			}
		}
		require.NoError(t, json.Unmarshal(lines[1], &last))
		require.Equal(t, audit.Auth{Accessor: "someone"}, last.Payload.Auth)
		require.Equal(t, c.status, last.Payload.Response.Status)
	}
}
