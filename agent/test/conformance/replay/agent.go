package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/miekg/dns"

	"concord/agent/test/conformance/normal"

	"concord/agent/test/agentproc"
	"concord/internal/test/freeport"
)

// An agent is a program that runs as agent -dev, with the present state of the conversation.
type agent struct {
	agentproc.Process
	bin   string
	vars  map[string]string // ${name}
	seen  map[string]string // real UUID: its placeholder, in the order of appearance
	bound map[string]string // placeholder of a recorded UUID: the real one here
	skip  []string          // headers that are not compared
}

var portNames = []string{"http", "dns", "server", "serf_lan", "serf_wan", "grpc", "grpc_tls"}

// start starts the scenario's agent, and tries other ports if another program took one.
func start(bin string, s *scenario) (*agent, error) {
	for try := 1; ; try++ {
		a, err := startOnce(bin, s)
		if err == nil || try == 3 || !strings.Contains(err.Error(), "address already in use") {
			return a, err
		}
	}
}

func startOnce(bin string, s *scenario) (*agent, error) {
	dir, err := os.MkdirTemp("", "replay")
	if err != nil {
		return nil, err
	}
	a := &agent{Process: agentproc.Process{Name: "the agent", Dir: dir}, bin: bin, vars: map[string]string{"dir": dir},
		seen: map[string]string{}, bound: map[string]string{}}
	maps.Copy(a.vars, s.Vars)
	var ports strings.Builder
	for _, name := range portNames {
		port, err := freeport.Find()
		if err != nil {
			return nil, err
		}
		a.vars[name+"_port"] = strconv.Itoa(port)
		fmt.Fprintf(&ports, "%s = %d\n", name, port)
	}
	config := filepath.Join(dir, "agent.hcl")
	if err := os.WriteFile(config, []byte("ports {\n"+ports.String()+"}\n"+a.fill(s.Config)), 0o600); err != nil {
		return nil, err
	}
	args := append([]string{"agent", "-dev", "-node", "node1", "-node-id", "00000000-0000-0000-0000-00000000000a", "-bind", "127.0.0.1",
		"-log-level", "info", "-config-file", config}, s.Args...)
	cmd := exec.Command(bin, args...)
	cmd.Dir = dir
	if err := a.Start(cmd); err != nil {
		return nil, err
	}
	if err := a.ready(a.fill(s.Token)); err != nil {
		a.stop()
		return nil, err
	}
	return a, nil
}

// ready waits until the agent's own node is in the catalog with a passing serfHealth, and the agent has synced.
func (a *agent) ready(token string) error {
	header := map[string]string{"X-Consul-Token": token}
	err := agentproc.Await(context.Background(), time.Minute, func(context.Context) error {
		if err := a.synced(header); err != nil {
			return err
		}
		got, err := a.http("GET /v1/health/node/node1", header, nil)
		if err == nil && (got.Status != 200 || !bytes.Contains(got.JSON, []byte(`"passing"`))) {
			err = fmt.Errorf("%d %.200s%.200s", got.Status, got.JSON, got.Text)
		}
		return err
	}, &a.Process)
	if err != nil {
		return fmt.Errorf("not ready: %w", err)
	}
	if self, err := a.http("GET /v1/agent/self", header, nil); err == nil && self.Status == 200 {
		var v struct {
			Config struct{ Version string }
			Member struct{ Tags map[string]string }
		}
		if json.Unmarshal(self.JSON, &v) == nil && v.Config.Version != "" {
			a.vars["version"] = v.Config.Version
		}
		if build := v.Member.Tags["build"]; strings.HasPrefix(build, v.Config.Version+":") {
			a.vars["build"] = build
		}
	}
	return nil
}

// nodeSynced matches what Consul and Concord log when they have registered their node, or may not.
var nodeSynced = regexp.MustCompile(`Synced node info|(Node info update|Full sync) blocked by ACLs`)

