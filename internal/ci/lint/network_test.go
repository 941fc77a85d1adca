package lint

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// direct has, by import path, the names that open sockets or look up hosts without transport/network.
var direct = map[string]string{
	"net": `^(Dial|Lookup|File)\w*$|^Listen(Config|Packet|TCP|UDP|IP|MulticastUDP)?$|` +
		`^Resolve(r|TCPAddr|UDPAddr|IPAddr)$|^DefaultResolver$`,
	"crypto/tls":             `^(Dial\w*|Listen)$`,
	"net/http":               `^(Get|Head|Post|PostForm|Default(Client|Transport)|ListenAndServe\w*)$`,
	"net/http/httputil":      `^NewSingleHostReverseProxy$`,
	"log/syslog":             `^Dial$`,
	"syscall":                `^Socket$`,
	"golang.org/x/sys/unix":  `^Socket$`,
	"github.com/miekg/dns":   `^(Dial\w*|Exchange(Context)?|ListenAndServe\w*|Client|Transfer)$`,
	"google.golang.org/grpc": `^(Dial|DialContext|NewClient)$`,
	"golang.org/x/net/http2": `^Transport$`,
	"k8s.io/client-go/rest":  `^(HTTPClient|Transport|RESTClient)For$`,
	"concord/transport/tcp":  `^Visit$`,
	"concord/transport/udp":  `^(New|Listen)$`,

	"github.com/hashicorp/go-metrics": `^NewStats(d|ite)Sink`,

	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp": `^New(Client)?$`,
}

// needsField has the types that use the operating system's sockets unless their literal sets a field.
var needsField = map[string]string{
	"net/http.Transport":               "DialContext",
	"net/http.Client":                  "Transport",
	"net/http/httputil.ReverseProxy":   "Transport",
	"concord/transport/tcp.Config":     "Network",
	"concord/transport/network.Dialer": "Network",
}

// excused has the files that may use such names, each with the reason.
var excused = map[string]string{
	"agent/api/dns/exchange.go dns.Client":                   "it is given a connection",
	"agent/node/local/checks/grpc.go grpc.NewClient":         "it is given a dialer",
	"agent/node/local/checks/grpc.go http2.Transport":        "it is given a connection",
	"agent/daemon/discover/kubernetes.go rest.HTTPClientFor": "it is given a dialer",
	"transport/tcp/tcp.go network.Dialer":                    "Visit is for other programs",
	"agent/api/tracing/tracing.go otlptracehttp.NewClient":   "it is given a client",
}

// All that an agent runs uses daemon.Config.Network, so that whole agents can be tested on a network in memory.
func TestAgentsUseTheirNetwork(t *testing.T) {
	t.Parallel()
	agent, used := importedBy(sources(t), "agent/daemon"), map[string]bool{}
	require.True(t, agent["agent/node/local/checks"], "the imports were not followed")
	for _, s := range sources(t) {
		if s.test || !agent[s.dir] || s.dir == "transport/network" {
			continue
		}
		for _, name := range directSockets(s.file) {
			use := s.path + " " + name
			if used[use] = true; excused[use] == "" {
				t.Errorf("%s: %s bypasses the agent's network: use transport/network", s.path, name)
			}
		}
	}
	for use := range excused {
		require.True(t, used[use], "%s needs no excuse any more", use)
	}
}

// A transport of a client's own would not notice a dead connection.
func TestOutsideClientsShareOneConstructor(t *testing.T) {
	t.Parallel()
	var found []string
	for _, s := range sources(t) {
		for n := range ast.Preorder(s.file) {
			if l, ok := n.(*ast.CompositeLit); ok && l.Type != nil && types.ExprString(l.Type) == "http.Transport" && !s.test &&
				strings.HasPrefix(s.dir, "agent/") && !strings.HasPrefix(s.dir, "agent/test/") {
				found = append(found, s.dir)
			}
		}
	}
	require.Equal(t, []string{"agent/internal/webclient", "agent/mesh/sidecar", "agent/node/local/checks"},
		slices.Compact(slices.Sorted(slices.Values(found))), "only health checks and the mesh's traffic have their own")
}

