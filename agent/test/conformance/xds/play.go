package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"concord/agent/mesh/envoy/envoytest"
	"concord/internal/test/freeport"
)

// scene is an agent with an Envoy.
type scene struct {
	*options
	dir         string
	ports       map[string]int
	admin       int
	agent, side *process
}

// patience is how long an Envoy may need to get all that it was sent in the recording.
const patience = 15 * time.Second

// play returns how the configuration of an Envoy differs in one scenario.
func play(o *options, file string) (r result, err error) {
	s, err := envoytest.Load(file)
	if err != nil {
		return r, err
	}
	sc := &scene{options: o, ports: map[string]int{}}
	if sc.dir, err = os.MkdirTemp("", "xds"); err != nil {
		return r, err
	}
	defer os.RemoveAll(sc.dir)
	if err := sc.startAgent(s); err != nil {
		return r, err
	}
	defer sc.agent.stop()
	for _, req := range s.Requests {
		if status, body, err := sc.ask(req.Request, req.Body); err != nil || status != 200 {
			return r, fmt.Errorf("%s: %d %s %w", req.Request, status, body, err)
		}
	}
	bootstrap, err := sc.startEnvoy(s)
	if err != nil {
		return r, err
	}
	defer sc.side.stop()
	if o.record {
		return r, sc.save(file, s, bootstrap)
	}
	then, first := s.Dump.Resources(), s.CompareBootstrap(bootstrap)
	for end := time.Now().Add(patience); ; time.Sleep(200 * time.Millisecond) {
		now, err := sc.dump()
		if err == nil {
			list, all := envoytest.Compare(then, now.Resources())
			if r = judge(o.known, filepath.Base(file), append(list, first), all+1); len(r.differ) == 0 {
				return r, nil
			}
		}
		if time.Now().After(end) {
			return r, err
		}
	}
}

// calm is how long the configuration of an Envoy must stay as it is to be recorded. No message says that it is complete.
const calm = 3 * time.Second

// save records what the Envoy has in the end.
func (sc *scene) save(file string, s *envoytest.Scenario, bootstrap map[string]any) error {
	var last *envoytest.Dump
	for end := time.Now().Add(2 * patience); time.Now().Before(end); {
		time.Sleep(calm)
		now, _ := sc.dump()
		if now != nil && len(now.Active)+len(now.Warming)+len(now.Listeners) > 0 && reflect.DeepEqual(now, last) {
			return s.Save(file, bootstrap, now)
		}
		last = now
	}
	return fmt.Errorf("the Envoy has no lasting configuration: %s", sc.side.log())
}

// judge sorts out what is known to differ.
func judge(known envoytest.Known, file string, list []envoytest.Difference, all int) result {
	r := result{same: all, all: all}
	for _, d := range list {
		if len(d.Lines) == 0 {
			continue
		}
		r.same--
		if why := known.Reason(file, &d); why != "" {
			r.known = append(r.known, d.Type+" "+d.Name+": "+why)
		} else {
			r.differ = append(r.differ, d)
		}
	}
	return r
}

// Two scenarios were recorded with a setting of the agent, which only their description has.
var policy = regexp.MustCompile(`default_intention_policy (allow|deny)`)

func (sc *scene) startAgent(s *envoytest.Scenario) error {
	config := map[string]any{"ports": sc.ports}
	for _, name := range []string{"http", "dns", "server", "serf_lan", "serf_wan", "grpc", "grpc_tls"} {
		port, err := freeport.Find()
		if err != nil {
			return err
		}
		sc.ports[name] = port
	}
	if m := policy.FindStringSubmatch(s.About); m != nil {
		config["default_intention_policy"] = m[1]
	}
	text, err := json.Marshal(config)
	if err != nil {
		return err
	}
	file := filepath.Join(sc.dir, "agent.json")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		return err
	}
	sc.agent, err = sc.start("agent", sc.bin, "agent", "-dev", "-node", "node1", "-bind", "127.0.0.1", "-config-file",
		file)
	if err != nil {
		return err
	}
	for range 200 {
		status, body, err := sc.ask("GET /v1/health/node/node1", nil)
		if err == nil && status == 200 && bytes.Contains(body, []byte(`"passing"`)) {
			return nil
		}
		select {
		case <-sc.agent.ended:
			return fmt.Errorf("the agent ended: %s", sc.agent.log())
		case <-time.After(100 * time.Millisecond):
		}
	}
	sc.agent.stop()
	return errors.New("the agent is not ready after 20 s")
}

