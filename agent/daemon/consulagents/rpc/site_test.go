package rpc_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/yamux"
	"github.com/stretchr/testify/require"
	"github.com/vmihailenco/msgpack/v5"

	"concord/agent/config"
	"concord/agent/daemon"
	"concord/agent/daemon/consulagents/rpc/codec"
	"concord/agent/test/testcluster"
)

// obj is a map in JSON or MessagePack.
type obj = map[string]any

const rootToken = "00000000-0000-0000-0000-0000000000f0"

var withACLs = fmt.Sprintf(`acl { enabled = true, default_policy = "deny", tokens { initial_management = %q } }`,
	rootToken)

// site is a server in this process that serves Consul's agents.
type site struct {
	api
	agent *daemon.Agent
	ports testcluster.Ports
	log   *logText
}

func newSite(t testing.TB, settings ...string) *site {
	t.Helper()
	s := &site{ports: testcluster.FreePorts(t), log: &logText{}}
	args := []string{"-dev", "-node=s1", "-hcl=consul_agents = true", "-hcl", fmt.Sprintf(
		"ports { http = %d, server = %d, serf_lan = %d, dns = -1, serf_wan = -1, grpc = -1, grpc_tls = -1 }",
		s.ports.HTTP, s.ports.RPC, s.ports.LAN)}
	for _, text := range settings {
		args = append(args, "-hcl", text)
	}
	rt, _, err := config.Load(args)
	require.NoError(t, err)
	rt.Agent.Log = hclog.New(&hclog.LoggerOptions{Output: s.log, Level: hclog.Warn})
	s.agent, err = daemon.Start(rt.Agent)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.agent.Close()) })
	s.api = api{t, rt.Agent.HTTPAddrs[0], rootToken}
	s.await("/v1/health/node/s1", "passing")
	return s
}

type logText struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logText) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logText) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func (l *logText) await(t testing.TB, want string) {
	t.Helper()
	testcluster.Eventually(t, "a line with "+want, func() string { return lacking(l.String(), want) })
}

// lacking is for Eventually: empty if a text has another one.
func lacking(text, want string) string {
	if strings.Contains(text, want) {
		return ""
	}
	return "not in: " + text
}

// api is the HTTP API of an agent, for a token.
type api struct {
	t         testing.TB
	at, token string
}

func (a api) as(token string) api { return api{a.t, a.at, token} }

// try makes a request such as "GET /v1/kv/a". The status is 0 if there is no answer.
func (a api) try(request, body string) (status int, answer string) {
	method, path, _ := strings.Cut(request, " ")
	req, err := http.NewRequest(method, "http://"+a.at+path, strings.NewReader(body))
	require.NoError(a.t, err)
	req.Header.Set("X-Consul-Token", a.token)
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	p, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, string(p)
}

func (a api) must(request, body string) string {
	a.t.Helper()
	status, answer := a.try(request, body)
	require.Equal(a.t, http.StatusOK, status, "%s: %s", request, answer)
	return answer
}

// made makes a request, and returns a field of the answer.
func (a api) made(request, body, field string) string {
	a.t.Helper()
	var answer obj
	require.NoError(a.t, json.Unmarshal([]byte(a.must(request, body)), &answer))
	return answer[field].(string)
}

func (a api) await(path, want string) {
	a.t.Helper()
	testcluster.Eventually(a.t, want+" in "+path, func() string {
		_, answer := a.try("GET "+path, "")
		return lacking(answer, want)
	})
}

// dial connects to the server port, and sends some bytes.
func (s *site) dial(first ...byte) net.Conn {
	c, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", s.ports.RPC))
	require.NoError(s.t, err)
	s.t.Cleanup(func() { c.Close() })
	_, err = c.Write(first)
	require.NoError(s.t, err)
	return c
}

// streams begins yamux on a connection.
func streams(t testing.TB, c net.Conn) *yamux.Session {
	cfg := yamux.DefaultConfig()
	cfg.LogOutput, cfg.ConnectionWriteTimeout = io.Discard, testcluster.Patience
	session, err := yamux.Client(c, cfg)
	require.NoError(t, err)
	t.Cleanup(func() { session.Close() })
	return session
}

// line is a stream of calls. It uses another implementation of MessagePack than the server.
type line struct {
	net.Conn
	in *msgpack.Decoder
}

func newLine(c net.Conn) *line {
	_ = c.SetDeadline(time.Now().Add(testcluster.Patience))
	in := msgpack.NewDecoder(c)
	in.UseLooseInterfaceDecoding(true)
	return &line{c, in}
}

func openLine(t testing.TB, session *yamux.Session) *line {
	stream, err := session.Open()
	require.NoError(t, err)
	return newLine(stream)
}

func (s *site) line() *line { return openLine(s.t, streams(s.t, s.dial(4))) }

func encoded(method string, args any) []byte {
	if packed, is := args.(codec.Packed); is {
		args, _ = codec.Marshal(packed...)
	}
	var b bytes.Buffer
	if err := msgpack.NewEncoder(&b).EncodeMulti(obj{"ServiceMethod": method, "Seq": 7}, args); err != nil {
		panic(err)
	}
	return b.Bytes()
}

func (l *line) send(method string, args any) error {
	_, err := l.Write(encoded(method, args))
	return err
}

func (l *line) receive() (reply any, err error) {
	var h struct {
		Seq   int
		Error string
	}
	switch err := l.in.DecodeMulti(&h, &reply); {
	case err != nil:
		return nil, err
	case h.Seq != 7:
		return nil, errors.New("the answer has another number")
	case h.Error != "":
		return nil, errors.New(h.Error)
	}
	return reply, nil
}

func (l *line) call(method string, args any) (any, error) {
	if err := l.send(method, args); err != nil {
		return nil, err
	}
	return l.receive()
}

// read makes a call that has to succeed, and reads its reply as JSON would be.
func read[T any](t testing.TB, l *line, method string, args obj) (to T) {
	t.Helper()
	reply, err := l.call(method, args)
	require.NoError(t, err, method)
	text, err := json.Marshal(reply)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &to))
	return to
}
