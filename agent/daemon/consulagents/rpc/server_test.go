package rpc_test

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"
	"github.com/vmihailenco/msgpack/v5"

	"concord/agent/api/admission"
	"concord/agent/api/endpoint"
	"concord/agent/daemon/consulagents/rpc"
	"concord/agent/daemon/consulagents/rpc/codec"
	"concord/agent/test/testcluster"
	"concord/internal/ca"
	"concord/transport/certs"
)

type keys struct {
	Index   uint64
	Entries []struct{ Key, Value string }
}

func setKey(key, value string) obj {
	return obj{"Op": "set", "DirEnt": obj{"Key": key, "Value": value}}
}

func TestAReadWaitsForAChange(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	session := streams(t, s.dial(4))
	reader, writer := openLine(t, session), newLine(s.dial(0))
	none := read[keys](t, reader, "KVS.Get", obj{"Key": "a"})
	require.Greater(t, none.Index, uint64(1), "agents take 1 for a failure")
	require.Equal(t, none, read[keys](t, reader, "KVS.Get", obj{"Key": "a", "MinQueryIndex": 1}), "at once")

	begun, wait := time.Now(), 100*time.Millisecond
	same := read[keys](t, reader, "KVS.Get", obj{"Key": "a", "MinQueryIndex": none.Index, "MaxQueryTime": wait})
	require.Equal(t, none, same)
	require.GreaterOrEqual(t, time.Since(begun), wait)

	require.NoError(t, reader.send("KVS.Get", obj{"Key": "a", "MinQueryIndex": none.Index}))
	read[obj](t, openLine(t, session), "Status.Ping", nil) // other streams go on
	large := strings.Repeat("v", 1<<20)
	require.True(t, read[bool](t, writer, "KVS.Apply", setKey("a", large)))
	reply, err := reader.receive()
	require.NoError(t, err)
	require.True(t, reply.(obj)["Entries"].([]any)[0].(obj)["Value"] == large)
}

func TestErrorsLeaveTheStreamInOrder(t *testing.T) {
	t.Parallel()
	l := newSite(t).line()
	for _, c := range []struct {
		method string
		args   any
		want   string
	}{
		{"Catalog.Nothing", obj{}, "rpc: can't find method Catalog.Nothing"},
		{"Status.RaftStats", obj{}, "is for Consul servers"},
		{"KVS.Get", obj{"Key": 5}, "cannot read the arguments: Key: not a string"},
		{"KVS.Get", []int{1}, "cannot read the arguments"},
		{"KVS.Get", obj{"Key": "a", "Datacenter": "mars"}, "No path to datacenter"},
		{"KVS.Apply", obj{"Op": "get"}, "Invalid KVS operation 'get'"},
		{"Session.Get", obj{}, "Missing session"},
		{"Txn.Read", obj{"Ops": []obj{{"KV": obj{"Verb": "set", "DirEnt": obj{"Key": "a"}}}}}, "only reads"},
		{"PreparedQuery.Execute", obj{"QueryIDOrName": "none"}, "Query not found"},
		{"ACL.TokenRead", obj{"TokenID": "anonymous", "TokenIDType": "secret"}, "ACL support disabled"},
	} {
		_, err := l.call(c.method, c.args)
		require.ErrorContains(t, err, c.want, c.method)
	}
	require.NotEmpty(t, read[string](t, l, "Status.Leader", nil))
}

func TestSettingsForOwnClientsDoNotApply(t *testing.T) {
	t.Parallel()
	s := newSite(t, withACLs, fmt.Sprintf(`acl { tokens { default = %q } }
		http_config { block_endpoints = ["/v1/kv", "/v1/catalog"], allow_write_http_from = ["192.0.2.0/24"] }`, rootToken))
	l, write := s.line(), setKey("a/../b ", "1")
	_, err := l.call("KVS.Apply", write)
	require.ErrorContains(t, err, "Permission denied: anonymous token")
	write["Token"] = rootToken
	require.True(t, read[bool](t, l, "KVS.Apply", write))
	require.Len(t, read[struct{ Nodes []obj }](t, l, "Catalog.ListNodes", obj{"Token": rootToken}).Nodes, 1)
}

// bare is a server of its own for a site, without a port.
func bare(t testing.TB, s *site, cfg rpc.Config) (*rpc.Server, *logText) {
	log := &logText{}
	cfg.Log = hclog.New(&hclog.LoggerOptions{Output: log})
	cfg.Relay = endpoint.New(t.Context(), endpoint.Config{Datacenter: "dc1"}, s.agent, cfg.Log).Relay()
	none, err := certs.Open(certs.Config{Datacenter: "dc1", Domain: "consul"})
	require.NoError(t, err)
	cfg.Certs, cfg.Budgets = none, cmp.Or(cfg.Budgets, admission.New(admission.Config{}).ConsulAgents)
	if cfg.Pool == nil {
		cfg.Pool = func() rpc.Pool { return agents(nil) }
	}
	return rpc.New(cfg), log
}

