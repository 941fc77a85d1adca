// Package cluster runs servers of Concord, Consul and etcd on loopback for benchmarks, and reads what they cost.
package cluster

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"concord/agent/test/agentproc"
)

// The products that a Program can be.
const (
	Concord = "Concord"
	Consul  = "Consul"
	Etcd    = "etcd"
)

// Program is a binary of a server.
type Program struct {
	Product, Version string
	Path             string `json:"-"`
}

// Open checks that the binary at a path, or of that name in the PATH, is the product.
func Open(ctx context.Context, product, path string) (Program, error) {
	found, err := exec.LookPath(path)
	if err == nil {
		found, err = filepath.Abs(found)
	}
	if err != nil {
		return Program{}, fmt.Errorf("%w: give the path of a binary of %s", err, product)
	}
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	ask, prefix := "version", product+" v"
	if product == Etcd {
		ask, prefix = "--version", "etcd Version: "
	}
	c := exec.CommandContext(ctx, found, ask)
	c.WaitDelay = time.Second
	text, _ := c.CombinedOutput() // the text decides
	line, _, _ := strings.Cut(string(text), "\n")
	version, ok := strings.CutPrefix(line, prefix)
	if !ok {
		return Program{}, fmt.Errorf("%s is not %s: %q prints %.80q", path, product, ask, line)
	}
	return Program{product, version, found}, nil
}

// Build builds Concord from the tree at root. Its version is the commit.
func Build(ctx context.Context, root, to string) (Program, error) {
	if err := agentproc.Build(ctx, root, to); err != nil {
		return Program{}, err
	}
	commit, err := Output(ctx, "git", "-C", root, "describe", "--always", "--dirty")
	if err != nil { // sources without their history
		return Open(ctx, Concord, to)
	}
	return Program{Concord, commit, to}, nil
}

// Output runs a command. An error includes what it complained of.
var Output = agentproc.Output

// lacksGRPCTLS tells that the program refuses ports.grpc_tls, which Consul has since 1.14.
func (p Program) lacksGRPCTLS() bool {
	var minor int
	_, err := fmt.Sscanf(p.Version, "1.%d.", &minor)
	return p.Product == Consul && err == nil && minor < 14
}