func TestDirectSocketsAreFound(t *testing.T) {
	t.Parallel()
	for code, want := range map[string]string{
		`net.Dial("tcp", a)`:                                            "net.Dial",
		`f := net.Listen`:                                               "net.Listen",
		`var d net.Dialer`:                                              "net.Dialer",
		`net.DefaultResolver.LookupHost(ctx, a)`:                        "net.DefaultResolver",
		`(&secure.Dialer{}).Dial("tcp", a)`:                             "secure.Dialer",
		`http.Get(a)`:                                                   "http.Get",
		`c := &http.Client{Timeout: 1}`:                                 "http.Client",
		`c := new(http.Client)`:                                         "http.Client",
		`var c http.Client`:                                             "http.Client",
		`type s struct{ t http.Transport }`:                             "http.Transport",
		`c := http.Client{Transport: nil}`:                              "http.Client",
		`t := &http.Transport{Proxy: p}`:                                "http.Transport",
		`grpc.NewClient(a)`:                                             "grpc.NewClient",
		`dns.Exchange(m, a)`:                                            "dns.Exchange",
		`d := network.Dialer{}`:                                         "network.Dialer",
		`net.Dial("unix", a)`:                                           "",
		`new(net.Dialer).DialContext(c, "unix", a)`:                     "",
		`var l net.Listener; var c *http.Client`:                        "",
		`c := &http.Client{Transport: &http.Transport{DialContext: d}}`: "",
		`var f func(network.Dialer); d := network.Dialer{Network: n}`:   "",
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", fmt.Sprintf(`package p; import ("net"; "net/http"
			secure "crypto/tls"; "google.golang.org/grpc"; "github.com/miekg/dns"; "concord/transport/network")
			func f() { %s }`, code), 0)
		require.NoError(t, err)
		require.Equal(t, want, strings.Join(directSockets(file), " "), code)
	}
}

// importedBy returns a folder and all those that it imports, however indirectly.
func importedBy(all []source, dir string) map[string]bool {
	found := map[string]bool{dir: true}
	for before := 0; before < len(found); {
		before = len(found)
		for _, s := range all {
			for _, p := range imports(s) {
				if own, ok := strings.CutPrefix(p, "concord/"); ok && found[s.dir] && !s.test {
					found[own] = true
				}
			}
		}
	}
	return found
}

// directSockets returns the names by which a file reaches the network of the operating system.
func directSockets(file *ast.File) (found []string) {
	paths := map[string]string{}
	for _, i := range file.Imports {
		p, _ := strconv.Unquote(i.Path.Value)
		name := strings.TrimPrefix(filepath.Base(p), "go-")
		if i.Name != nil {
			name = i.Name.Name
		}
		paths[name] = p
	}
	ast.PreorderStack(file, nil, func(n ast.Node, above []ast.Node) bool {
		if call, ok := n.(*ast.CallExpr); ok && slices.ContainsFunc(call.Args, isUnix) {
			return false // a socket in the file system is no part of a network
		}
		s, ok := n.(*ast.SelectorExpr)
		if !ok {
			return true
		}
		if x, ok := s.X.(*ast.Ident); ok {
			names, field := direct[paths[x.Name]], needsField[paths[x.Name]+"."+s.Sel.Name]
			if names != "" && regexp.MustCompile(names).MatchString(s.Sel.Name) ||
				field != "" && lacks(above[len(above)-1], field) {
				found = append(found, x.Name+"."+s.Sel.Name)
			}
		}
		return true
	})
	return found
}

func isUnix(e ast.Expr) bool {
	text, ok := e.(*ast.BasicLit)
	return ok && strings.HasPrefix(text.Value, `"unix`)
}

// lacks tells whether the node around the name of a type makes a value without a field.
func lacks(around ast.Node, field string) bool {
	switch n := around.(type) {
	case *ast.CompositeLit:
		return !slices.ContainsFunc(n.Elts, func(e ast.Expr) bool {
			pair, ok := e.(*ast.KeyValueExpr)
			return ok && fmt.Sprint(pair.Key) == field && fmt.Sprint(pair.Value) != "nil"
		})
	case *ast.Field:
		return field != "Network" // ours are passed around by value
	}
	_, pointer := around.(*ast.StarExpr)
	return !pointer
}
