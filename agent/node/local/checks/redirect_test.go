package checks

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/transport/network"
)

// switchboard is a network that notes what is dialled, and connects it to a test's servers.
type switchboard struct {
	network.Network
	plain, secure *httptest.Server
	dialled       chan string
}

func (s switchboard) Dial(_ context.Context, _, address string, _ network.Options) (net.Conn, error) {
	s.dialled <- address
	if strings.HasSuffix(address, "443") {
		return net.Dial("tcp", s.secure.Listener.Addr().String())
	}
	return net.Dial("tcp", s.plain.Listener.Addr().String())
}

func (switchboard) LookupIP(_ context.Context, host string) ([]netip.Addr, error) {
	if known, ok := map[string]string{"web.test": "192.0.2.1", "shop.test": "192.0.2.9",
		"own.test": "127.0.1.1"}[host]; ok {
		host = known
	}
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return nil, err
	}
	return []netip.Addr{ip}, nil
}

// A check follows each redirect that stays at its server, however that is spelt, and no other.
func TestRedirects(t *testing.T) {
	t.Parallel()
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if to := r.FormValue("to"); to != "" {
			http.Redirect(w, r, to, http.StatusMovedPermanently)
		}
		_, _ = fmt.Fprint(w, r.Host)
	})
	plain, secure := httptest.NewServer(handler), httptest.NewTLSServer(handler)
	defer plain.Close()
	defer secure.Close()
	own := func() (active, rest []net.Addr, err error) {
		return []net.Addr{&net.IPNet{IP: net.IPv4(192, 0, 2, 7), Mask: net.CIDRMask(24, 32)}}, nil, nil
	}
	for _, c := range []struct{ url, host, to, dialled, seenAs string }{
		{"http://192.0.2.1:80", "", "http://192.0.2.1/", "192.0.2.1:80", "192.0.2.1"},
		{"https://192.0.2.1", "", "https://192.0.2.1:443/", "192.0.2.1:443", "192.0.2.1:443"},
		{"http://[2001:db8::1]", "", "http://[2001:DB8::1]:80/", "[2001:db8::1]:80", "[2001:DB8::1]:80"},
		{"http://Web.test", "", "http://web.test/", "web.test:80", "web.test"},
		{"http://192.0.2.1", "", "http://web.test/", "192.0.2.1:80", "web.test"},
		{"http://192.0.2.1", "", "https://web.test:8443/", "192.0.2.1:8443", "web.test:8443"},
		{"http://192.0.2.1:8080", "shop.test", "/b/", "192.0.2.1:8080", "shop.test"},
		{"http://192.0.2.1:8080", "shop.test", "http://shop.test/", "192.0.2.1:8080", "shop.test"},
		{"http://192.0.2.1:8080", "shop.test", "http://shop.test:8080/", "192.0.2.1:8080", "shop.test:8080"},
		{"http://192.0.2.1:8080", "shop.test", "https://shop.test/", "192.0.2.1:443", "shop.test"},
		{"http://127.0.0.1", "", "http://127.0.1.1/", "127.0.0.1:80", "127.0.1.1"},
		{"http://[::1]", "", "http://own.test/", "[::1]:80", "own.test"},
		{"http://127.0.0.1", "", "http://192.0.2.7/", "127.0.0.1:80", "192.0.2.7"},
		{"http://192.0.2.7", "", "https://own.test/", "192.0.2.7:443", "own.test"},
		{"http://127.0.0.1", "", "http://0.0.0.0/", "127.0.0.1:80", "0.0.0.0"},

		{url: "http://127.0.0.1", to: "http://127.0.1.1:8500/"},
		{url: "http://127.0.0.1", to: "http://192.0.2.1/"},
		{url: "http://192.0.2.1", to: "http://127.0.0.1/"},
		{url: "http://192.0.2.1", to: "http://192.0.2.7/"},
		{url: "http://unknown.test", to: "http://127.0.0.1/"},
		{url: "http://192.0.2.1:8080", host: "shop.test", to: "http://shop.test:8500/"},
		{url: "http://192.0.2.1:8080", to: "http://192.0.2.1/"},
		{url: "http://192.0.2.1", to: "http://192.0.2.2/"},
		{url: "http://192.0.2.1", to: "http://shop.test/"},
		{url: "http://192.0.2.1", to: "https://unknown.test/"},
		{url: "https://192.0.2.1", to: "https://192.0.2.1:8443/"},
	} {
		board := switchboard{plain: plain, secure: secure, dialled: make(chan string, 2)}
		r := runWith(t, Config{Network: board, Interfaces: own}, check{HTTP: c.url + "/?to=" + c.to, TLSSkipVerify: true,
			Header: map[string][]string{"host": {c.host}}})
		<-board.dialled
		if c.dialled == "" {
			require.Contains(t, r.output, errElsewhere.Error(), c)
			require.Empty(t, board.dialled, c)
			continue
		}
		require.Equal(t, "passing", r.status, "%v: %s", c, r.output)
		require.True(t, strings.HasSuffix(r.output, "Output: "+c.seenAs), "%v: %s", c, r.output)
		require.Equal(t, c.dialled, <-board.dialled, c)
	}
}
