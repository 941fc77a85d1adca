package authority

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"concord/internal/ca"
)

// fakeVault has the part of Vault's API that certificates need. TestVault compares it with the real one.
type fakeVault struct {
	t *testing.T

	mu      sync.Mutex
	mounts  map[string]*fakeMount
	tokens  map[string]int // that it accepts, with their seconds to live
	logins  int
	renewed int
	down    bool
	strict  bool // operators have not let clients tune mounts
}

type fakeMount struct {
	pairs map[string]ca.Pair // by issuer
	first string             // the issuer that signs by default
	key   []byte             // of the last request
	keys  int                // that it has made for intermediates
	max   time.Duration      // the longest life of a certificate
}

func startFakeVault(t *testing.T) (*fakeVault, string) {
	f := &fakeVault{t: t, mounts: map[string]*fakeMount{}, tokens: map[string]int{"good": 0}}
	s := httptest.NewServer(f)
	t.Cleanup(s.Close)
	return f, s.URL
}

// problem is an answer with an error.
type problem struct {
	status int
	text   string
}

type object = map[string]any

func (f *fakeVault) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	in := object{}
	json.NewDecoder(r.Body).Decode(&in)
	out, bad := f.answer(r.Method, strings.TrimPrefix(r.URL.Path, "/v1/"), r.Header.Get("X-Vault-Token"), in)
	if bad != nil {
		w.WriteHeader(bad.status)
		out = object{"errors": []string{bad.text}}
	}
	json.NewEncoder(w).Encode(out)
}

func (f *fakeVault) answer(method, path, token string, in object) (object, *problem) {
	life, known := f.tokens[token]
	switch {
	case f.down:
		return nil, &problem{503, "Vault is sealed"}
	case path == "auth/approle/login":
		if in["role_id"] != "role" || in["secret_id"] != "secret" {
			return nil, &problem{400, "invalid role or secret ID"}
		}
		f.logins++
		token = fmt.Sprintf("login-%d", f.logins)
		f.tokens[token] = 3600
		return object{"auth": object{"client_token": token, "lease_duration": 3600, "renewable": true}}, nil
	case !known:
		return nil, &problem{403, "permission denied"}
	case path == "auth/token/lookup-self":
		return object{"data": object{"ttl": life, "renewable": life > 0}}, nil
	case path == "auth/token/renew-self":
		f.renewed++ // for shorter and shorter times
		return object{"auth": object{"client_token": token, "lease_duration": 2 / f.renewed, "renewable": true}}, nil
	case strings.HasPrefix(path, "sys/mounts/"):
		return f.mount(method, strings.TrimPrefix(path, "sys/mounts/"), in)
	}
	name, rest, _ := strings.Cut(path, "/")
	m := f.mounts[name]
	if m == nil {
		return nil, &problem{404, "no handler for route"}
	}
	cert, err := m.answer(rest, in)
	if err != nil {
		return nil, &problem{400, err.Error()}
	}
	return object{"data": cert}, nil
}

// mount makes a mount, or tunes one.
func (f *fakeVault) mount(method, path string, in object) (object, *problem) {
	name, tunes := strings.CutSuffix(path, "/tune")
	switch {
	case tunes && f.strict:
		return nil, &problem{403, "permission denied"}
	case tunes && method == http.MethodGet:
		return object{"data": object{"max_lease_ttl": f.mounts[name].max.Seconds()}}, nil
	case !tunes:
		f.mounts[name] = &fakeMount{pairs: map[string]ca.Pair{}, max: 32 * ca.Day}
		in, _ = in["config"].(object)
	}
	if text, _ := in["max_lease_ttl"].(string); text != "" {
		f.mounts[name].max, _ = time.ParseDuration(text)
	}
	return nil, nil
}

// answer does what the PKI at one path does.
func (m *fakeMount) answer(path string, in object) (object, error) {
	text := func(name string) string { s, _ := in[name].(string); return s }
	life, _ := time.ParseDuration(text("ttl"))
	life = min(life, m.max)
	signer, _ := ca.Load(m.pairs[m.first])
	var cert []byte
	var err error
	switch path {
	case "cert/ca":
		if cert = m.pairs[m.first].Cert; cert == nil {
			err = fmt.Errorf("no default issuer currently configured")
		}
	case "root/generate/internal":
		uri, _ := url.Parse(text("uri_sans"))
		_, pair, fail := ca.New(ca.Root{CommonName: text("common_name"), URI: uri, Valid: life}, time.Now())
		cert, err = pair.Cert, fail
		m.first, m.pairs["root"] = "root", pair
	case "intermediate/generate/internal":
		pair, fail := ca.Request(ca.KeyKind{})
		m.key = pair.Key
		m.keys++
		return object{"csr": string(pair.Cert)}, fail
	case "root/sign-intermediate":
		cert, err = signer.Delegate([]byte(text("csr")), text("common_name"), life, time.Now())
	case "root/sign-self-issued":
		cert, err = signer.CrossSign([]byte(text("certificate")), time.Now())
	case "intermediate/set-signed":
		issuer := fmt.Sprintf("issuer-%d", len(m.pairs))
		m.pairs[issuer] = ca.Pair{Cert: []byte(text("certificate")), Key: m.key}
		return object{"imported_issuers": []string{issuer}}, nil
	case "roles/leaf-cert", "roles/concord-leaf":
	default:
		cert, err = m.leaf(strings.Split(path, "/"), text, life)
	}
	return object{"certificate": string(cert)}, err
}

// leaf answers issuer/NAME/sign/ROLE.
func (m *fakeMount) leaf(path []string, text func(string) string, life time.Duration) ([]byte, error) {
	if len(path) != 4 || path[0] != "issuer" || path[2] != "sign" {
		return nil, fmt.Errorf("unsupported path")
	}
	signer, err := ca.Load(m.pairs[path[1]])
	if err != nil {
		return nil, err
	}
	l := ca.Leaf{CommonName: text("common_name"), Server: true, Client: true, Valid: life}
	if uri := text("uri_sans"); uri != "" {
		u, _ := url.Parse(uri)
		l.URIs = []*url.URL{u}
	}
	comma := func(r rune) bool { return r == ',' }
	l.DNS = strings.FieldsFunc(text("alt_names"), comma)
	for _, ip := range strings.FieldsFunc(text("ip_sans"), comma) {
		l.IPs = append(l.IPs, netip.MustParseAddr(ip))
	}
	return signer.Sign([]byte(text("csr")), l, time.Now())
}
