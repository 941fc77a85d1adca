package config

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/google/uuid"

	"concord/agent/node/clusterid"
	"concord/catalog"
	"concord/internal/sys/durable"
	"concord/internal/version"
	"concord/swim"
)

func (b *builder) agentKeys() []key {
	p := &b.out.Agent
	return []key{
		{name: "server", to: &p.Node.Server, def: b.dev, flag: "server", shown: "ServerMode", help: "Run as a server."},
		{name: "datacenter", to: &p.Node.Datacenter, def: "dc1", flag: "datacenter", shown: "Datacenter",
			help: "Name of the datacenter."},
		{name: "primary_datacenter", to: &b.primary, shown: "PrimaryDatacenter",
			help: "Datacenter that is authoritative for ACLs, intentions and config entries. The others replicate from it. " +
				"By default this datacenter."},
		{name: "node_name", to: &p.Node.Name, flag: "node", shown: "NodeName",
			help: "Name of the node; by default the hostname."},
		{name: "node_id", to: &p.NodeID, flag: "node-id", shown: "NodeID",
			help: "UUID of the node, unique in its datacenter; by default one is generated and stored in the data directory."},
		{name: "node_meta", to: &p.Node.Meta, reloads: true, flag: "node-meta", shown: "NodeMeta",
			help: "Metadata of the node. The flag takes key:value."},
		{name: "data_dir", to: &p.DataDir, flag: "data-dir", shown: "DataDir",
			help: "Directory in which the agent stores its state."},
		{name: "pid_file", to: &p.PidFile, flag: "pid-file", shown: "PidFile", help: "File to write the process ID to."},
		{name: "auto_reload_config", to: &b.out.AutoReload, flag: "auto-reload-config", shown: "AutoReloadConfig",
			help: "Reload the configuration when its files change."},
		{name: "disable_remote_exec", to: &b.noExec, def: true, shown: "DisableRemoteExec",
			help: "Ignore remote commands from exec."},
		{name: "check_output_max_size", to: &p.Node.Agent.OutputMaxSize, def: 4096, flag: "check_output_max_size",
			shown: "CheckOutputMaxSize", help: "Maximum size of a check's stored output, in bytes."},
		{name: "discard_check_output", to: &p.Node.Agent.DiscardOutput, reloads: true, shown: "DiscardCheckOutput",
			help: "Do not store the output of checks."},
		{name: "advertise_reconnect_timeout", to: &p.Node.Patience, shown: "AdvertiseReconnectTimeout",
			help: "How long other members keep this client agent after it fails. It can only shorten their " +
				"reconnect_timeout; 0s: use theirs."},
		{name: "check_update_interval", to: &b.checkUpdate, def: 5 * time.Minute, shown: "CheckUpdateInterval",
			help: "How long the agent delays a catalog update if only the output of a check has changed; 0s: no delay."},
	}
}

var datacenterName = regexp.MustCompile(`^[a-z0-9_-]+$`)

func (b *builder) agent() {
	p := &b.out.Agent
	n := &p.Node
	n.Datacenter = strings.ToLower(n.Datacenter)
	if n.Datacenter == "" {
		b.fail("datacenter cannot be empty")
	} else if !datacenterName.MatchString(n.Datacenter) {
		b.fail("datacenter can only contain lowercase alphanumeric, - or _ characters. received: %q", n.Datacenter)
	}
	if b.primary = strings.ToLower(b.primary); b.primary == "" {
		b.primary = n.Datacenter
	} else if !datacenterName.MatchString(b.primary) {
		b.fail("primary_datacenter can only contain lowercase alphanumeric, - or _ characters. received: %q", b.primary)
	}
	b.name()
	if p.NodeID = strings.ToLower(p.NodeID); p.NodeID != "" {
		if _, err := uuid.Parse(p.NodeID); err != nil {
			b.fail("node_id: %q is not a UUID", p.NodeID)
		}
	}
	if err := catalog.ValidateMeta(n.Meta); err != nil {
		b.fail("node_meta invalid: %v", err)
	}
	// Both are part of every node's metadata in Consul.
	meta := map[string]string{"consul-network-segment": "", "consul-version": version.Version}
	maps.Copy(meta, n.Meta)
	n.Meta = meta
	if p.DataDir != "" {
		p.HTTP.ResetFile = filepath.Join(p.DataDir, "acl-bootstrap-reset")
	}
	switch {
	case b.dev:
		p.DataDir, p.IgnoredDataDir = "", p.DataDir
	case durable.CheckSystem() != nil:
		b.failHere("data_dir: %v, or run an agent in memory with -dev", durable.CheckSystem())
	case p.DataDir == "":
		b.fail("data_dir cannot be empty")
	default:
		b.warnOfCollisions(p.DataDir)
		info, err := os.Stat(p.DataDir)
		if err == nil && !info.IsDir() {
			b.failHere("data_dir %q is not a directory", p.DataDir)
		} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
			b.failHere("Error getting info on data_dir: %v", err)
		}
	}
	if n.Agent.OutputMaxSize <= 0 {
		b.fail("check_output_max_size must be positive, to discard check output use the discard_check_output flag")
	}
	if n.Patience > 0 && n.Server {
		b.fail("advertise_reconnect_timeout can only be used on a client")
	}
	p.RemoteExec = !b.noExec
	if n.Agent.CheckUpdateInterval = b.checkUpdate; b.checkUpdate == 0 {
		n.Agent.CheckUpdateInterval = -1 // "0s" is written to put nothing off
	}
}

