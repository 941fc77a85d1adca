package daemon

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"concord/agent/api/admission"
	dnsapi "concord/agent/api/dns"
	httpapi "concord/agent/api/http"
	"concord/agent/daemon/watch"
	"concord/agent/node"
	"concord/agent/node/local"
	"concord/agent/wire"
	"concord/catalog"
	"concord/transport/certs"
)

// Reloaded has the settings that a running agent takes over from its configuration.
type Reloaded struct {
	// Restart names the keys that have changed since the start, and are not taken over.
	Restart []string
	// Debug is the configuration that is in force after the reload, as /v1/agent/self shows it.
	Debug map[string]any
	// Meta is the metadata of the node; nil: it stays as it is.
	Meta map[string]string
	// Node has what node.Node.Reload takes over.
	Node node.Config
	// Allowed and Blocked are those of telemetry.Config.
	Allowed, Blocked []string

	Services      []local.ServiceDefinition
	Checks        []local.CheckDefinition
	Watches       []*watch.Watch
	ConfigEntries []catalog.ConfigEntry
	// SkippedServices are those of Config.
	SkippedServices []string
	// DiscardOutput tells to keep none of the output of checks.
	DiscardOutput bool
	// AllowStrangers is that of Config.
	AllowStrangers bool

	Tokens     Tokens
	TokensFile string
	LogLevel   hclog.Level
	TLS        certs.Config
	DNS        dnsapi.Config
	HTTP       httpapi.Config
	Cache      CacheConfig
	RPC        RPCLimits
	// UpdateRate is that of xDS streams.
	UpdateRate float64
}

// Reload reads the configuration again, and takes over all that needs no restart.
func (a *Agent) Reload(ctx context.Context) error {
	_, err := a.reload(ctx)
	return err
}

// reload is Reload, and returns the warnings about TLS that it has logged.
func (a *Agent) reload(ctx context.Context) (warnings []string, _ error) {
	if a.cfg.Reload == nil {
		return nil, errors.New("this agent has no configuration to reload")
	}
	select { // otherwise the reload that has read older files could end last
	case a.reloading <- struct{}{}:
		defer func() { <-a.reloading }()
	case <-ctx.Done():
		return nil, fmt.Errorf("reload: %w", ctx.Err())
	}
	c, err := a.cfg.Reload()
	if err != nil {
		return nil, err
	}
	if c.DNS, err = a.dnsConfig(c.DNS); err != nil {
		return nil, err
	}
	c.TLS.Enroll = a.cfg.TLS.Enroll // auto_config sets it, too
	usedTLS := a.usesTLS()
	if err := a.certs.Reload(c.TLS); err != nil {
		return nil, err
	}
	a.inForce.TLS = c.TLS
	err = a.takeOver(c)
	if usedTLS || a.usesTLS() { // the certificates are in use, even if something else was refused
		warnings = append(a.warnOfOwnCertificate(), a.warnOfHandshakes(ctx)...)
	}
	return warnings, err
}

// takeOver is the part of a reload that follows the certificates. Each step that succeeds also changes inForce.
func (a *Agent) takeOver(c Reloaded) error {
	a.log.Info("agent: Reloading configuration...")
	if len(c.Restart) > 0 {
		a.log.Warn("agent: some changed settings take effect only after a restart", "settings", c.Restart)
	}
	if err := a.reloadTokens(&c); err != nil {
		return err
	}
	a.tune(&c) // first, since the limits that are being raised may hold up the registrations
	a.inForce.setTuned(&c)
	a.inForce.AllowStrangers = c.AllowStrangers
	c.Node.Exposed = a.inForce.Exposed(a.runner.Credentials().Required)
	var refused error
	if err := a.runner.Call(a.ctx, func(n *node.Node) { refused = n.Reload(c.Node) }); err != nil || refused != nil {
		return fmt.Errorf("reload: %w", errors.Join(err, refused))
	}
	a.inForce.setNode(&c)
	err := a.change(a.ctx, "", func(now time.Duration, s *local.State) error {
		if c.Meta != nil {
			s.SetMeta(now, c.Meta)
			a.inForce.Node.Meta = c.Meta
		}
		s.DiscardOutput(c.DiscardOutput)
		s.SetSkipped(c.SkippedServices)
		a.inForce.Node.Agent.DiscardOutput, a.inForce.SkippedServices = c.DiscardOutput, c.SkippedServices
		err := s.LoadConfigServices(now, c.Services, c.Checks)
		if err == nil {
			a.inForce.Services, a.inForce.Checks = c.Services, c.Checks
		}
		a.tellTokens(now, s)
		return err
	})
	if err != nil {
		return err
	}
	a.watches.replace(c.Watches)
	a.inForce.Watches, a.inForce.Node.ConfigEntries = c.Watches, c.ConfigEntries
	a.writeMissingEntries(c.ConfigEntries)
	return nil
}

// NeedsRestart names the keys that the last reload found changed and could not take over.
func (a *Agent) NeedsRestart() []string { return a.live.Load().Restart }

// TLS is the TLS configuration that is in force.
func (a *Agent) TLS() certs.Config { return a.live.Load().TLS }

// tune takes over the settings that cannot be refused.
func (a *Agent) tune(c *Reloaded) {
	a.live.Store(c)
	a.log.SetLevel(c.LogLevel)
	a.limits.configure(c.RPC)
	a.sockets.server.SetMaxConnsPerIP(c.RPC.connsPerIP())
	a.report.SetFilter(c.Allowed, c.Blocked)
	a.cache.SetRate(c.Cache.fetchRate(), c.Cache.FetchBurst)
	a.budgets.Reload(admission.Config{RequestTimeout: c.Node.RequestTimeout})
	a.http.server.Reload(c.HTTP)
	for _, s := range append(slices.Clone(a.dns), a.dnsOverGRPC) {
		s.Reload(c.DNS)
	}
	a.reloadStaleAnswers()
	for _, g := range a.grpc {
		g.server.SetUpdateRate(c.UpdateRate)
	}
}

// writeMissingEntries lets the leader of the primary datacenter write the entries of config_entries.bootstrap that do
// not exist. As after an election, a failure is only logged.
func (a *Agent) writeMissingEntries(entries []catalog.ConfigEntry) {
	n := &a.cfg.Node
	if !n.Server || !a.runner.Leads() || n.ACL.Primary != "" && n.ACL.Primary != n.Datacenter {
		return
	}
	for _, e := range entries {
		write := wire.AppendCommand(nil, &catalog.WriteConfigEntry{Entry: e, CAS: true})
		if err := a.Do(a.ctx, &wire.Request{Trusted: true, Command: write}).Failure(nil); err != nil {
			a.log.Error("server: failed to write a config entry from config_entries.bootstrap", "kind", e.Kind,
				"name", e.Name, "error", err)
		}
	}
}
