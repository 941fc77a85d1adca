package httpapi

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"
)

// headerLine is the directive of nginx that decides what the guard sees.
var headerLine = regexp.MustCompile(`proxy_set_header (\S+) ([^\s;]+);`)

// proxied is an agent behind a proxy on the same host, which sets headers as nginx does with a configuration.
type proxied struct {
	t           *testing.T
	agent, site *url.URL
	config      string
}

// newProxied takes the origin that the browser shows. PORT in it stands for the agent's port number.
func newProxied(t *testing.T, site, config string) *proxied {
	agent := httptest.NewServer(New(Config{Config: inDC1}, &fake{resp: written}, hclog.NewNullLogger()))
	t.Cleanup(agent.Close)
	p := &proxied{t: t, config: config}
	var err error
	p.agent, err = url.Parse(agent.URL)
	require.NoError(t, err)
	p.site, err = url.Parse(strings.Replace(site, "PORT", p.agent.Port(), 1))
	require.NoError(t, err)
	return p
}

func (p *proxied) rewrite(r *httputil.ProxyRequest) {
	r.SetURL(p.agent)
	r.Out.Header = r.In.Header.Clone() // unlike ReverseProxy, nginx passes on forwarding headers
	variables := strings.NewReplacer("$http_host", r.In.Host, "$host", p.site.Hostname(), `""`, "")
	for _, line := range headerLine.FindAllStringSubmatch(p.config, -1) {
		name, value := line[1], variables.Replace(line[2])
		require.NotContains(p.t, value, "$", "the test does not know this variable")
		switch {
		case name == "Host":
			r.Out.Host = value
		case value == "":
			r.Out.Header.Del(name)
		default:
			r.Out.Header.Set(name, value)
		}
	}
}

// send makes the request of a page at an origin. Browsers send Sec-Fetch headers to a public name only over TLS.
func (p *proxied) send(method, origin string, more ...string) (status int, body string) {
	path, content := "/robots.txt", io.Reader(nil)
	if method != http.MethodGet {
		path, content = "/v1/kv/a", strings.NewReader("1")
		more = append(more, "Origin", origin)
	}
	if p.site.Scheme == "https" {
		relation := map[bool]string{true: "same-origin", false: "cross-site"}[origin == p.site.String()]
		more = append(more, "Sec-Fetch-Mode", "cors", "Sec-Fetch-Site", relation)
	}
	r := httptest.NewRequest(method, p.site.String()+path, content)
	r.Header.Set("Accept-Language", "en")
	r.Header.Set("User-Agent", "Gecko")
	for i := 0; i < len(more); i += 2 {
		r.Header.Set(more[i], more[i+1])
	}
	w := httptest.NewRecorder()
	(&httputil.ReverseProxy{Rewrite: p.rewrite}).ServeHTTP(w, r)
	return w.Code, w.Body.String()
}

// servesOnlyItsSite checks that the site's own pages, which send some headers, load and save, and that no other page
// writes.
func (p *proxied) servesOnlyItsSite(own ...string) {
	for _, method := range []string{http.MethodGet, http.MethodPut} {
		status, body := p.send(method, p.site.String(), own...)
		require.Equal(p.t, http.StatusOK, status, "%s at %s: %s", method, p.site, body)
	}
	for _, other := range []string{"http://other.example", "https://other.example", "http://ops.example.com:81", "null"} {
		for _, method := range []string{http.MethodPut, http.MethodPost, http.MethodDelete} {
			status, body := p.send(method, other)
			require.Equal(p.t, http.StatusForbidden, status, "%s at %s from %s: %s", method, p.site, other, body)
			require.Contains(p.t, body, "Cross-origin writes are refused")
		}
	}
}

// manualOnProxies returns the configuration of nginx on the UI's page.
func manualOnProxies(t *testing.T) string {
	page, err := os.ReadFile("../../../docs/ui/README.md")
	require.NoError(t, err)
	parts := regexp.MustCompile("(?s)```nginx\n(.*?)```").FindStringSubmatch(string(page))
	require.NotNil(t, parts)
	return parts[1]
}

func TestReverseProxyOfTheManual(t *testing.T) {
	t.Parallel()
	config := manualOnProxies(t)
	for _, site := range []string{"http://ops.example.com", "http://ops.example.com:8080", "http://ops.example.com:PORT",
		"https://ops.example.com", "https://ops.example.com:PORT"} {
		newProxied(t, site, config).servesOnlyItsSite()
	}
}

func TestUsualProxiesServeOnlyTheUI(t *testing.T) {
	t.Parallel()
	for _, header := range []string{"", "Host $host", "Host $http_host", "X-Forwarded-For 10.0.0.7", "X-Real-IP 10.0.0.7",
		"X-Forwarded-Proto http", "X-Forwarded-Host $host", "Forwarded host=$http_host", "Via nginx"} {
		for _, site := range []string{"http://ops.example.com", "http://ops.example.com:8080", "https://ops.example.com"} {
			newProxied(t, site, "proxy_set_header "+header+";").servesOnlyItsSite("X-Concord-Fields", "all")
		}
	}
}

func TestRefusalsNameTheRemedyForAProxy(t *testing.T) {
	t.Parallel()
	manual := manualOnProxies(t)
	for _, c := range []struct{ site, config, refused string }{
		{"http://ops.example.com:8080", "", http.MethodPut},
		{"http://ops.example.com:8080", "proxy_set_header Host $host;", http.MethodPut},
		{"http://ops.example.com:PORT", "proxy_set_header Host $http_host;", http.MethodGet},
	} {
		p := newProxied(t, c.site, c.config)
		status, body := p.send(c.refused, p.site.String())
		require.Equal(t, http.StatusForbidden, status, "%v", c)
		remedy := headerLine.FindString(body)
		require.NotEmpty(t, remedy, body)
		require.Contains(t, manual, remedy)
		p.config += remedy
		p.servesOnlyItsSite()
	}
}
