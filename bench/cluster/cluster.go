package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"concord/internal/freeport"
	"concord/internal/sleep"
)

// Patience bounds each wait for a cluster.
const Patience = 2 * time.Minute

// Options shape a cluster.
type Options struct {
	Servers int
	Dir     string // where its folder is made; empty: among the temporary files
	// DefaultTimers leaves raft_multiplier alone. Otherwise it is 1, as Consul recommends for production.
	DefaultTimers bool
	Config        map[string]any // more configuration for each agent, merged into the usual one
}

// Cluster is the processes of one program.
type Cluster struct {
	Program          Program
	Servers, Clients []*Process

	options Options
	dir     string
}

// Start starts servers with empty data directories, and waits until they are Ready. They end with ctx or Close.
func Start(ctx context.Context, program Program, o Options) (_ *Cluster, err error) {
	c := &Cluster{Program: program, options: o}
	if c.dir, err = os.MkdirTemp(o.Dir, "cluster"); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			c.Close()
		}
	}()
	for i := range o.Servers {
		s, err := c.prepare(fmt.Sprint("server", i+1))
		if err != nil {
			return nil, err
		}
		c.Servers = append(c.Servers, s)
	}
	for _, s := range c.Servers {
		if err := c.launch(ctx, s, map[string]any{"server": true, "bootstrap_expect": o.Servers}); err != nil {
			return nil, err
		}
	}
	return c, c.Ready(ctx)
}

// AddClient starts a client agent that joins the servers.
func (c *Cluster) AddClient(ctx context.Context, name string) (*Process, error) {
	p, err := c.prepare(name)
	if err != nil {
		return nil, err
	}
	c.Clients = append(c.Clients, p)
	if err := c.launch(ctx, p, map[string]any{}); err != nil {
		return nil, err
	}
	return p, c.ready(ctx, p)
}

// Close ends all processes and removes their files.
func (c *Cluster) Close() {
	for _, p := range slices.Concat(c.Servers, c.Clients) {
		p.Kill()
	}
	os.RemoveAll(c.dir)
}

// CPU is the processor time of all servers.
func (c *Cluster) CPU() (sum time.Duration) {
	for _, s := range c.Servers {
		sum += s.CPU()
	}
	return sum
}

func (c *Cluster) prepare(name string) (*Process, error) {
	p := &Process{Name: name, Dir: filepath.Join(c.dir, name)}
	for _, address := range []*string{&p.HTTP, &p.DNS, &p.RPC, &p.LAN} {
		port, err := freeport.Find()
		if err != nil {
			return nil, err
		}
		*address = fmt.Sprint("127.0.0.1:", port)
	}
	return p, os.Mkdir(p.Dir, 0o755)
}

func (c *Cluster) launch(ctx context.Context, p *Process, role map[string]any) error {
	if c.Program.Product == Etcd {
		p.Command = c.etcdCommand(p)
		return p.Start(ctx)
	}
	p.Command = []string{c.Program.Path, "agent"}
	for i, config := range []map[string]any{c.agentConfig(p), role, c.options.Config} {
		if len(config) == 0 {
			continue
		}
		text, err := json.Marshal(config)
		if err != nil {
			return err
		}
		file := filepath.Join(p.Dir, fmt.Sprint(i, ".json"))
		if err := os.WriteFile(file, text, 0o644); err != nil {
			return err
		}
		p.Command = append(p.Command, "-config-file", file)
	}
	return p.Start(ctx)
}

func (c *Cluster) agentConfig(p *Process) map[string]any {
	port := func(address string) json.Number { return json.Number(strings.TrimPrefix(address, "127.0.0.1:")) }
	ports := map[string]any{"http": port(p.HTTP), "dns": port(p.DNS), "server": port(p.RPC), "serf_lan": port(p.LAN),
		"serf_wan": -1, "grpc": -1}
	if !c.Program.lacksGRPCTLS() {
		ports["grpc_tls"] = -1
	}
	join := []string{}
	for _, s := range c.Servers {
		if s != p {
			join = append(join, s.LAN)
		}
	}
	config := map[string]any{
		"node_name": p.Name, "node_id": uuid.NewString(), "data_dir": filepath.Join(p.Dir, "data"),
		"bind_addr": "127.0.0.1", "ports": ports, "retry_join": join, "retry_interval": "200ms",
		"log_level": "warn", "disable_update_check": true,
		"limits": map[string]any{"http_max_conns_per_client": 15000}, // all clients have one address
	}
	if !c.options.DefaultTimers {
		config["performance"] = map[string]any{"raft_multiplier": 1}
	}
	return config
}

