package agenttest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/catalog/level"
	"concord/transport/network"
)

// This file has what single generators need: further agents, an issuer of tokens, and views of their effects.

func (s *stage) setExtra(a *Agent) {
	s.extra = a
	s.values["extraName"], s.values["extraID"], s.values["extraAddress"] = a.Name, a.Process().ID(), a.lanAddr()
}

func (s *stage) addPeer() {
	s.setExtra(s.w.Cluster(stageSpec("partner", 1, 0)).Servers[0])
	s.extra.awaitText("/v1/connect/ca/roots", "BEGIN CERTIFICATE", true)
}

func (s *stage) getInvitation() {
	s.values["invitation"] = strings.TrimSpace(s.extra.run("peering", "generate-token", fmt.Sprint("-name=p", s.serial)))
}

func (s *stage) connectPeer() {
	if !s.witness.Try("GET", "/v1/peering/partner", "").OK() {
		s.getInvitation()
		s.manage(dialPeer)
		s.witness.awaitText("/v1/peering/partner", `"ACTIVE"`, true)
	}
}

func (s *stage) addDatacenter() {
	spec := stageSpec("dc1", 1, 0)
	spec.Datacenter, spec.Primary = "dc2", s.Cluster
	// The trials create tokens faster than they are replicated.
	spec.ServerConfig += `, acl { enable_token_replication = false, token_ttl = "1ms" }, connect { enabled = false }`
	s.setExtra(s.w.Cluster(spec).Servers[0])
	awaitAlive(wanPool, 4, s.Servers...)
}

func (s *stage) addRivalCluster() {
	spec := stageSpec("dc1", 1, 0)
	spec.Prefix += "rival-"
	s.setExtra(s.w.Cluster(spec).Servers[0])
}

func (s *stage) addLoneAgent() {
	a := s.NewClient()
	a.Config[0] = "" // It has no retry_join.
	s.setExtra(a.Start())
}

// addFailedServer stops a fourth server before it votes, so the quorum stays as it is.
func (s *stage) addFailedServer() {
	if s.peerCount() == "4" {
		return
	}
	s.setExtra(s.NewServer().Start())
	s.w.await("a fourth server", func() bool { return s.peerCount() == "4" })
	s.extra.Stop()
	for _, a := range slices.Concat(s.Servers[:3], s.Clients) {
		s.w.await("its failure", func() bool { return statusAt(a, s.extra) == memberFailed })
	}
	// Until the leader has acted on the failure, it would add the server again.
	s.witness.awaitText("/v1/health/node/"+s.extra.Name, "critical", true)
}

func (s *stage) startFront() {
	if !s.front.Running() {
		s.front.Start()
	}
}

func (s *stage) upgradeServers() {
	each(s.Servers, func(a *Agent) {
		a.Level = level.Newest
		a.Restart()
	})
	s.Start().Leader().awaitText("/v1/operator/upgrade", `"Phase":"ready"`, true)
}

// configuring replaces the last piece of the front agent's configuration, which for these requests is a client agent.
func configuring(hcl string) func(*stage) {
	return func(s *stage) { s.front.Config[len(s.front.Config)-1], _ = s.values.Expand(hcl) }
}

func (s *stage) nodeMeta() string {
	return fmt.Sprint(get[struct{ Meta map[string]string }](s.front, "/v1/agent/self").Meta)
}

func (s *stage) noteLastChange() {
	s.values["lastChange"] = fmt.Sprint(s.witness.lastRecord("kind=key,entry").Index)
}

func (s *stage) allowBootstrap() {
	const file = "acl-bootstrap-reset"
	require.NoError(s.w, os.RemoveAll(filepath.Join(s.witness.DataDir, file)))
	index := regexp.MustCompile(`\d+`).FindString(s.witness.Try("PUT", "/v1/acl/bootstrap", "").Body)
	require.NoError(s.w, os.WriteFile(filepath.Join(s.front.DataDir, file), []byte(index), 0o600))
}

