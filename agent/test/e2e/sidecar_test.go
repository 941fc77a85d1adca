//go:build system && linux

package e2e

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/internal/test/need"
)

// program runs the program with an agent's address, until the test ends. Its output is in a file.
func program(t *testing.T, p *testcluster.Agent, args ...string) (cmd *exec.Cmd, output func() string) {
	t.Helper()
	return programOf(t, testcluster.Program(t), p, args...)
}

func programOf(t *testing.T, binary string, p *testcluster.Agent, args ...string) (cmd *exec.Cmd, output func() string) {
	t.Helper()
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	cmd = exec.Command(binary, args...)
	cmd.Env = append(os.Environ(), "CONSUL_HTTP_ADDR="+p.HTTPAddr(), "CONSUL_HTTP_TOKEN="+p.Token)
	cmd.Stdout, cmd.Stderr = log, log
	require.NoError(t, cmd.Start())
	output = func() string {
		text, _ := os.ReadFile(log.Name())
		return string(text)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
		log.Close()
		if t.Failed() {
			t.Logf("--- output of %s\n%s", strings.Join(args, " "), output())
		}
	})
	return cmd, output
}

// echoServer sends back what it gets.
func echoServer(t *testing.T) int {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				io.Copy(c, c)
				c.Close()
			}()
		}
	}()
	return l.Addr().(*net.TCPAddr).Port
}

// echoes sends a line over a new connection, which it returns if the line comes back.
func echoes(t *testing.T, port int) net.Conn {
	c, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", port))
	if err != nil {
		return nil
	}
	t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(testcluster.Patience))
	fmt.Fprintln(c, "hello")
	if line, _ := bufio.NewReader(c).ReadString('\n'); line != "hello\n" {
		c.Close()
		return nil
	}
	return c
}

func reaches(t *testing.T, port int, want bool, what string) {
	t.Helper()
	testcluster.Eventually(t, what, func() string {
		c := echoes(t, port)
		if (c != nil) != want {
			return fmt.Sprintf("connections work: %v", !want)
		}
		if c != nil {
			c.Close()
		}
		return ""
	})
}

// Two services talk through two proxies. A new deny cuts the connections that stand. Traffic goes on without the agent.
func TestSidecars(t *testing.T) {
	t.Parallel()
	p := testcluster.NewAgent(t, "s1", map[string]any{"server": true, "bootstrap_expect": 1,
		"connect": map[string]any{"enabled": true}})
	p.Start()
	testcluster.Eventually(t, "a leader", func() string {
		if _, _, out, err := p.Try("GET", "/v1/connect/ca/roots", nil); err != nil || !bytes.Contains(out, []byte("BEGIN")) {
			return "there is none"
		}
		return ""
	})
	local, public := testcluster.FreePort(t), testcluster.FreePort(t)
	register := func(name string, port, at int, proxy map[string]any) {
		p.Must("PUT", "/v1/agent/service/register", map[string]any{"Name": name, "Port": port,
			"Connect": map[string]any{"SidecarService": map[string]any{"Port": at, "Proxy": proxy}}})
	}
	register("api", echoServer(t), public, nil)
	register("web", 1, testcluster.FreePort(t), map[string]any{"Upstreams": []any{
		map[string]any{"DestinationName": "api", "LocalBindPort": local}}})
	program(t, p, "connect", "proxy", "-sidecar-for", "api")
	metrics := fmt.Sprintf("127.0.0.1:%d", testcluster.FreePort(t))
	web, _ := program(t, p, "connect", "proxy", "-proxy-id", "web-sidecar-proxy", "-metrics-addr", metrics)

	reaches(t, local, true, "both proxies serve")
	explained := func() string {
		cmd := exec.Command(testcluster.Program(t), "connect", "explain", "-http-addr",
			fmt.Sprintf("127.0.0.1:%d", p.HTTP), "web", "api")
		out, err := cmd.Output()
		return fmt.Sprintf("%s\n%v", out, err)
	}
	require.Contains(t, explained(), "serves")
	require.Contains(t, explained(), "<nil>")
	res, err := http.Get("http://" + metrics + "/metrics")
	require.NoError(t, err)
	text, _ := io.ReadAll(res.Body)
	res.Body.Close()
	require.Contains(t, string(text), `concord_sidecar_connections_total{local_cluster="web",service="api"}`)

	tool := testcluster.FreePort(t)
	program(t, p, "connect", "proxy", "-service", "tool", "-upstream", fmt.Sprintf("api:%d", tool))
	reaches(t, tool, true, "a proxy that is not registered")

	standing := echoes(t, local)
	require.NotNil(t, standing)
	p.Must("PUT", "/v1/connect/intentions/exact?source=web&destination=api", map[string]any{"Action": "deny"})
	_, err = io.ReadAll(standing)
	require.Error(t, err, "the new deny ends a connection that stands")
	standing.Close()
	reaches(t, local, false, "a deny")
	require.Contains(t, explained(), "web may NOT connect to api, because the intention web => api denies it")
	require.Contains(t, explained(), "exit status 1")
	p.Must("DELETE", "/v1/connect/intentions/exact?source=web&destination=api", nil)
	reaches(t, local, true, "the intention is gone")

	t.Run("openssl", func(t *testing.T) { opensslCalls(t, p, public) })

	standing = echoes(t, local)
	p.Kill()
	for range 3 {
		reaches(t, local, true, "traffic goes on without any agent or server")
	}
	fmt.Fprintln(standing, "again")
	line, err := bufio.NewReader(standing).ReadString('\n')
	require.NoError(t, err)
	require.Equal(t, "again\n", line)
	standing.Close()
	require.NoError(t, web.Process.Signal(syscall.SIGTERM))
	require.NoError(t, web.Wait(), "the proxy ends when its connections have ended")
}