// piped connects to such a server. The channel is closed when that has ended the connection.
func piped(t testing.TB, server *rpc.Server, first ...byte) (net.Conn, <-chan struct{}) {
	ours, theirs := net.Pipe()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		server.Serve(theirs)
	}()
	t.Cleanup(func() { ours.Close() })
	if len(first) > 0 {
		_, _ = ours.Write(first) // the server may refuse them
	}
	return ours, ended
}

func awaitEnd(t testing.TB, ended <-chan struct{}) {
	t.Helper()
	select {
	case <-ended:
	case <-time.After(testcluster.Patience):
		t.Fatal("the connection stays")
	}
}

func awaitIdle(t testing.TB, server *rpc.Server) {
	t.Helper()
	testcluster.Eventually(t, "all is given back", func() string { return lacking(fmt.Sprint(server.Idle()), "true") })
}

func TestWhoBreaksTheRulesIsCutOff(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	waits := encoded("KVS.Get", obj{"Key": "a", "MinQueryIndex": 1 << 40})
	header := bytes.TrimSuffix(encoded("KVS.Apply", nil), []byte{0xc0})
	for why, parts := range map[string][][]byte{
		"not MessagePack":             {{0xc1}},
		"a request is too large":      {header, {0xdb, 0x7f, 0, 0, 0}},
		"at most":                     {header, {0xdd, 0x7f, 0, 0, 0}},
		"timed out reading a request": {header, {0xdb, 0, 0x10, 0, 0}, make([]byte, 64<<10)},
		"a request arrived before":    {waits, waits},
	} {
		t.Run(why, func(t *testing.T) {
			t.Parallel()
			server, log := bare(t, s, rpc.Config{})
			if why == "timed out reading a request" {
				server.SetPatience(time.Second)
			}
			c, ended := piped(t, server, 4)
			l := openLine(t, streams(t, c))
			for _, p := range parts {
				_, _ = l.Write(p) // it may be over already
			}
			awaitEnd(t, ended)
			log.await(t, why)
			awaitIdle(t, server)
		})
	}
}

func TestOtherFirstBytes(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	for first, why := range map[byte]string{1: "is it a Consul server?", 3: "has no certificate",
		8: "first byte is 8"} {
		server, log := bare(t, s, rpc.Config{})
		_, ended := piped(t, server, first)
		awaitEnd(t, ended)
		require.Contains(t, log.String(), why)
	}
	server, _ := bare(t, s, rpc.Config{GRPC: func(c net.Conn) { _, _ = io.CopyN(c, c, 1) }})
	c, _ := piped(t, server, 8, 'P')
	echo, err := io.ReadAll(c)
	require.NoError(t, err)
	require.Equal(t, "P", string(echo))
}

// Bytes that nobody has read when a socket is closed reset the connection, and the end of the archive is lost.
func TestTheEndOfASnapshotRequestIsRead(t *testing.T) {
	t.Parallel()
	server, _ := bare(t, newSite(t), rpc.Config{})
	c, ended := piped(t, server, 5, 0x80) // an empty request saves
	in := bufio.NewReader(c)
	require.NoError(t, msgpack.NewDecoder(in).Skip())
	archive, err := gzip.NewReader(in)
	require.NoError(t, err)
	archive.Multistream(false)
	_, err = io.Copy(io.Discard, archive)
	require.NoError(t, err)
	_, err = c.Write([]byte("the end of TLS"))
	require.NoError(t, err)
	c.Close()
	awaitEnd(t, ended)
}

func TestACallEndsWithItsStream(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	server, _ := bare(t, s, rpc.Config{})
	c, _ := piped(t, server, 4)
	session := streams(t, c)
	l := openLine(t, session)
	// A large request is charged until its call ends.
	require.NoError(t, l.send("KVS.Get", obj{"Key": "a", "MinQueryIndex": 1 << 40, "Filler": make([]byte, 128<<10)}))
	testcluster.Eventually(t, "the call", func() string { return lacking(fmt.Sprint(server.Idle()), "false") })
	require.NoError(t, l.Close())
	awaitIdle(t, server)
	read[obj](t, openLine(t, session), "Status.Ping", nil)
}

func TestAnAnswerThatNobodyReadsEnds(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.must("PUT /v1/kv/a", strings.Repeat("v", 500<<10)) // more than a stream may send ahead
	server, log := bare(t, s, rpc.Config{})
	server.SetPatience(time.Second)
	c, _ := piped(t, server, 4)
	require.NoError(t, openLine(t, streams(t, c)).send("KVS.Get", obj{"Key": "a"}))
	log.await(t, "failed to send a response")
	awaitIdle(t, server)
}

func TestStreamsOfAConnectionAreBounded(t *testing.T) {
	t.Parallel()
	server, log := bare(t, newSite(t), rpc.Config{})
	server.SetOwnStreams(20)
	c, ended := piped(t, server, 4)
	session := streams(t, c)
	for range 20 {
		read[obj](t, openLine(t, session), "Status.Ping", nil)
	}
	_, _ = session.Open() // the connection may end before this returns
	awaitEnd(t, ended)
	require.Contains(t, log.String(), "too many concurrent calls")
	awaitIdle(t, server)
}

