package httpapi

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"
)

func TestPagesOfTheWeb(t *testing.T) {
	t.Parallel()
	const (
		firefox     = "User-Agent: Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0"
		powerShell5 = "User-Agent: Mozilla/5.0 (Windows NT; Windows NT 10.0; en-US) WindowsPowerShell/5.1.19041.1"
		powerShell7 = "User-Agent: Mozilla/5.0 (Windows NT 10.0; Microsoft Windows 10.0.19045; en-US) PowerShell/7.4.6"
	)
	for name, c := range map[string]struct {
		method, host, from string
		headers            []string
		allowed            string // Access-Control-Allow-Origin
		refused            bool
	}{
		"curl":                           {method: "PUT", host: "127.0.0.1:8500"},
		"curl by a public name":          {method: "PUT", host: "consul.example.com:8500"},
		"curl without a port":            {method: "PUT", host: "consul.example.com"},
		"curl by any Host":               {method: "GET", host: "evil.example:8500", headers: []string{"User-Agent: curl/8.5", "Accept: */*"}},
		"node by a public name":          {method: "PUT", host: "consul.example.com:8500", headers: []string{"User-Agent: node", "Accept-Language: *", "Sec-Fetch-Mode: cors"}},
		"a browser at localhost":         {method: "PUT", host: "localhost:8500", headers: []string{firefox, "Accept-Language: en", "Origin: http://localhost:8500", "Sec-Fetch-Site: same-origin", "Sec-Fetch-Mode: cors"}},
		"a browser at an address":        {method: "PUT", host: "[::1]:8500", headers: []string{firefox, "Origin: http://[::1]:8500"}},
		"a browser at a short name":      {method: "PUT", host: "server-1:8500", headers: []string{firefox, "Origin: http://server-1:8500"}},
		"a browser at a name of ours":    {method: "PUT", host: "consul.service.consul:8500", headers: []string{firefox, "Origin: http://consul.service.consul:8500"}},
		"a browser on another machine":   {method: "PUT", host: "consul.example.com:8500", from: "10.0.0.7:999", headers: []string{firefox, "Origin: http://consul.example.com:8500"}},
		"a link from a page":             {method: "GET", host: "localhost:8500", headers: []string{firefox, "Sec-Fetch-Site: cross-site", "Sec-Fetch-Mode: navigate"}},
		"a proxy that keeps Host":        {method: "PUT", host: "consul.example.com", headers: []string{firefox, "Origin: http://consul.example.com"}},
		"a proxy that changes Host":      {method: "PUT", host: "127.0.0.1:8500", headers: []string{firefox, "Origin: http://consul.example.com", "X-Concord-Fields: all"}},
		"a proxy that adds port 80":      {method: "PUT", host: "consul.example.com:80", headers: []string{"Origin: http://consul.example.com"}},
		"X-Forwarded-Host":               {method: "PUT", host: "127.0.0.1:8500", headers: []string{"Origin: http://a.example:81", "X-Forwarded-Host: a.example:81, inner"}},
		"Forwarded":                      {method: "PUT", host: "127.0.0.1:8500", headers: []string{"Origin: http://a.example:81", `Forwarded: for=10.0.0.7;Host="a.example:81", for=b`}},
		"another port than forwarded":    {method: "POST", host: "a.example", headers: []string{"Origin: http://a.example:81", "X-Forwarded-Host: a.example", "Forwarded: host=a.example"}, refused: true},
		"no origin and no host":          {method: "POST", host: "127.0.0.1:8500", headers: []string{"Origin: null", "Forwarded: host="}, refused: true},
		"the browser knows better":       {method: "POST", host: "127.0.0.1:8500", headers: []string{"Origin: http://a.example", "Sec-Fetch-Site: cross-site", "X-Forwarded-Host: a.example", "X-Concord-Fields: all"}, refused: true},
		"another page, an allowed name":  {method: "POST", host: "consul.example.com:8500", headers: []string{"Origin: http://evil.example"}, allowed: "http://consul.example.com:8500", refused: true},
		"a rebound name as the UI":       {method: "PUT", host: "evil.example:8500", headers: []string{"Origin: http://evil.example:8500", "X-Concord-Fields: all", "X-Forwarded-Host: localhost"}, refused: true},
		"a proxy with TLS":               {method: "PUT", host: "127.0.0.1:8500", headers: []string{firefox, "Origin: https://consul.example.com", "Sec-Fetch-Site: same-origin", "Sec-Fetch-Mode: cors"}},
		"an allowed page":                {method: "PUT", host: "localhost:8500", headers: []string{firefox, "Origin: http://app.example"}, allowed: "http://app.example"},
		"all pages allowed":              {method: "PUT", host: "localhost:8500", headers: []string{firefox, "Origin: http://app.example"}, allowed: "*"},
		"an allowed name":                {method: "GET", host: "consul.example.com:8500", headers: []string{firefox}, allowed: "http://consul.example.com:8500"},
		"a page elsewhere writes":        {method: "PUT", host: "127.0.0.1:8500", headers: []string{"Origin: http://evil.example"}, refused: true},
		"a form elsewhere":               {method: "POST", host: "localhost:8500", headers: []string{firefox, "Origin: null", "Sec-Fetch-Site: cross-site"}, refused: true},
		"another page than the allowed":  {method: "PUT", host: "localhost:8500", headers: []string{"Origin: http://evil.example"}, allowed: "http://app.example", refused: true},
		"PowerShell 5 by a public name":  {method: "GET", host: "consul.example.com:8500", headers: []string{powerShell5}},
		"PowerShell 7 by a public name":  {method: "PUT", host: "consul.example.com:8500", headers: []string{powerShell7}},
		"a rebound name, PowerShell's":   {method: "GET", host: "evil.example:8500", headers: []string{powerShell7, "Accept-Language: en"}, refused: true},
		"a rebound name reads":           {method: "GET", host: "evil.example:8500", headers: []string{firefox, "Accept-Language: en"}, refused: true},
		"a rebound name in disguise":     {method: "GET", host: "evil.example:8500", headers: []string{"User-Agent: curl/8.5", "Accept-Language: en", "X-Forwarded-For: 1.2.3.4"}, refused: true},
		"a rebound name writes":          {method: "PUT", host: "evil.example:8500", headers: []string{"Origin: http://evil.example:8500"}, refused: true},
		"a rebound name, own address":    {method: "GET", host: "evil.example.:8500", from: "10.0.0.1:999", headers: []string{firefox}, refused: true},
		"a rebound name that looks ours": {method: "GET", host: "consul.evil.example:8500", headers: []string{firefox}, refused: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			headers := map[string]string{}
			if c.allowed != "" {
				headers["access-control-allow-origin"] = c.allowed
			}
			s := New(Config{Config: inDC1, Headers: headers}, &fake{resp: written}, hclog.NewNullLogger())
			r := httptest.NewRequest(c.method, "/v1/event/list", nil)
			r.Host, r.RemoteAddr = c.host, "127.0.0.1:999"
			local := net.IPv4(127, 0, 0, 1)
			if c.from != "" {
				r.RemoteAddr, local = c.from, net.IPv4(10, 0, 0, 1)
			}
			r = r.WithContext(context.WithValue(r.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: local, Port: 8500}))
			for _, line := range c.headers {
				k, v, _ := strings.Cut(line, ": ")
				r.Header.Set(k, v)
			}
			w := httptest.NewRecorder()
			s.ServeHTTP(w, r)
			require.Equal(t, c.refused, w.Code == http.StatusForbidden, w.Body.String())
		})
	}
}

