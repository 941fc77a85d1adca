package differential

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"concord/agent/test/conformance/normal"
	"concord/agent/test/testcluster"
)

// A side is the fixture with one of the two programs.
type side struct {
	program string
	tuning  object
	*testcluster.Production
	agents  map[string]*testcluster.Agent
	client  *http.Client
	ports   map[string]string // the placeholder for each port that the fixture chose
	fixture map[string]bool   // the requests that would delete the fixture's own records

	variables map[string]string
	names     map[string]string // of the IDs that the sequence has kept
	snapshots map[string][]byte // by agent
	changed   map[string]bool   // the agents whose configuration file the sequence has replaced
	away      bool              // whether the primary's server is stopped
	outages   int               // how often it was started again
	stuck     error             // the last wait for replication or anti-entropy that failed
	global    bool              // whether the sequence has tried to write what is replicated
	// Whether a write may not have reached the secondary, and the peers.
	replicating, exporting bool
}

// tuning takes time out of the responses: no agent caches permissions, and a request without a server fails soon.
var tuning = map[string]any{
	"acl":         map[string]any{"token_ttl": "1ns", "policy_ttl": "1ns", "role_ttl": "1ns"},
	"performance": map[string]any{"rpc_hold_timeout": "2s"},
	"gossip_lan":  map[string]any{"suspicion_mult": 30},
	"gossip_wan":  map[string]any{"suspicion_mult": 30},
}

// constants are the variables with which each sequence starts. The IDs name nothing until an operation keeps one.
var constants = func() map[string]string {
	c := map[string]string{"index": "1"}
	for _, name := range strings.Fields(`management reader unknown token1 token2 session1 session2 query1 query2
		policy1 policy2 role1 intention1 rule1 login1`) {
		c[name] = testcluster.FixedID(name)
	}
	for _, dc := range []string{"dc1", "dc2", "partner"} {
		c["app_"+dc] = testcluster.FixedID("app of " + dc)
	}
	c["accessor1"], c["accessor2"] = testcluster.FixedID("accessor1"), testcluster.FixedID("accessor2")
	return c
}()

