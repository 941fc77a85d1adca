//go:build system

package agenttest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/agent/test/busy"
	"concord/agent/test/routecalls"
	"concord/internal/ca"
)

// flagStage is a server that returns to the same records before each command.
type flagStage struct {
	*Agent
	values   map[string]string
	snapshot string
	files    []string // These were there before any case.
}

func newFlagStage(w *World) *flagStage {
	s := &flagStage{Agent: w.Cluster(stageSpec("dc1", 1, 0)).Servers[0], values: map[string]string{}}
	s.awaitText("/v1/connect/ca/roots", "BEGIN CERTIFICATE", true)
	s.writeFiles()
	const grants = ` -description=old -policy-name=p1 -service-identity=web -service-identity=db:dc1 -node-identity=n1:dc1
		-templated-policy=builtin/service -var=name:old`
	for _, record := range [][2]string{
		{"p1", `acl policy create -name=p1 -description=old -rules=operator="read"`},
		{"p2", "acl policy create -name=p2"},
		{"r1", "acl role create -name=r1" + grants},
		{"r2", "acl role create -name=r2 -policy-name=p1"},
		{"token", "acl token create -name=old -role-name=r1" + grants},
		{"", "acl auth-method create -name=jwt -type=jwt -config=@jwt.json -description=old -display-name=old " +
			"-max-token-ttl=1h -token-locality=local"},
		{"", "acl auth-method create -name=kubernetes -type=kubernetes -config=@kubernetes.json"},
		{"rule", "acl binding-rule create -method=jwt -bind-name=old -description=old -selector=value.team==old"},
		{"session", "session create -lock-delay=0"},
		{"", "kv put k old"},
		{"", "kv put k2 old"},
	} {
		s.values[record[0]] = anyUUID.FindString(s.run(s.words(record[1])...))
	}
	s.Put("/v1/config", `{"Kind":"service-defaults","Name":"web","Protocol":"http"}`)
	s.Put("/v1/catalog/register", `{"Node":"far","Address":"192.0.2.1",
		"Check":{"CheckID":"serfHealth","Name":"serf","Status":"passing"}}`)
	s.snapshot = s.Get("/v1/snapshot")
	return s
}

func (s *flagStage) writeFiles() {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(s.w, err)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: private}, nil)
	require.NoError(s.w, err)
	proof, err := jwt.Signed(signer).Claims(map[string]any{"team": "old", "nbf": 1, "exp": 1<<31 - 1}).Serialize()
	require.NoError(s.w, err)
	der, err := x509.MarshalPKIXPublicKey(private.Public())
	require.NoError(s.w, err)
	method := fmt.Sprintf(`{"JWTValidationPubKeys":[%q],"JWTSupportedAlgs":["ES256"],"ClaimMappings":{"team":"team"}`,
		pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
	s.run("tls", "ca", "create")
	s.run("tls", "ca", "create", "-domain=other")
	for name, text := range map[string]string{
		"jwt":             proof,
		"jwt.json":        method + "}",
		"other-jwt.json":  method + `,"BoundIssuer":"new"}`,
		"kubernetes.json": kubernetesConfig(s.w),
		"templates.hcl":   `TemplatedPolicy "builtin/service" { Name = "new" }`,
		"web.json":        `{"Kind":"service-defaults","Name":"web","Protocol":"grpc"}`,
		"intention.json":  `{"SourceName":"a","DestinationName":"b","Action":"allow"}`,
		"denial.json":     `{"SourceName":"a","DestinationName":"b","Action":"deny"}`,
		"service.json":    `{"service":{"name":"a"}}`,
		"ca.json":         `{"Provider":"consul","Config":{"LeafCertTTL":"73h"}}`,
	} {
		require.NoError(s.w, os.WriteFile(name, []byte(text), 0o600))
	}
	s.files = s.newFiles()
}

func (s *flagStage) newFiles() []string {
	all, err := filepath.Glob("*")
	require.NoError(s.w, err)
	return slices.DeleteFunc(all, func(name string) bool { return slices.Contains(s.files, name) })
}

func (s *flagStage) words(text string) []string {
	return strings.Fields(os.Expand(text, func(name string) string {
		require.NotEmpty(s.w, s.values[name], "$%s", name)
		return s.values[name]
	}))
}