// Built-in proxies and Envoys talk to each other in all protocols, in both directions.
func TestSidecarsAmongEnvoys(t *testing.T) {
	t.Parallel()
	m := startMesh(t, need.Program(t, "envoy"))
	m.builtIn = map[string]bool{"web-1": true, "api-1": true}
	ports := []int{testcluster.FreePort(t), testcluster.FreePort(t)}
	m.serve("web-1", "web", "1", ports[0])
	m.serve("web-2", "web", "1", ports[1])
	m.serve("api-1", "api", "1", 0)
	m.serve("api-2", "api", "1", 0)
	for _, protocol := range []string{"tcp", "http", "http2", "grpc"} {
		m.write(`{"Kind":"service-defaults","Name":"api","Protocol":"` + protocol + `"}`)
		for i, port := range ports {
			url := fmt.Sprintf("http://127.0.0.1:%d/%s", port, protocol)
			testcluster.Eventually(t, fmt.Sprintf("web-%d calls both by %s", i+1, protocol), func() string {
				seen := map[string]bool{}
				for range inRow {
					status, text, err := get(url, nil)
					if err != nil || status != http.StatusOK {
						return fmt.Sprint(status, " ", text, err)
					}
					seen[text] = true
				}
				if len(seen) != 2 {
					return fmt.Sprintf("only %v", seen)
				}
				return ""
			})
		}
	}
}

// runRedirected runs a script that redirects traffic, in a network of its own, and returns its output.
func runRedirected(t *testing.T, file string) string {
	need.Root(t)
	need.Programs(t, "bash", "curl", "dig", "ip", "iptables", "setpriv")
	script, err := filepath.Abs(file)
	require.NoError(t, err)
	concord := testcluster.Program(t) // before the time runs
	ctx, cancel := context.WithTimeout(t.Context(), 150*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", script)
	cmd.Dir = t.TempDir()
	cmd.Env = append(os.Environ(), "PROGRAM="+concord)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWPID}
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil || bytes.Contains(out, []byte("iptables -t nat -N")) {
		need.Missing(t, "root", "this machine lets nobody redirect connections: %v %s", err, out)
	}
	require.NoError(t, err, "%s", out)
	return string(out)
}

// The machine leads all connections of a service through its proxy, which the service does not know.
func TestTransparentProxy(t *testing.T) {
	t.Parallel()
	out := runRedirected(t, "testdata/transparent.sh")
	require.Contains(t, out, `over the mesh: "127.0.0.1:`)
	require.Contains(t, out, `outside the mesh: "127.0.0.1:`)
	require.Contains(t, out, "service api is not a proxy service")
}

// opensslCalls connects with a certificate of the agent, as a program does that knows nothing of Concord.
func opensslCalls(t *testing.T, p *testcluster.Agent, port int) {
	need.Program(t, "openssl")
	dir := t.TempDir()
	leaf := testcluster.Get[struct{ CertPEM, PrivateKeyPEM string }](p, "/v1/agent/connect/ca/leaf/db")
	root := p.Must("GET", "/v1/connect/ca/roots?pem=true", nil)
	for name, text := range map[string]string{"leaf.pem": leaf.CertPEM, "key.pem": leaf.PrivateKeyPEM,
		"root.pem": string(root)} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	comesBack := func(more ...string) bool {
		cmd := exec.Command("openssl", append([]string{"s_client", "-connect", fmt.Sprintf("127.0.0.1:%d", port), "-CAfile",
			"root.pem", "-verify_return_error", "-ign_eof"}, more...)...)
		cmd.Dir = dir
		in, err := cmd.StdinPipe()
		require.NoError(t, err)
		out, err := cmd.StdoutPipe()
		require.NoError(t, err)
		require.NoError(t, cmd.Start())
		defer cmd.Wait()
		defer cmd.Process.Kill()
		fmt.Fprintln(in, "from openssl")
		for lines := bufio.NewScanner(out); lines.Scan(); {
			if lines.Text() == "from openssl" {
				return true
			}
		}
		return false
	}
	require.True(t, comesBack("-cert", "leaf.pem", "-key", "key.pem"))
	require.False(t, comesBack(), "without a certificate")
}

// The agent looks at the health of a service through its proxy.
func TestChecksThroughProxy(t *testing.T) {
	t.Parallel()
	port := testcluster.FreePort(t)
	p := testcluster.NewAgent(t, "s1", map[string]any{"server": true, "bootstrap_expect": 1})
	p.Args = append(p.Args, "-hcl", fmt.Sprintf("ports { expose_min_port = %d expose_max_port = %[1]d }", port))
	p.Start()
	p.WaitForLeader()
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.URL) }))
	t.Cleanup(app.Close)
	p.Must("PUT", "/v1/agent/service/register", map[string]any{"Name": "api",
		"Port":  app.Listener.Addr().(*net.TCPAddr).Port,
		"Check": map[string]any{"CheckID": "alive", "HTTP": app.URL + "/health", "Interval": "1s"},
		"Connect": map[string]any{"SidecarService": map[string]any{"Port": testcluster.FreePort(t),
			"Proxy": map[string]any{"Expose": map[string]any{"Checks": true}}}}})
	says := func(want string) {
		t.Helper()
		testcluster.Eventually(t, want, func() string {
			c := testcluster.Get[map[string]struct {
				Status, Output string
				ExposedPort    int
			}](p, "/v1/agent/checks")["alive"]
			if text := fmt.Sprint(c.ExposedPort, c.Status, c.Output); !strings.Contains(text, want) {
				return text
			}
			return ""
		})
	}
	says("refused")
	program(t, p, "connect", "proxy", "-sidecar-for", "api")
	says(fmt.Sprint(port, "passing"))
}
