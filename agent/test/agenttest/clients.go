package agenttest

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"concord/agent/cli"
	"concord/agent/cli/client"
	"concord/agent/cli/command"
	"concord/transport/network"
)

// Response is the outcome of an HTTP request. Without a response, Status is 0 and Body has the error.
type Response struct {
	Status int
	Body   string
	Header http.Header
	Took   time.Duration
}

// OK tells whether the status is 200.
func (r Response) OK() bool { return r.Status == http.StatusOK }

// Index is the header X-Consul-Index.
func (r Response) Index() string { return r.Header.Get("X-Consul-Index") }

// withToken adds the agent's token to requests that have none.
type withToken struct {
	agent *Agent
	*http.Transport
}

func (t withToken) RoundTrip(r *http.Request) (*http.Response, error) {
	if t.agent.Token != "" && r.Header["X-Consul-Token"] == nil && !r.URL.Query().Has("token") {
		r = r.Clone(r.Context())
		r.Header.Set("X-Consul-Token", t.agent.Token)
	}
	return t.Transport.RoundTrip(r)
}

// URL is that of a path of the HTTP API, as seen from the agent's host.
func (a *Agent) URL(path string) string { return "http://127.0.0.1:8500" + path }

// Do makes a request from the agent's host, and gives up after a timeout. Headers are pairs of a name and a value.
func (a *Agent) Do(timeout time.Duration, method, path, body string, headers ...string) Response {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, a.URL(path), strings.NewReader(body))
	if err != nil {
		return Response{Body: err.Error()}
	}
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	defer a.w.besideRequest(method, path)()
	begun := time.Now()
	resp, err := a.HTTP.Do(req)
	var text []byte
	if err == nil {
		defer resp.Body.Close()
		text, err = io.ReadAll(resp.Body)
	}
	if err != nil {
		return Response{Body: err.Error(), Took: time.Since(begun)}
	}
	return Response{resp.StatusCode, string(text), resp.Header, time.Since(begun)}
}

// Try is Do by a client that waits 3 s.
func (a *Agent) Try(method, path, body string) Response {
	return a.Do(3*time.Second, method, path, body)
}

// Must is a request that has to succeed. It waits as long as the agent does.
func (a *Agent) Must(method, path, body string) Response {
	a.w.Helper()
	r := a.Do(time.Hour, method, path, body)
	require.True(a.w, r.OK(), "%s %s at %s: %d %s", method, path, a.Name, r.Status, r.Body)
	return r
}

// Get returns the body of a GET that has to succeed.
func (a *Agent) Get(path string) string {
	a.w.Helper()
	return a.Must("GET", path, "").Body
}

// Put returns the body of a PUT that has to succeed.
func (a *Agent) Put(path, body string) string {
	a.w.Helper()
	return a.Must("PUT", path, body).Body
}

// JSON decodes the body of a GET that has to succeed.
func (a *Agent) JSON(path string, into any) {
	a.w.Helper()
	require.NoError(a.w, json.Unmarshal([]byte(a.Get(path)), into))
}

// DNS asks the agent over "udp" or "tcp", and waits 5 s.
func (a *Agent) DNS(protocol, name string, kind uint16) (*dns.Msg, error) {
	c, err := a.Host.Dial(context.Background(), protocol, "127.0.0.1:8600", network.Options{})
	if err != nil {
		return nil, err
	}
	defer c.Close()
	question := new(dns.Msg).SetQuestion(dns.Fqdn(name), kind)
	answer, _, err := (&dns.Client{Timeout: 5 * time.Second}).ExchangeWithConn(question, &dns.Conn{Conn: c})
	return answer, err
}

// GRPC returns a client of the plain gRPC API, which needs `ports { grpc = 8502 }`. It is closed with the test.
func (a *Agent) GRPC() *grpc.ClientConn {
	a.w.Helper()
	c, err := grpc.NewClient("passthrough:///127.0.0.1:8502", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			return a.Host.Dial(ctx, "tcp", address, network.Options{})
		}))
	require.NoError(a.w, err)
	a.w.Cleanup(func() { c.Close() })
	return c
}

// CLI runs a command on the agent's host, such as "kv", "get", "k". It returns both outputs and the exit code. Commands
// that catch signals or start programs cannot run in a bubble.
func (a *Agent) CLI(args ...string) (output string, code int) {
	var out strings.Builder
	code = a.command(cli.Streams{Out: &out, Err: &out}, args)
	return out.String(), code
}

func (a *Agent) command(ui cli.UI, args []string) (code int) {
	host := &commandHost{Network: a.Host}
	defer host.exit()
	defer a.w.beside(slices.Contains(args, "snapshot") && (slices.Contains(args, "restore") ||
		slices.Contains(args, "undo")) && !slices.Contains(args, "-dry-run"))()
	return command.CommandsFor(client.Options{Network: host, Token: a.Token}, ui).Run(ui, "concord", "", args)
}

// commandHost closes the connections of a command when that ends, as the end of its process would.
type commandHost struct {
	network.Network
	mu    sync.Mutex
	conns []net.Conn
}

func (h *commandHost) Dial(ctx context.Context, protocol, address string, o network.Options) (net.Conn, error) {
	c, err := h.Network.Dial(ctx, protocol, address, o)
	h.mu.Lock()
	defer h.mu.Unlock()
	if err == nil {
		h.conns = append(h.conns, c)
	}
	return c, err
}

func (h *commandHost) exit() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, c := range h.conns {
		c.Close()
	}
}
