package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"concord/agent/test/agentproc"
	"concord/internal/test/freeport"
)

// Patience bounds each wait for a cluster.
const Patience = 2 * time.Minute

// Options shape a cluster.
type Options struct {
	Servers int
	Dir     string // where its folder is made; empty: among the temporary files
	// DefaultTimers leaves raft_multiplier alone. Otherwise it is 1, as Consul recommends for production.
	DefaultTimers bool
	// Secure turns on mTLS between agents, an HTTPS port, a gossip key, and ACLs that deny by default.
	Secure bool
	Config map[string]any // more configuration for each agent, merged into the usual one
}

// Cluster is the processes of one program.
type Cluster struct {
	Program          Program
	Servers, Clients []*Process

	options Options
	dir     string
	secrets *secrets // nil unless it is secure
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
	if o.Secure {
		if c.secrets, err = newSecrets(ctx, program, c.dir); err != nil {
			return nil, err
		}
	}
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

// CPU is the processor time of all servers and client agents.
func (c *Cluster) CPU() (sum time.Duration) {
	for _, p := range slices.Concat(c.Servers, c.Clients) {
		sum += p.CPU()
	}
	return sum
}

func (c *Cluster) prepare(name string) (*Process, error) {
	ports, err := agentproc.FreePorts()
	if err != nil {
		return nil, err
	}
	at := func(port int) string { return fmt.Sprint("127.0.0.1:", port) }
	p := &Process{HTTP: at(ports.HTTP), DNS: at(ports.DNS), RPC: at(ports.RPC), LAN: at(ports.LAN), ports: ports}
	p.Name, p.Dir = name, filepath.Join(c.dir, name)
	return p, os.Mkdir(p.Dir, 0o755)
}

func (c *Cluster) launch(ctx context.Context, p *Process, role map[string]any) error {
	if c.Program.Product == Etcd {
		p.Command = c.etcdCommand(p)
		return p.Start(ctx)
	}
	configs := []map[string]any{c.agentConfig(p), role, c.options.Config}
	if c.secrets != nil {
		https, err := freeport.Find()
		if err != nil {
			return err
		}
		p.HTTPS, p.Token = fmt.Sprint("127.0.0.1:", https), c.secrets.management
		configs = append(configs, c.secrets.config(slices.Contains(c.Servers, p), https))
	}
	p.Command = []string{c.Program.Path, "agent"}
	for i, config := range configs {
		if len(config) == 0 {
			continue
		}
		file := filepath.Join(p.Dir, fmt.Sprint(i, ".json"))
		if err := agentproc.WriteJSON(file, config); err != nil {
			return err
		}
		p.Command = append(p.Command, "-config-file", file)
	}
	return p.Start(ctx)
}

func (c *Cluster) agentConfig(p *Process) map[string]any {
	join := []string{}
	for _, s := range c.Servers {
		if s != p {
			join = append(join, s.LAN)
		}
	}
	config := agentproc.Config(p.Name, p.Dir, "127.0.0.1", p.ports)
	maps.Copy(config, map[string]any{
		"node_id": uuid.NewString(), "retry_join": join, "log_level": "warn", "disable_update_check": true,
		"limits": map[string]any{"http_max_conns_per_client": 15000}, // all clients have one address
	})
	if c.Program.lacksGRPCTLS() {
		delete(config["ports"].(map[string]any), "grpc_tls")
	}
	if c.options.DefaultTimers {
		delete(config, "performance")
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

// Term returns the highest term of Raft that a server has. Each election raises it, whoever wins.
func (c *Cluster) Term(ctx context.Context) (term uint64, err error) {
	method, path, body := "GET", "/v1/agent/self", ""
	if c.Program.Product == Etcd {
		method, path, body = "POST", "/v3/maintenance/status", "{}"
	}
	for _, s := range c.Servers {
		var status struct {
			RaftTerm uint64 `json:",string"` // of etcd
			Stats    struct {
				Raft struct {
					Term uint64 `json:",string"`
				}
			}
		}
		ask := func(ctx context.Context) error { return s.Call(ctx, method, path, []byte(body), &status) }
		if err := c.Await(ctx, "the term at "+s.Name, ask); err != nil {
			return 0, err
		}
		term = max(term, status.RaftTerm, status.Stats.Raft.Term)
	}
	if term == 0 {
		return 0, fmt.Errorf("%s of %s has no term", path, c.Program.Product)
	}
	return term, nil
}

// Await repeats try until it succeeds. It gives up after Patience, or if a process has ended by itself.
func (c *Cluster) Await(ctx context.Context, what string, try func(context.Context) error) error {
	var all []*agentproc.Process
	for _, p := range slices.Concat(c.Servers, c.Clients) {
		all = append(all, &p.Process)
	}
	if err := agentproc.Await(ctx, Patience, try, all...); err != nil {
		return fmt.Errorf("waiting for %s of %s: %w", what, c.Program.Product, err)
	}
	return nil
}

// client follows no proxy, and keeps enough connections for callers that load data in parallel.
var client = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 64, DisableCompression: true}}

// Call makes a request that must have the status 200. A result of type *[]byte gets the body as it is, and any other
// but nil gets its JSON. In a secure cluster, it has the management token.
func (p *Process) Call(ctx context.Context, method, path string, body []byte, result any) error {
	header := http.Header{}
	if p.Token != "" {
		header.Set("X-Consul-Token", p.Token)
	}
	status, _, text, err := agentproc.Ask(ctx, client, method, "http://"+p.HTTP+path, header, bytes.NewReader(body))
	if err != nil {
		return err
	}
	if status != http.StatusOK {
		return fmt.Errorf("%s %s: status %d: %.200s", method, path, status, bytes.TrimSpace(text))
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