// name is the node's: that of the host if the configuration has none.
func (b *builder) name() {
	n := &b.out.Agent.Node
	host, err := os.Hostname()
	if err != nil && n.Name == "" {
		b.fail("node_name: cannot read the hostname (%v): set a name with -node", err)
	}
	n.Name = cmp.Or(strings.TrimSpace(n.Name), host)
	switch {
	case len(n.Name) > swim.MaxName:
		b.fail("node_name: the name has %d bytes, and the maximum is %d", len(n.Name), swim.MaxName)
	case !regexp.MustCompile(`^[A-Za-z0-9-]+$`).MatchString(n.Name):
		b.warn("Node name %q will not be discoverable via DNS due to invalid characters. "+
			"Valid characters include all alpha-numerics and dashes.", n.Name)
	case len(n.Name) > 63:
		b.warn("Node name %q will not be discoverable via DNS due to it being too long. "+
			"Valid lengths are between 1 and 63 bytes.", n.Name)
	}
}

func (b *builder) clusterKeys() []key {
	// By default clients leave when they are told to end, and servers do not: a server that comes back keeps its place.
	o, n := &b.out, &b.out.Agent.Node
	return []key{
		{name: "bootstrap", to: &b.bootstrap, flag: "bootstrap", shown: "Bootstrap",
			help: "Bootstrap a cluster with this server as its only voter."},
		{name: "bootstrap_expect", to: &n.Expect, flag: "bootstrap-expect", shown: "BootstrapExpect",
			help: "Bootstrap a cluster once this many servers have joined."},
		{name: "replaces_cluster", to: (*string)(&n.Replaces), flag: "replaces-cluster", reloads: true,
			help: "The ID of a cluster that is lost for good, and that this server's cluster replaces. Its client agents " +
				"then follow their retry_join here. With 'any', it replaces every cluster: for servers that keep no data on " +
				"purpose. That is the default with -dev, unless it has retry_join."},
		{name: "leave_on_terminate", to: &o.LeaveOnTerminate, def: !n.Server, shown: "LeaveOnTerm",
			help: "Leave the cluster gracefully on SIGTERM. By default only client agents do. SIGQUIT never leaves."},
		{name: "skip_leave_on_interrupt", to: &o.SkipLeaveOnInterrupt, def: n.Server, shown: "SkipLeaveOnInt",
			help: "Exit on SIGINT without leaving the cluster. By default only servers do."},
		{name: "rejoin_after_leave", to: &o.Agent.Rejoin, flag: "rejoin", shown: "RejoinAfterLeave",
			help: "Rejoin the last known members at startup, even after a graceful leave."},
	}
}

// deploymentTable says how many failures a cluster survives.
const deploymentTable = "https://developer.hashicorp.com/docs/internals/consensus.html#deployment-table"

func (b *builder) cluster() {
	n := &b.out.Agent.Node
	switch {
	case n.Replaces == "":
	case !n.Server:
		b.fail("'replaces_cluster' requires 'server = true': set it at the new servers, and client agents follow")
	case !n.Replaces.Valid() && n.Replaces != clusterid.Any:
		b.fail("replaces_cluster: %q is not a cluster ID: use the cluster_id that 'info' shows at an old agent, or 'any'",
			n.Replaces)
	}
	one := n.Expect == 1 && n.Server
	if one {
		b.warn("BootstrapExpect is set to 1; this is the same as Bootstrap mode.")
		b.bootstrap, n.Expect = true, 0
	}
	if b.dev {
		if n.Expect > 0 {
			b.fail("'bootstrap_expect' not allowed in dev mode")
		}
		b.bootstrap, n.Expect, n.Bootstrap = b.bootstrap && n.Server, 0, n.Server
		b.out.Agent.HideBootstrap = !b.bootstrap
		return
	}
	n.Bootstrap = b.bootstrap
	switch {
	case n.Expect < 0:
		b.notNegative("bootstrap_expect", n.Expect)
	case n.Expect > 0 && !n.Server:
		b.fail("'bootstrap_expect > 0' requires 'server = true'")
	case n.Expect > 0 && n.Bootstrap:
		b.fail("'bootstrap_expect > 0' and 'bootstrap = true' are mutually exclusive")
	case n.Bootstrap && !n.Server:
		b.fail("'bootstrap = true' requires 'server = true'")
	case n.Bootstrap && !one:
		b.warn("bootstrap = true: do not enable unless necessary")
	case n.Expect == 2:
		b.warn("bootstrap_expect = 2: A cluster with 2 servers will provide no failure tolerance. See %s", deploymentTable)
	case n.Expect > 2 && n.Expect%2 == 0:
		b.warn("bootstrap_expect is even number: "+
			"A cluster with an even number of servers does not achieve optimum fault tolerance. See %s", deploymentTable)
	}
	if n.Expect > 1 {
		b.warn("bootstrap_expect > 0: expecting %d servers", n.Expect)
	}
}