// synced returns an error until the agent's first anti-entropy is over: the catalog has the node and its configured
// services and checks, or ACLs have denied them. Only the log tells of a denial.
func (a *agent) synced(header map[string]string) error {
	log := a.Log()
	if !nodeSynced.MatchString(log) {
		return errors.New("the agent has not synced its node")
	}
	var services, checks map[string]struct{ ServiceID string }
	err := errors.Join(a.get("agent/services", header, &services), a.get("agent/checks", header, &checks))
	if err != nil || len(services)+len(checks) == 0 {
		return err // Reads of the catalog count against the rate limit that a scenario may set.
	}
	var node struct{ Services map[string]any }
	var health []struct{ CheckID string }
	err = errors.Join(a.get("catalog/node/node1", header, &node), a.get("health/node/node1", header, &health))
	if err != nil {
		return err
	}
	denied := func(id string) bool {
		return regexp.MustCompile(`registration blocked by ACLs: \w+="?` + regexp.QuoteMeta(id) + `[" ]`).MatchString(log)
	}
	for id := range services {
		if node.Services[id] == nil && !denied(id) {
			return fmt.Errorf("the catalog lacks the service %s", id)
		}
	}
	for id, c := range checks {
		if !slices.Contains(health, struct{ CheckID string }{id}) && !denied(id) && !denied(c.ServiceID) {
			return fmt.Errorf("the catalog lacks the check %s", id)
		}
	}
	return nil
}

// get decodes the response of an endpoint into v, unless the scenario blocks that endpoint.
func (a *agent) get(path string, header map[string]string, v any) error {
	got, err := a.http("GET /v1/"+path, header, nil)
	if err != nil || strings.Contains(got.Text, "Endpoint is blocked") {
		return err
	}
	if got.Status != 200 {
		return fmt.Errorf("%s: %d %.200s", path, got.Status, got.Text)
	}
	return json.Unmarshal(got.JSON, v)
}

func (a *agent) stop() {
	a.End(syscall.SIGTERM, 5*time.Second)
	a.Kill()
	os.RemoveAll(a.Dir)
}

// fill replaces ${name} by the variable's value.
func (a *agent) fill(s string) string {
	for k, v := range a.vars {
		s = strings.ReplaceAll(s, "${"+k+"}", v)
	}
	return s
}

// play performs the step's request and remembers what it saves.
func (a *agent) play(s *step) (*answer, error) {
	var got *answer
	var err error
	switch {
	case s.Do != "":
		got, err = a.http(s.Do, s.Headers, s.payload())
	case s.DNS != "":
		got, err = a.dns(s)
	case len(s.CLI) > 0:
		got, err = a.cli(s)
	case s.Wait != "":
		return nil, a.await(s)
	default:
		return nil, errors.New("a step needs one of do, dns, cli, wait, sleep")
	}
	if err != nil {
		return nil, err
	}
	for name, where := range s.Save {
		if h, ok := strings.CutPrefix(where, "header:"); ok {
			a.vars[name] = got.Headers[h]
		} else if v, ok := at(got.JSON, where); ok {
			a.vars[name] = fmt.Sprint(v)
		} else {
			a.vars[name] = "missing-" + name
		}
	}
	return got, nil
}

func (s *step) payload() []byte {
	if len(s.Body) > 0 {
		return s.Body
	}
	return []byte(s.Raw)
}

func (a *agent) await(s *step) error {
	within := 10 * time.Second
	if s.Until == nil {
		return errors.New("wait needs until")
	}
	if s.Until.Within != "" {
		d, err := time.ParseDuration(s.Until.Within)
		if err != nil {
			return err
		}
		within = d
	}
	var last *answer
	for deadline := time.Now().Add(within); time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
		got, err := a.http(s.Wait, s.Headers, s.payload())
		if err != nil {
			continue
		}
		last = got
		if s.Until.Status != 0 && got.Status != s.Until.Status {
			continue
		}
		if s.Until.Pointer != "" {
			v, ok := at(got.JSON, s.Until.Pointer)
			if !ok || s.Until.Equals != "" && fmt.Sprint(v) != a.fill(s.Until.Equals) {
				continue
			}
		}
		return nil
	}
	if last == nil {
		return fmt.Errorf("%s: no answer within %s", s.Wait, within)
	}
	return fmt.Errorf("%s: not so within %s; last: %d %.200s%.200s", s.Wait, within, last.Status, last.JSON, last.Text)
}

