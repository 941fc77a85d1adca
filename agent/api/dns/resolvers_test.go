//go:build system

package dnsapi

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/internal/test/freeport"
	"concord/internal/test/need"
)

// TestResolvers uses other resolvers to find the fifty instances of a service, by address and by SRV. Through each of
// them, the C library must find the instances, too. Missing programs are skipped.
func TestResolvers(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts processes")
	}
	const instances = 50
	all := map[string][]*catalog.CheckServiceNode{}
	for i := range instances {
		all["web"] = append(all["web"], on(fmt.Sprint("n", i), fmt.Sprint("10.0.0.", i)))
	}
	addr, _ := startWith(t, Config{EnableTruncate: true}, all)
	host, port, err := net.SplitHostPort(addr)
	require.NoError(t, err)
	unbound := func(zone string) func(dir string, own int) []string {
		return func(dir string, own int) []string {
			config := fmt.Sprintf(`server:
  interface: 127.0.0.1
  port: %d
  do-daemonize: no
  username: ""
  chroot: ""
  directory: %q
  pidfile: ""
  use-syslog: no
  do-not-query-localhost: no
  module-config: iterator
  qname-minimisation-strict: yes
%s-zone:
  name: consul
  %s-addr: %s@%s
`, own, dir, zone, zone, host, port)
			return []string{"-d", "-c", written(t, dir, config)}
		}
	}
	for name, r := range map[string]struct {
		program string
		args    func(dir string, own int) []string
	}{
		"unbound with a stub zone":    {"unbound", unbound("stub")},
		"unbound with a forward zone": {"unbound", unbound("forward")},
		"dnsmasq": {"dnsmasq", func(dir string, own int) []string {
			return []string{"-k", "-C", written(t, dir, ""), "-p", fmt.Sprint(own), "-a", "127.0.0.1", "-z", "-R", "-h", "-x", "", "-u", "", "-g", "",
				"-S", "/consul/" + host + "#" + port}
		}},
		"bind": {"named", func(dir string, own int) []string {
			config := fmt.Sprintf(`options {
  directory %q;
  listen-on port %d { 127.0.0.1; };
  listen-on-v6 { none; };
  pid-file none;
  dnssec-validation no;
};
controls { };
zone "consul" { type forward; forward only; forwarders port %s { %s; }; };
`, dir, own, port, host)
			return []string{"-g", "-c", written(t, dir, config)}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			own := launch(t, r.program, r.args)
			resolver := fmt.Sprint("127.0.0.1:", own)
			for question, kind := range map[string]uint16{"web.service.consul.": dns.TypeA, "web.service.dc1.consul.": dns.TypeA, "_web._tcp.service.consul.": dns.TypeSRV} {
				answer := patient(t, resolver, "udp", question, kind)
				if answer.Truncated {
					answer = patient(t, resolver, "tcp", question, kind)
				}
				require.Equal(t, dns.RcodeSuccess, answer.Rcode, question)
				require.Len(t, answer.Answer, instances, question)
			}
			require.Equal(t, dns.RcodeNameError, patient(t, resolver, "udp", "none.service.consul.", dns.TypeA).Rcode)
			require.Len(t, lookedUp(t, own, "web.service.consul"), instances)
		})
	}
	t.Run("haproxy", func(t *testing.T) {
		t.Parallel()
		var socket string
		launch(t, "haproxy", func(dir string, own int) []string {
			socket = filepath.Join(dir, "s")
			config := fmt.Sprintf(`global
  stats socket %s
defaults
  mode tcp
  timeout connect 1s
  timeout client 1s
  timeout server 1s
resolvers agent
  nameserver agent %s
  accepted_payload_size 8192
  timeout resolve 100ms
listen web
  bind 127.0.0.1:%d
  server-template web %d _web._tcp.service.consul resolvers agent init-addr none
`, socket, addr, own, instances)
			return []string{"-db", "-f", written(t, dir, config)}
		})
		require.Eventually(t, func() bool { return strings.Count(servers(socket), " 10.0.0.") == instances }, 20*time.Second, 20*time.Millisecond, "%s", servers(socket))
	})
}

func written(t *testing.T, dir, text string) string {
	path := filepath.Join(dir, "config")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// launch runs a program until the test ends, and returns the port that it was given.
func launch(t *testing.T, program string, args func(dir string, port int) []string) int {
	t.Helper()
	path := need.Program(t, program)
	port, err := freeport.Find()
	require.NoError(t, err)
	dir, err := os.MkdirTemp("", "dns") // a short path: it has a socket
	require.NoError(t, err)
	var out bytes.Buffer
	cmd := exec.Command(path, args(dir, port)...)
	cmd.Stdout, cmd.Stderr = &out, &out
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
		os.RemoveAll(dir)
		if t.Failed() {
			t.Logf("%s: %s", program, &out)
		}
	})
	return port
}

// patient asks a resolver that may not have started yet.
func patient(t *testing.T, addr, network, name string, kind uint16) *dns.Msg {
	t.Helper()
	m := new(dns.Msg).SetQuestion(name, kind)
	m.SetEdns0(4096, false)
	var answer *dns.Msg
	require.Eventually(t, func() bool {
		var err error
		answer, _, err = (&dns.Client{Net: network, Timeout: 5 * time.Second}).Exchange(m, addr)
		return err == nil
	}, 20*time.Second, 20*time.Millisecond, name)
	return answer
}

// lookedUp returns the addresses that the C library finds at a resolver.
func lookedUp(t *testing.T, port int, name string) []string {
	t.Helper()
	compiler := need.Program(t, "cc")
	program := filepath.Join(t.TempDir(), "look")
	out, err := exec.Command(compiler, "-o", program, "testdata/look.c").CombinedOutput()
	require.NoError(t, err, "%s", out)
	out, err = exec.Command(program, fmt.Sprint(port), name).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return strings.Fields(string(out))
}

// servers returns HAProxy's table of servers, empty if it does not answer yet.
func servers(socket string) string {
	c, err := net.Dial("unix", socket)
	if err != nil {
		return ""
	}
	defer c.Close()
	fmt.Fprintln(c, "show servers state")
	out, _ := io.ReadAll(c)
	return string(out)
}
