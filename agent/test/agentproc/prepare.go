package agentproc

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"concord/internal/sys/durable"
	"concord/internal/test/freeport"
)

// Build builds the agent from the sources at root. The flags are those of go build.
func Build(ctx context.Context, root, to string, flags ...string) error {
	if err := durable.CheckSystem(); err != nil { // the agents would refuse their data directories, minutes later
		return err
	}
	args := slices.Concat([]string{"-C", root, "build"}, flags, []string{"-o", to, "concord/cmd/node"})
	_, err := Output(ctx, "go", args...)
	return err
}

// Output runs a command. An error includes what it complained of.
func Output(ctx context.Context, name string, args ...string) (string, error) {
	var complaint bytes.Buffer
	c := exec.CommandContext(ctx, name, args...)
	c.Stderr, c.WaitDelay = &complaint, time.Second
	text, err := c.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", strings.Join(c.Args, " "), err, bytes.TrimSpace(complaint.Bytes()))
	}
	return strings.TrimSpace(string(text)), nil
}

// Ports are those that an agent listens on.
type Ports struct {
	HTTP, DNS, RPC, LAN int
	WAN                 int // -1: none
}

// FreePorts returns ports that are free, none for a WAN pool.
func FreePorts() (p Ports, err error) {
	p.WAN = -1
	for _, port := range []*int{&p.HTTP, &p.DNS, &p.RPC, &p.LAN} {
		if *port, err = freeport.Find(); err != nil {
			break
		}
	}
	return p, err
}

// Config configures an agent without gRPC that joins and elects quickly, and keeps its data below dir.
func Config(name, dir, host string, ports Ports) map[string]any {
	return map[string]any{
		"node_name": name, "data_dir": filepath.Join(dir, "data"), "bind_addr": host, "client_addr": host,
		"ports": map[string]any{"http": ports.HTTP, "dns": ports.DNS, "server": ports.RPC, "serf_lan": ports.LAN,
			"serf_wan": ports.WAN, "grpc": -1, "grpc_tls": -1},
		"retry_interval": "200ms", "performance": map[string]any{"raft_multiplier": 1},
	}
}

// WriteJSON writes a file for an agent to read.
func WriteJSON(file string, v any) error {
	text, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(file, text, 0o644)
}