// The headers that are part of an answer.
var headers = []string{"Content-Type", "X-Consul-Index", "X-Consul-Knownleader", "X-Consul-Effective-Consistency", "X-Consul-Default-Acl-Policy",
	"X-Consul-Results-Filtered-By-Acls", "X-Consul-Query-Backend", "X-Consul-Contenthash", "X-Consul-Reason", "X-Consul-Translate-Addresses", "X-Cache", "Age", "Allow",
	"Location", "Retry-After", "Www-Authenticate"}

var client = &http.Client{Timeout: time.Minute,
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}

func (a *agent) http(request string, hs map[string]string, body []byte) (*answer, error) {
	method, path, ok := strings.Cut(a.fill(request), " ")
	if !ok {
		return nil, fmt.Errorf("%q is not METHOD PATH", request)
	}
	header := http.Header{}
	for k, v := range hs {
		header.Set(k, a.fill(v))
	}
	status, header, data, err := agentproc.Ask(context.Background(), client, method,
		"http://127.0.0.1:"+a.vars["http_port"]+path, header, strings.NewReader(a.fill(string(body))))
	if err != nil {
		return nil, err
	}
	got := &answer{Status: status, Headers: map[string]string{}}
	for _, h := range headers {
		if v := header.Get(h); v != "" {
			got.Headers[h] = v
		}
	}
	if json.Valid(data) {
		got.JSON = data
	} else {
		got.Text = string(data)
	}
	return got, nil
}

func (a *agent) dns(s *step) (*answer, error) {
	name, kind, _ := strings.Cut(a.fill(s.DNS), " ")
	t, ok := dns.StringToType[strings.TrimSpace(kind)]
	if !ok {
		return nil, fmt.Errorf("unknown type of record %q", kind)
	}
	m := new(dns.Msg).SetQuestion(dns.Fqdn(name), t)
	if s.EDNS != 0 {
		m.SetEdns0(s.EDNS, false)
	}
	c := dns.Client{Timeout: 5 * time.Second, UDPSize: max(s.EDNS, 512)}
	resp, _, err := c.Exchange(m, "127.0.0.1:"+a.vars["dns_port"])
	if err != nil {
		return nil, err
	}
	got := &answer{RCode: dns.RcodeToString[resp.Rcode]}
	got.Flags, got.Records = normal.DNS(resp)
	return got, nil
}

func (a *agent) cli(s *step) (*answer, error) {
	var args []string
	for _, arg := range s.CLI {
		args = append(args, a.fill(arg))
	}
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, a.bin, args...)
	cmd.Env = append(os.Environ(), "CONSUL_HTTP_ADDR=127.0.0.1:"+a.vars["http_port"], "CONSUL_GRPC_ADDR=127.0.0.1:"+a.vars["grpc_port"])
	for k, v := range s.Env {
		cmd.Env = append(cmd.Env, k+"="+a.fill(v))
	}
	cmd.Dir = a.Dir
	cmd.WaitDelay = 30 * time.Second // An orphan that keeps the output open must fail the step, and not hang the run.
	cmd.Stdin = strings.NewReader(a.fill(s.Raw))
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	err := cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		return nil, err
	}
	code := cmd.ProcessState.ExitCode()
	got := &answer{Exit: &code, Out: out.String(), Err: errs.String()}
	if t := bytes.TrimSpace(out.Bytes()); len(t) > 0 && (t[0] == '{' || t[0] == '[') && json.Valid(t) {
		got.JSON, got.Out = t, ""
	}
	return got, nil
}