func TestProgramThatSendsAcceptLanguage(t *testing.T) {
	t.Parallel()
	ask := func(change func(r *http.Request)) error {
		r := httptest.NewRequest("GET", "http://consul.example.com:8500/v1/kv/a", nil)
		r = r.WithContext(context.WithValue(r.Context(), http.LocalAddrContextKey, &net.TCPAddr{Port: 8500}))
		r.RemoteAddr = "127.0.0.1:999"
		r.Header.Set("Accept-Language", "*")
		change(r)
		return newGuard(nil).check(r)
	}
	require.ErrorContains(t, ask(func(*http.Request) {}), `Accept-Language: a program can leave that out, or add "Sec-`)
	require.NoError(t, ask(func(r *http.Request) { r.Header.Del("Accept-Language") }))
	require.NoError(t, ask(func(r *http.Request) { r.Header.Set("Sec-Fetch-Mode", "cors") }))
	require.NoError(t, ask(func(r *http.Request) { r.Host = "localhost:8500" }))
	require.NoError(t, ask(func(r *http.Request) { r.TLS = &tls.ConnectionState{} }))
	require.NotContains(t, ask(func(r *http.Request) { r.Header.Set("User-Agent", "Gecko") }).Error(), "a program")
}

// The names in a machine's own files are its own, whatever the public DNS says.
func TestNamesOfThisMachine(t *testing.T) {
	t.Parallel()
	const hosts = "127.0.0.1 localhost\n10.0.0.1\tWeb1.Corp.example web1 # web1.old.example\n0.0.0.0 ads.example\n"
	const resolv = "nameserver 10.0.0.2\nsearch eu.example. example.org\nsortlist evil.example\n"
	g := &guard{names: namesOf("web1", hosts, resolv)}
	for name, own := range map[string]bool{
		"web1": true, "web1.corp.example": true, "web1.eu.example": true, "web1.example.org": true, "127.0.0.1": true,
		"web1.old.example": false, "web1.evil.example": false,
		"ads.example": false, "eu.example": false, "web2.eu.example": false,
	} {
		require.Equal(t, own, g.ownName(name), name)
	}
	g.names = namesOf("Web1.Corp.example", "", resolv)
	require.True(t, g.ownName("web1.corp.example"))
	require.False(t, g.ownName("web1.evil.example"))
}