// reset also undoes what no snapshot has.
func (s *flagStage) reset(c flagCase) {
	for _, name := range s.newFiles() {
		require.NoError(s.w, os.RemoveAll(name))
	}
	for id := range get[map[string]any](s.Agent, "/v1/agent/services") {
		s.Put("/v1/agent/service/deregister/"+id, "")
	}
	s.Put("/v1/agent/maintenance?enable=false", "")
	if c.verb == "keyring" {
		s.run("keyring", "-use="+routecalls.GossipKey)
		s.run("keyring", "-remove="+spareKey)
	}
	s.Put("/v1/snapshot?revive-tokens", s.snapshot)
	for _, line := range strings.FieldsFunc(c.before, func(r rune) bool { return r == ';' }) {
		s.run(s.words(line)...)
	}
	type indexed struct{ ModifyIndex uint64 }
	s.values["index"] = fmt.Sprint(get[[]indexed](s.Agent, "/v1/kv/k")[0].ModifyIndex)
	s.values["entry"] = fmt.Sprint(get[indexed](s.Agent, "/v1/config/service-defaults/web").ModifyIndex)
}

var (
	anyUUID = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)
	// changesByItself matches the fields that differ between two runs of one command.
	changesByItself = regexp.MustCompile(`"(\w+Index|Hash|CreateTime|LastUsedTime|CreatedAt|UpdatedAt)":(\d+|"[^"]*"),?|` +
		`\d{4}-\d\d-\d\dT[^"]*`)
)

// records returns what a case shows, without generated IDs and the order that they cause.
func (s *flagStage) records(c flagCase) (all []string) {
	if c.shows == "" {
		for _, name := range s.newFiles() {
			text, err := os.ReadFile(name)
			require.NoError(s.w, err)
			if cert, err := ca.Parse(text); err == nil {
				all = append(all, fmt.Sprint(name, strings.TrimRight(cert.Subject.CommonName, "0123456789"), cert.URIs,
					cert.DNSNames, cert.IPAddresses, cert.PermittedDNSDomains, time.Until(cert.NotAfter).Round(time.Hour)))
			}
		}
	} else if r := s.Do(time.Minute, "GET", "/v1/"+s.words(c.shows)[0], ""); r.OK() {
		var list []json.RawMessage
		if json.Unmarshal([]byte(r.Body), &list) != nil {
			all = []string{r.Body}
		}
		for _, record := range list {
			all = append(all, string(record))
		}
	}
	for i, text := range all {
		text = strings.ReplaceAll(changesByItself.ReplaceAllString(text, ""), spareID, "spare")
		all[i] = anyUUID.ReplaceAllString(text, "ID")
	}
	slices.Sort(all)
	return all
}

type flagResult struct {
	code          int
	said          string // It has the command and its output.
	before, after []string
}

func (s *flagStage) try(c flagCase, added string) flagResult {
	s.reset(c)
	before, args := s.records(c), s.words(c.verb+" "+c.base+" "+added+" "+c.args)
	out, code := s.CLI(args...)
	return flagResult{code, fmt.Sprintf("%v: %s", args, out), before, s.records(c)}
}

// emptyTexts sets each text flag of an update to "", except those that choose the record or the output, and those that
// the case expects to clear their field.
func emptyTexts(c flagCase, all []*flag.Flag) (flags []string) {
	if !strings.HasSuffix(c.verb, " update") {
		return nil
	}
	for _, f := range all {
		empty := "-" + f.Name + "="
		v, ok := f.Value.(flag.Getter)
		if ok && v.Get() == "" && !strings.Contains(c.base, empty) && !slices.Contains(strings.Fields(c.changes), empty) {
			flags = append(flags, empty)
		}
	}
	return flags
}

// TestEachFlagCounts runs each command that changes something, with and without each of its flags. The stored records
// must differ, or the command must refuse the flag or warn of it. The cases are in flags_test.go.
//
// This test is not parallel, because some commands write to the current directory.
func TestEachFlagCounts(t *testing.T) {
	busy.Excuse(t, "it compares the whole state")
	t.Chdir(t.TempDir())
	Run(t, func(w *World) {
		s, untried := newFlagStage(w), flagsOfVerbs()
		for _, c := range flagCases {
			without := s.try(c, "")
			assert.Equal(w, without.after, s.try(c, "").after, "noise would pass for an effect: %s", without.said)
			for _, f := range strings.Fields(c.changes) {
				r := s.try(c, f)
				assert.Zero(w, r.code, r.said)
				assert.NotEqual(w, without.after, r.after, r.said)
				assert.NotContains(w, r.said, flagName(f)+" has no effect")
			}
			for _, f := range strings.Fields(c.refused) {
				r := s.try(c, f)
				assert.Zero(w, without.code, without.said)
				assert.Equal(w, 1, r.code, r.said)
				assert.Equal(w, r.before, r.after, r.said)
			}
			for _, f := range append(strings.Fields(c.warned), emptyTexts(c, untried[c.verb])...) {
				r := s.try(c, f)
				assert.Zero(w, r.code, r.said)
				assert.Equal(w, without.after, r.after, r.said)
				assert.Contains(w, r.said, "Warning: "+flagName(f)+" has no effect")
			}
			delete(untried, c.verb)
		}
	})
}