// authority signs certificates, and keeps them in files.
type authority struct {
	t    testing.TB
	ca   *ca.Authority
	file string
}

func newAuthority(t testing.TB) *authority {
	signer, root, err := ca.New(ca.Root{CommonName: "test", Valid: ca.Day}, time.Now())
	require.NoError(t, err)
	a := &authority{t: t, ca: signer}
	a.file = a.keep(root.Cert)
	return a
}

func (a *authority) keep(text []byte) string {
	file := filepath.Join(a.t.TempDir(), "file.pem")
	require.NoError(a.t, os.WriteFile(file, text, 0o600))
	return file
}

// files are those of a new certificate and its key.
func (a *authority) files(name string, uris ...*url.URL) (cert, key string) {
	pair, err := a.ca.Issue(ca.Leaf{CommonName: name, DNS: []string{name}, URIs: uris, Valid: time.Hour}, time.Now())
	require.NoError(a.t, err)
	return a.keep(pair.Cert), a.keep(pair.Key)
}

func (a *authority) shown(uris ...*url.URL) []tls.Certificate {
	cert, err := tls.LoadX509KeyPair(a.files("client.dc1.consul", uris...))
	require.NoError(a.t, err)
	return []tls.Certificate{cert}
}

// settings are those of an agent that verifies everything.
func (a *authority) settings(name string) string {
	cert, key := a.files(name)
	return fmt.Sprintf(`ca_file = %q, cert_file = %q, key_file = %q
		verify_incoming = true, verify_outgoing = true, verify_server_hostname = true`, a.file, cert, key)
}

// secured begins TLS on a connection, and sends a first byte within.
func secured(c net.Conn, cfg *tls.Config, first ...byte) *line {
	cfg.InsecureSkipVerify = true
	l := newLine(tls.Client(c, cfg))
	_, _ = l.Write(first) // a call tells whether that has failed
	return l
}

func TestCertificatesDecideWhoComesIn(t *testing.T) {
	t.Parallel()
	a := newAuthority(t)
	s := newSite(t, a.settings("server.dc1.consul"), `auto_encrypt { allow_tls = true }`)
	service := &url.URL{Scheme: "spiffe", Host: "x.consul", Path: "/ns/default/dc/dc1/svc/web"}
	for who, l := range map[string]*line{
		"without TLS":          newLine(s.dial(0)),
		"without certificate":  secured(s.dial(3), &tls.Config{}, 0),
		"as Concord's guest":   secured(s.dial(3), &tls.Config{NextProtos: []string{"concord/enroll"}}, 0),
		"of another authority": secured(s.dial(3), &tls.Config{Certificates: newAuthority(t).shown()}, 0),
		"as a service":         secured(s.dial(3), &tls.Config{Certificates: a.shown(service)}, 0),
	} {
		_, err := l.call("Status.Ping", nil)
		require.Error(t, err, who)
	}
	_, err := secured(s.dial(7), &tls.Config{}).call("KVS.Get", obj{"Key": "a"})
	require.ErrorContains(t, err, "may only request one")

	l := secured(s.dial(3), &tls.Config{Certificates: a.shown(certs.AgentURI("x.consul", "dc1", "c1"))}, 0)
	read[obj](t, l, "Catalog.Register", obj{"Node": "c1", "Address": "127.0.0.9"})
	_, err = l.call("Catalog.Deregister", obj{"Node": "s1"})
	require.ErrorContains(t, err, "has an agent of its own")
}

// FuzzCall gives any arguments to any method. A bug would be in the answer, or leave a stream without one.
func FuzzCall(f *testing.F) {
	s, methods := newSite(f), rpc.Methods()
	server, _ := bare(f, s, rpc.Config{})
	for i, name := range methods {
		f.Add(uint8(i), []byte{0x80})
		if args, there := usualArgs(ids{})[name]; there {
			whole := encoded("", args)
			f.Add(uint8(i), whole[len(encoded("", nil))-1:])
		}
	}
	f.Fuzz(func(t *testing.T, method uint8, args []byte) {
		name := methods[int(method)%len(methods)]
		if bytes.Contains(args, []byte("MinQueryIndex")) || strings.HasPrefix(name, "ConnectCA.Conf") {
			return // It would wait, or connect to a provider.
		}
		c, ended := piped(t, server, 0)
		go func() { _, _ = c.Write(append(bytes.TrimSuffix(encoded(name, nil), []byte{0xc0}), args...)) }()
		if complete(args) {
			if _, err := newLine(c).receive(); err != nil {
				require.NotContains(t, err.Error(), "internal server error")
				require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
			}
		}
		c.Close()
		awaitEnd(t, ended)
	})
}

func complete(p []byte) bool {
	frame := codec.Frame{Left: 1}
	is, _ := frame.Scan(p)
	return is
}