// The issuer listens on the loopback address of each server's host, to which no HTTP_PROXY applies.
const (
	issuerAddress = "127.0.0.1:8080"
	issuerURL     = "http://" + issuerAddress
)

// addAuthMethods starts an OpenID provider whose codes are the nonces of their logins.
func (s *stage) addAuthMethods() {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(s.w, err)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: key}, nil)
	require.NoError(s.w, err)
	sign := func(claims map[string]any) string {
		claims["iss"], claims["nbf"], claims["exp"] = issuerURL, 1, time.Now().Add(24*time.Hour).Unix()
		token, err := jwt.Signed(signer).Claims(claims).Serialize()
		assert.NoError(s.w, err)
		return token
	}
	// One object serves as the discovery document, the key set and the token response.
	issuer := &http.Server{Handler: http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		out.Header().Set("Content-Type", "application/json")
		json.NewEncoder(out).Encode(map[string]any{"issuer": issuerURL, "jwks_uri": issuerURL + "/keys",
			"authorization_endpoint": issuerURL + "/auth", "token_endpoint": issuerURL + "/token",
			"keys": []jose.JSONWebKey{{Key: key.Public(), Algorithm: "ES256"}}, "access_token": "a",
			"id_token": sign(map[string]any{"aud": "concord", "sub": "ann", "nonce": r.FormValue("code")})})
	})}
	s.w.Cleanup(func() { issuer.Close() })
	for _, a := range s.Servers {
		l, err := a.Host.Listen(issuerAddress, network.Options{})
		require.NoError(s.w, err)
		go issuer.Serve(l)
	}
	s.values["jwt"] = sign(map[string]any{})
	s.manage(`PUT /v1/acl/auth-method {"Name":"jwt",` + issuerKeys + `}`)
	s.manage(`PUT /v1/acl/auth-method {"Name":"oidc","Type":"oidc","MaxTokenTTL":"1h",
		"Config":{"OIDCDiscoveryURL":"` + issuerURL + `",
		"OIDCClientID":"concord","JWTSupportedAlgs":["ES256"],"AllowedRedirectURIs":["http://localhost/"]}}`)
	for _, method := range []string{"jwt", "oidc"} {
		s.manage(`PUT /v1/acl/binding-rule {"AuthMethod":"` + method + `","BindType":"service","BindName":"web"}`)
	}
}

// visitIssuer sets what a browser would bring back from the URL in $response.
func (s *stage) visitIssuer() {
	var begun struct{ AuthURL string }
	require.NoError(s.w, json.Unmarshal([]byte(s.values["response"]), &begun))
	u, err := url.Parse(begun.AuthURL)
	require.NoError(s.w, err)
	s.values["state"], s.values["code"] = u.Query().Get("state"), u.Query().Get("nonce")
}

func showing(request string) func(*stage) string {
	return func(s *stage) string { return s.manage(request) }
}

func eventsAt(a *Agent) string {
	events, _ := a.Process().Events()
	return fmt.Sprint(len(events))
}

// statusAt is the state of a member in an agent's LAN pool; 0: it is unknown there.
func statusAt(a, member *Agent) int {
	for _, m := range get[[]poolMember](a, lanPool) {
		if m.Name == member.Name {
			return m.Status
		}
	}
	return 0
}

func (s *stage) extraStatus() string { return fmt.Sprint(statusAt(s.front, s.extra)) }

func (s *stage) peerCount() string {
	return fmt.Sprint(strings.Count(s.manage("GET /v1/operator/raft/configuration"), `"ID"`))
}

func (s *stage) term() string {
	return get[struct{ Stats map[string]map[string]string }](s.witness, "/v1/agent/self").Stats["raft"]["term"]
}

func (s *stage) format() string {
	return get[struct{ Format string }](s.witness, "/v1/operator/upgrade").Format
}

func (s *stage) keyring() string {
	keys, err := os.ReadFile(filepath.Join(s.witness.DataDir, "serf", "local.keyring"))
	require.NoError(s.w, err)
	return string(keys)
}
