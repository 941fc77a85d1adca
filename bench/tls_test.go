package bench

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/daemon"
	"concord/internal/ca"
	"concord/transport/certs"
)

// mutual gives all servers one certificate, and makes each of them demand it.
func mutual(b *testing.B) func(*daemon.Config) {
	dir := b.TempDir()
	a, root, err := ca.New(ca.Root{Valid: ca.Day}, time.Now())
	require.NoError(b, err)
	own, err := a.Issue(ca.Leaf{DNS: []string{"server.dc1.consul"}, Server: true, Client: true, Valid: ca.Day}, time.Now())
	require.NoError(b, err)
	write := func(name string, text []byte) string {
		path := filepath.Join(dir, name)
		require.NoError(b, os.WriteFile(path, text, 0o600))
		return path
	}
	s := certs.Settings{CAFile: write("ca", root.Cert), CertFile: write("cert", own.Cert), KeyFile: write("key", own.Key),
		VerifyIncoming: true, VerifyServerHostname: true}
	return func(c *daemon.Config) { c.TLS = certs.Config{Datacenter: "dc1", Domain: "consul", RPC: s} }
}

// BenchmarkTLS asks a follower, so that each request also goes to the leader, with and without TLS between them.
func BenchmarkTLS(b *testing.B) {
	value, c := bytes.Repeat([]byte("x"), 256), client()
	for name, change := range map[string]func(*daemon.Config){"plain": func(*daemon.Config) {}, "tls": mutual(b)} {
		b.Run(name, func(b *testing.B) {
			base := "http://" + servers(b, 3, change)[1].HTTPAddr().String() + "/v1/kv/bench/"
			require.NoError(b, do(c, http.MethodPut, base+"0", value))
			b.Run("put", func(b *testing.B) {
				spread(b, 64, func(w, i int) error {
					return do(c, http.MethodPut, base+fmt.Sprint(w), append([]byte(fmt.Sprint(i)), value...))
				})
			})
			b.Run("get", func(b *testing.B) {
				spread(b, 64, func(int, int) error { return do(c, http.MethodGet, base+"0", nil) })
			})
		})
	}
}