// startEnvoy starts the Envoy of the scenario by the command that users have, and returns its bootstrap.
func (sc *scene) startEnvoy(s *envoytest.Scenario) (map[string]any, error) {
	node, _ := s.Bootstrap["node"].(map[string]any)
	var err error
	if sc.admin, err = freeport.Find(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, sc.bin, "connect", "envoy", "-bootstrap", "-proxy-id", fmt.Sprint(node["id"]),
		"-admin-bind", "127.0.0.1:"+strconv.Itoa(sc.admin), "-grpc-addr", "127.0.0.1:"+strconv.Itoa(sc.ports["grpc"]))
	cmd.Args = append(cmd.Args, s.Flags...)
	cmd.Env = append(os.Environ(), "CONSUL_HTTP_ADDR="+sc.at("http"))
	var complaints bytes.Buffer
	cmd.Stderr = &complaints
	text, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("connect envoy: %w: %s", err, &complaints)
	}
	file := filepath.Join(sc.dir, "bootstrap.json")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		return nil, err
	}
	if sc.side, err = sc.start("envoy", sc.envoy, "-c", file, "--concurrency", "1", "-l", "warning",
		"--use-dynamic-base-id"); err != nil {
		return nil, err
	}
	recorded := strings.NewReplacer(`"port_value": `+strconv.Itoa(sc.admin), `"port_value": "${admin}"`,
		`"port_value": `+strconv.Itoa(sc.ports["grpc"]), `"port_value": "${grpc}"`)
	var indented bytes.Buffer
	if err := json.Indent(&indented, text, "", " "); err != nil {
		return nil, err
	}
	var bootstrap map[string]any
	return bootstrap, json.Unmarshal([]byte(recorded.Replace(indented.String())), &bootstrap)
}

// dump returns what the Envoy has by now.
func (sc *scene) dump() (*envoytest.Dump, error) {
	_, text, err := get("http://127.0.0.1:" + strconv.Itoa(sc.admin) + "/config_dump?include_eds")
	if err != nil {
		return nil, err
	}
	var parts struct{ Configs []json.RawMessage }
	if err := json.Unmarshal(text, &parts); err != nil {
		return nil, err
	}
	d := &envoytest.Dump{}
	for _, p := range parts.Configs { // each has other fields of it
		if err := json.Unmarshal(p, d); err != nil {
			return nil, err
		}
	}
	return d, nil
}

func (sc *scene) at(port string) string { return "127.0.0.1:" + strconv.Itoa(sc.ports[port]) }

var client = &http.Client{Timeout: 20 * time.Second}

// ask sends a request such as "PUT /v1/config" to the agent.
func (sc *scene) ask(request string, body []byte) (int, []byte, error) {
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequest(method, "http://"+sc.at("http")+path, bytes.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	return answer(client.Do(r))
}

func get(url string) (int, []byte, error) { return answer(client.Get(url)) }

func answer(resp *http.Response, err error) (int, []byte, error) {
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	return resp.StatusCode, text, err
}

// process is a program that the scene has started.
type process struct {
	cmd   *exec.Cmd
	ended chan struct{}
	file  string // with what it said
}

func (sc *scene) start(name, program string, args ...string) (*process, error) {
	p := &process{cmd: exec.Command(program, args...), ended: make(chan struct{}), file: filepath.Join(sc.dir,
		name+".log")}
	log, err := os.Create(p.file)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	p.cmd.Stdout, p.cmd.Stderr, p.cmd.Dir = log, log, sc.dir
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	go func() { p.cmd.Wait(); close(p.ended) }()
	return p, nil
}

func (p *process) stop() {
	p.cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-p.ended:
	case <-time.After(5 * time.Second):
		p.cmd.Process.Kill()
		<-p.ended
	}
}

// log is the end of what the program said.
func (p *process) log() string {
	text, _ := os.ReadFile(p.file)
	return string(text[max(0, len(text)-600):])
}
