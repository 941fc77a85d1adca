package httpapi

import (
	"bytes"
	"context"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/api/audit"
	"concord/agent/api/endpoint"
	"concord/agent/internal/logging"
	"concord/agent/wire"
	"concord/catalog"
)

const (
	plantedSecret = "5ec2e700-0000-4000-8000-000000000001"
	someAccessor  = "acce5500-0000-4000-8000-000000000002"
)

// stranger is an agent for a token that does not exist.
type stranger struct{ endpoint.Agent }

func (stranger) Rights(context.Context) (*catalog.Rights, error) { return nil, catalog.ErrNoToken }

// oneToken is a backend that has only the token plantedSecret.
type oneToken struct{ *fake }

func (b oneToken) As(secret string) endpoint.Agent {
	if secret != "" && secret != plantedSecret {
		return stranger{b.fake}
	}
	return b.fake
}

// logsOf makes a request that the servers deny, and returns the agent's log and the audit log.
func logsOf(t *testing.T, request string) (agent, audited string) {
	var own, records bytes.Buffer
	log, err := audit.Open([]audit.Sink{{Name: "a", Blocking: true, File: logging.FileConfig{Path: "-"}}}, &records)
	require.NoError(t, err)
	backend := oneToken{&fake{resp: &wire.Response{Code: wire.Denied, Err: "Permission denied"}}}
	method, target, _ := strings.Cut(request, " ")
	New(Config{Config: endpoint.Config{ACLs: true}, Audit: log}, backend, logging.New(hclog.Debug, false, &own)).
		ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(method, target, strings.NewReader("")))
	return own.String(), records.String()
}

func TestMisplacedSecretsAreNotLogged(t *testing.T) {
	t.Parallel()
	for _, request := range []string{
		"GET /v1/kv/a?token=$", "GET /v1/kv/a?Token=$", "GET /v1/kv/a?X-Consul-Token=$", "PUT /v1/kv/a?password=$",
		"PUT /v1/kv/a?$", "PUT /v1/kv/a?token%3D$", "PUT /v1/kv/a?token:$", "GET /v1/kv/a?dc=dc1?token=$",
		"GET /v1/kv/a?dc=dc1;token=$", "GET /v1/kv/a?wait=1s%26token%3D$", "PUT /v1/kv/a?cas=1?token=$",
		"PUT /v1/kv/a&token=$", "PUT /v1/kv/a%3Ftoken=$", "GET /v1/history?accessor=$",
		"GET /v1/stream?read=/v1/kv/a%3Ftoken=$", "GET /v1/stream?read=a:/v1/kv/a%3Fpassword=$",
		"GET /v1/stream?read=/v1/kv/a%3F$", "GET /v1/stream?read=/v1/acl/token/$&read=/v1/acl/token/$",
		"GET /v1/acl/token/$", "GET /v1/acl/token/$%20", "GET /v1/acl/token/%20$", "GET /v1/acl/token/$/",
		"PUT /v1/acl/token/$", "PUT /v1/acl/token/$/clone", "DELETE /v1/acl/token/$", "PUT /v1/agent/token/$",
		"GET /v1/acl/info/$", "GET /v1/acl/tokens/$", "GET /v1/acl/token/self/$",
	} {
		agent, audited := logsOf(t, strings.ReplaceAll(request, "$", plantedSecret))
		require.Contains(t, agent, "Request finished", request)
		require.NotContains(t, agent+audited, "5ec2e7", request)
	}
}

func TestTheErrorAboutAnAgentsTokenHidesItsName(t *testing.T) {
	t.Parallel()
	require.Equal(t, `Token "<hidden>" is unknown`, endpoint.Redact(`Token "`+plantedSecret+`" is unknown`))
}

func TestAuditKeepsWhatIsNoSecret(t *testing.T) {
	t.Parallel()
	for request, want := range map[string]string{
		"DELETE /v1/acl/token/" + someAccessor:     `{"kind":"token","id":"` + someAccessor,
		"GET /v1/acl/token/" + someAccessor:        `"/v1/acl/token/` + someAccessor,
		"GET /v1/history?accessor=" + someAccessor: someAccessor,
		"GET /v1/acl/token/self":                   `"/v1/acl/token/self"`,
		"DELETE /v1/history?prefix=shop/":          `"prefix":["shop/"]`,
		"PUT /v1/kv/a/token=b":                     `"name":"a/token=b"`,
		"GET /v1/stream?read=a:/v1/kv/b%3Fraw":     `"read":["a:/v1/kv/b?raw"]`,
	} {
		_, audited := logsOf(t, request)
		require.Contains(t, audited, want, request)
	}
}
