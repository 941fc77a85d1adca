package httpapi

import (
	"bytes"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/internal/logging"
	"concord/internal/loglimit"
)

// The log says why a request was refused, without secrets, and strangers cannot fill it.
func TestRefusedRequestsAreLogged(t *testing.T) {
	t.Parallel()
	const secret = "5ec4e700-0000-4000-8000-000000000001"
	for _, test := range []struct{ method, target, url, why string }{
		{"PUT", "/v1/catalog/register?dc=dc1&token=" + secret, "/v1/catalog/register?dc=dc1&token=<hidden>", "EOF"},
		{"GET", "/v1/kv/a?wait=x&%74oken=" + secret, "/v1/kv/a?wait=x&%74oken=<hidden>", "Invalid wait"},
		{"POST", "/v1/agent/services", "/v1/agent/services", "method POST not allowed"},
		{"PUT", "/v1/acl/destroy/" + secret, "/v1/acl/destroy/<hidden>", "not a recognized HTTP API endpoint"},
		{"GET", "/other", "/other", "Invalid URL path"},
	} {
		var out bytes.Buffer
		s := New(Config{}, &fake{}, logging.New(hclog.Info, true, &out))
		for range 10 * loglimit.Few {
			s.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(test.method, test.target, nil))
		}
		lines := strings.Split(strings.TrimSpace(out.String()), "\n")
		require.Len(t, lines, loglimit.Few)
		for _, part := range []string{`"@message":"Request error","@module":"agent.http"`, `"method":"` + test.method,
			`"from":"192.0.2.1:1234"`, test.why} {
			require.Contains(t, lines[0], part)
		}
		require.Contains(t, strings.NewReplacer(`\u003c`, "<", `\u003e`, ">", `\u0026`, "&").Replace(lines[0]),
			fmt.Sprintf(`"url":%q`, test.url))
		require.NotContains(t, out.String(), secret)
	}
}

func TestRequestsAreLoggedAtDebug(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	s := New(Config{}, &fake{}, logging.New(hclog.Debug, false, &out))
	s.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/v1/status/leader", nil))
	require.Regexp(t, `\[DEBUG\] agent.http: Request finished: method=GET url=/v1/status/leader `+
		`from=192.0.2.1:1234 latency=`, out.String())
}