// startSide starts the fixture. Its agents get more configuration, beside the tuning.
func startSide(t testing.TB, program string, old bool, more object) *side {
	s := &side{program: program, agents: map[string]*testcluster.Agent{}, ports: map[string]string{}}
	s.tuning = maps.Clone(tuning)
	maps.Copy(s.tuning, more)
	s.Production = testcluster.StartProduction(t,
		testcluster.ProductionOptions{Binary: program, Consul18: old, Config: s.tuning})
	s.client = &http.Client{Timeout: testcluster.Patience, Transport: &http.Transport{},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	for _, d := range s.Datacenters() {
		for _, a := range d.All() {
			s.agents[a.Name] = a
			for _, port := range []int{a.HTTP, a.DNS, a.RPC, a.LAN, a.WAN} {
				s.ports[strconv.Itoa(port)] = "$port"
			}
		}
	}
	s.Primary.CreatePolicy("reader", `key_prefix "" { policy = "read" }
node_prefix "dc" { policy = "read" }
service "web" { policy = "read" intentions = "read" }
session_prefix "" { policy = "read" }
agent_prefix "" { policy = "read" }`)
	s.Primary.CreateToken("reader", false, "reader")
	if s.Peer != nil {
		for from, to := range map[*testcluster.Datacenter]string{s.Primary: s.Peer.Name, s.Peer: s.Primary.Name} {
			from.Servers[0].Must("PUT", "/v1/config", object{"Kind": "exported-services", "Name": "default",
				"Services": []object{{"Name": "web", "Consumers": []object{{"Peer": to}}}}})
		}
	}
	s.forget()
	s.replicating, s.global, s.fixture = true, true, map[string]bool{}
	require.NoError(t, s.sweepAll(func(agent, request string) { s.fixture[agent+request] = true }))
	return s
}

func (s *side) forget() {
	s.variables, s.names, s.snapshots = maps.Clone(constants), map[string]string{}, map[string][]byte{}
	s.variables["tuning"] = strings.TrimSuffix(encode(s.tuning)[1:], "}")
	s.changed = map[string]bool{}
}

var variablePattern = regexp.MustCompile(`\$\{\w+\}`)

func (s *side) fill(text string) string {
	return variablePattern.ReplaceAllStringFunc(text, func(v string) string { return s.variables[v[2:len(v)-1]] })
}

// A response is what is compared of an operation, by its parts, such as status and body.
type response map[string]any

// do runs an operation, and returns its normalised response.
func (s *side) do(o operation) response {
	var r response
	switch o.verb {
	case lookup:
		r = s.lookup(o)
	case command:
		r = s.command(o)
	case restart, stop, resume, save, restore, configure:
		r = s.disrupt(o)
	default:
		r = s.request(o)
	}
	if !o.reads() {
		if s.exporting = true; replicated.MatchString(o.String()) {
			s.replicating, s.global = true, true
		}
	}
	return s.normalise("", map[string]any(r), unordered.MatchString(o.String())).(map[string]any)
}

// headers are those that clients read.
var headers = []string{"X-Consul-Index", "X-Consul-Knownleader", "X-Consul-Results-Filtered-By-Acls",
	"X-Consul-Translate-Addresses", "Content-Type"}

func (s *side) request(o operation) response {
	status, header, text, err := s.send(o.verb, o.at, s.fill(o.request()), o.token, []byte(s.fill(o.body)))
	if err != nil {
		return response{"status": "no response"}
	}
	r := response{"status": float64(status)}
	var body any
	switch {
	case json.Unmarshal(text, &body) == nil:
		r["body"] = body
	case status >= 400:
		r["error"] = errorText(text)
	default:
		r["body"] = string(text)
	}
	if status == http.StatusOK {
		for _, name := range headers {
			if v := header.Get(name); v != "" {
				r[name], _, _ = strings.Cut(v, ";") // without the charset
			}
		}
		s.keep(o, body)
	}
	return r
}

func (s *side) send(method, agent, path, token string, body []byte) (int, http.Header, []byte, error) {
	req, err := http.NewRequest(method, "http://"+s.agents[agent].HTTPAddr()+path, bytes.NewReader(body))
	if err != nil {
		return 0, nil, nil, err
	}
	if token != "" {
		req.Header.Set("X-Consul-Token", s.variables[token])
	}
	if removesAlias.MatchString(path) {
		defer s.wakeAliases(agent)()
	}
	resp, err := s.client.Do(req)
	if err != nil {
		return 0, nil, nil, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	return resp.StatusCode, resp.Header, text, err
}

func (s *side) keep(o operation, body any) {
	if list, ok := body.([]any); ok && len(list) > 0 {
		body = list[0]
	}
	record, _ := body.(map[string]any)
	switch v := record[o.field].(type) {
	case string:
		s.variables[o.keep], s.names[v] = v, fmt.Sprintf("$%s.%d", o.keep, len(s.names)+1)
	case float64:
		s.variables[o.keep] = strconv.FormatFloat(v, 'f', -1, 64)
	}
}

func (s *side) lookup(o operation) response {
	name, kind, _ := strings.Cut(s.fill(o.target), " ")
	a := s.agents[o.at]
	question := new(dns.Msg).SetQuestion(dns.Fqdn(name), dns.StringToType[kind])
	// Over UDP, a response with many records has a random part of them.
	m, _, err := (&dns.Client{Net: "tcp", Timeout: testcluster.Patience}).Exchange(question,
		net.JoinHostPort(a.Host, strconv.Itoa(a.DNS)))
	if err != nil {
		return response{"status": "no response"}
	}
	flags, sections := normal.DNS(m)
	sections["status"], sections["flags"] = dns.RcodeToString[m.Rcode], flags
	return sections
}

func (s *side) command(o operation) response {
	ctx, cancel := context.WithTimeout(context.Background(), testcluster.Patience)
	defer cancel()
	args := slices.Concat(strings.Fields(o.target), o.params, o.args)
	for i := range args {
		args[i] = s.fill(args[i])
	}
	cmd := exec.CommandContext(ctx, s.program, args...)
	cmd.Env = append(os.Environ(), "CONSUL_HTTP_ADDR="+s.agents[o.at].HTTPAddr(),
		"CONSUL_HTTP_TOKEN="+s.variables[o.token])
	var out, errs bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(o.body), &out, &errs
	if err := cmd.Run(); cmd.ProcessState == nil {
		return response{"status": err.Error()}
	}
	r := response{"status": float64(cmd.ProcessState.ExitCode())}
	var body any
	switch {
	case !cmd.ProcessState.Success():
		r["error"] = errorText(append(out.Bytes(), errs.Bytes()...))
	case json.Unmarshal(out.Bytes(), &body) == nil:
		r["body"] = withoutAdded(body)
	default:
		r["output"] = normal.Squeeze(lastUse.ReplaceAllString(out.String(), ""))
	}
	return r
}

func (s *side) disrupt(o operation) response {
	a := s.agents[o.at]
	switch o.verb {
	case save, restore:
		method, body := "GET", []byte(nil)
		if o.verb == restore {
			if method, body = "PUT", s.snapshots[o.at]; body == nil {
				return response{}
			}
		}
		status, _, archive, _ := s.send(method, o.at, "/v1/snapshot", o.token, body)
		if o.verb == save && status == http.StatusOK {
			s.snapshots[o.at] = archive
		}
		s.Await()
		return response{"status": float64(status)}
	case configure:
		s.changed[o.at] = true
		if err := s.configure(o.at, s.fill(o.body)); err != nil {
			return response{settling: err.Error()}
		}
	case stop:
		a.Stop(syscall.SIGTERM)
		s.away = true
	case restart, resume:
		// A killed server of Consul may have forgotten its members, and then deregisters them. A client agent would
		// leave on SIGTERM.
		if o.verb == restart && strings.Contains(o.at, "server") {
			a.Stop(syscall.SIGTERM)
		}
		a.Kill()
		a.Start()
		if s.away = false; a == s.Primary.Servers[0] {
			s.outages++
			s.awaitPeer()
		}
		s.Await()
	}
	return response{}
}

// awaitPeer gives the peer more time to connect again than the fixture does: Consul's backs off for over a minute.
func (s *side) awaitPeer() {
	if s.Peer == nil {
		return
	}
	_ = await(3*time.Minute, func() error { // the fixture reports a failure
		_, _, text, err := s.send("GET", s.Primary.Servers[0].Name, "/v1/peering/"+s.Peer.Name, "management", nil)
		if !bytes.Contains(text, []byte(`"ACTIVE"`)) {
			return fmt.Errorf("%s %v", text, err)
		}
		return nil
	})
}

// options returns the path of the file in which an agent has the tuning.
func options(a *testcluster.Agent) string { return filepath.Join(a.Dir, "options.json") }

func (s *side) configure(agent, text string) error {
	return os.WriteFile(options(s.agents[agent]), []byte(text), 0o600)
}

// environment returns the variables for the commands that a report prints.
func (s *side) environment() string {
	lines := []string{"program=" + s.program, "tuning=" + quoted(s.variables["tuning"])}
	for name, value := range constants {
		lines = append(lines, name+"="+quoted(value))
	}
	for _, a := range s.agents {
		lines = append(lines, fmt.Sprintf("%[1]s=%[2]s %[1]s_dns=%[3]d %[1]s_pid=%[4]d %[1]s_start='%[5]s %[6]s'",
			variableOf(a.Name), a.HTTPAddr(), a.DNS, a.Cmd.Process.Pid, s.program, strings.Join(a.Args, " ")),
			variableOf(a.Name)+"_options="+options(a))
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}