func (c *Cluster) etcdCommand(p *Process) []string {
	var peers []string
	for _, s := range c.Servers {
		peers = append(peers, s.Name+"=http://"+s.RPC)
	}
	return []string{c.Program.Path, "--name", p.Name, "--data-dir", filepath.Join(p.Dir, "data"),
		"--listen-client-urls", "http://" + p.HTTP, "--advertise-client-urls", "http://" + p.HTTP,
		"--listen-peer-urls", "http://" + p.RPC, "--initial-advertise-peer-urls", "http://" + p.RPC,
		"--initial-cluster", strings.Join(peers, ","), "--log-level", "warn"}
}

// Ready waits until each server accepts a write.
func (c *Cluster) Ready(ctx context.Context) error {
	for _, s := range c.Servers {
		if err := c.ready(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

func (c *Cluster) ready(ctx context.Context, p *Process) error {
	method, path, body := "PUT", "/v1/kv/ready", ""
	if c.Program.Product == Etcd {
		method, path, body = "POST", "/v3/kv/put", `{"key":"cmVhZHk="}`
	}
	return c.Await(ctx, "a write at "+p.Name, func(ctx context.Context) error {
		// Consul holds a write for seconds while there is no leader.
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		return p.Call(ctx, method, path, []byte(body), nil)
	})
}

// Leader waits for a server that says that it leads.
func (c *Cluster) Leader(ctx context.Context) (leader *Process, err error) {
	err = c.Await(ctx, "a leader", func(ctx context.Context) error {
		if i := slices.IndexFunc(c.Servers, func(s *Process) bool { return c.leads(ctx, s) }); i >= 0 {
			leader = c.Servers[i]
			return nil
		}
		return errors.New("no server leads")
	})
	return leader, err
}

func (c *Cluster) leads(ctx context.Context, s *Process) bool {
	if c.Program.Product != Etcd {
		var address string
		return s.Call(ctx, "GET", "/v1/status/leader", nil, &address) == nil && address == s.RPC
	}
	var status struct {
		Leader string
		Header struct {
			Member string `json:"member_id"`
		}
	}
	err := s.Call(ctx, "POST", "/v3/maintenance/status", []byte("{}"), &status)
	return err == nil && status.Leader == status.Header.Member
}

// Await repeats try until it succeeds. It gives up after Patience, or if a process has ended by itself.
func (c *Cluster) Await(ctx context.Context, what string, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	for {
		err := try(ctx)
		if err == nil {
			return nil
		}
		if !sleep.For(ctx, 20*time.Millisecond) {
			return fmt.Errorf("waiting for %s: %w: %w", what, ctx.Err(), err)
		}
		for _, p := range slices.Concat(c.Servers, c.Clients) {
			if !p.Alive() && p.cmd != nil && p.cmd.ProcessState.Exited() {
				return fmt.Errorf("%s of %s has ended: %s", p.Name, c.Program.Product, p.Log())
			}
		}
	}
}

// client follows no proxy, and keeps enough connections for callers that load data in parallel.
var client = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 64, DisableCompression: true}}

// Call makes a request that must have the status 200. A result of type *[]byte gets the body as it is, and any other
// but nil gets its JSON.
func (p *Process) Call(ctx context.Context, method, path string, body []byte, result any) error {
	request, err := http.NewRequestWithContext(ctx, method, "http://"+p.HTTP+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s %s: status %d: %.200s", method, path, response.StatusCode, bytes.TrimSpace(text))
	}
	switch result := result.(type) {
	case nil:
	case *[]byte:
		*result = text
	default:
		return json.Unmarshal(text, result)
	}
	return nil
}
