// Package checks runs the health checks that need I/O. Package local handles TTL, alias and maintenance checks, which
// need none.
package checks

import (
	"cmp"
	"context"
	"crypto/tls"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"concord/agent/node/local"
	"concord/catalog"
	"concord/internal/descriptors"
	"concord/internal/loglimit"
	"concord/internal/sys/interfaces"
	"concord/transport/network"
)

const (
	defaultDockerHost = "unix:///var/run/docker.sock"
	// firstRetry is the pause after the first failure of a new check that connects to its service. It doubles until it is
	// the interval. Proxies and services start after their registration, and should not wait a whole interval for their
	// clients.
	firstRetry = time.Second / 2
)

// Config has the settings of a Manager.
type Config struct {
	// OpenFiles is the process's limit of open files, which bounds how many checks run at once (default: the real one).
	OpenFiles int
	// Log hears of checks that have to wait, and of scripts that are killed; nil: nobody does.
	Log hclog.Logger
	// After is time.After, or a test's clock.
	After func(time.Duration) <-chan time.Time
	// Jitter returns a random duration in [0, d).
	Jitter func(d time.Duration) time.Duration
	// DockerHost is where the Docker engine listens (default: the environment's DOCKER_HOST, or its usual socket).
	DockerHost string
	// TLS is the configuration for checks that use the agent's certificate: their service may have a name, and any
	// certificate if believe is true. It returns nil if checks do not use it; without the function they never do.
	TLS func(host, name string, believe bool) *tls.Config
	// Network leads to the services; nil: the operating system.
	Network network.Network
	// Metadata lets HTTP checks ask the metadata services of clouds.
	Metadata bool
	// Barred tells the addresses that they do not ask otherwise. It is set by tests.
	Barred func(netip.Addr) bool
	// Interfaces is interfaces.Addrs, or a test's.
	Interfaces func() (active, rest []net.Addr, err error)
	// UnitState asks for the state of a unit of systemd, or is a test's.
	UnitState func(ctx context.Context, unit string) (string, error)
}

// WithDefaults returns a copy in which unset values have their defaults.
func (c Config) WithDefaults() Config {
	c.OpenFiles = cmp.Or(c.OpenFiles, min(descriptors.Own().Limit, descriptors.Ample))
	if c.After == nil {
		c.After = time.After
	}
	if c.Jitter == nil {
		c.Jitter = jitter
	}
	c.DockerHost = cmp.Or(c.DockerHost, os.Getenv("DOCKER_HOST"), defaultDockerHost)
	if c.Interfaces == nil {
		c.Interfaces = interfaces.Addrs
	}
	if c.UnitState == nil {
		c.UnitState = systemdState
	}
	return c
}

func jitter(d time.Duration) time.Duration {
	if d <= 0 {
		return 0
	}
	return rand.N(d)
}

// Notify takes the result of a check. It is called from the check's own goroutine and must not
// wait for a Start, Stop or Close.
type Notify func(id, status, output string)

// Manager runs checks, each in a goroutine of its own. It is safe for concurrent use.
type Manager struct {
	cfg                   Config
	log                   *loglimit.Log
	connections, programs *slots
	open                  context.Context // until Close
	close                 context.CancelFunc
	loops                 sync.WaitGroup

	mu     sync.Mutex
	checks map[string]*running
}

// running is a check that runs again and again.
type running struct {
	cancel context.CancelFunc
	mu     sync.Mutex // orders its results and its end
}

// probe makes a check once.
type probe interface {
	run(ctx context.Context) (status, output string)
}

// New returns a Manager without checks.
func New(cfg Config) *Manager {
	cfg = cfg.WithDefaults()
	m := &Manager{cfg: cfg, log: loglimit.New(cfg.Log), checks: map[string]*running{}}
	m.connections, m.programs = divide(cfg.OpenFiles)
	m.open, m.close = context.WithCancel(context.Background())
	return m
}

// Start begins a check, and replaces one with the same ID. It ignores kinds that need no I/O, and everything after
// Close.
func (m *Manager) Start(def local.CheckDefinition, notify Notify) {
	newProbe := probes[def.Kind()]
	if newProbe == nil {
		return
	}
	p := newProbe(&def, &m.cfg)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.open.Err() != nil {
		return
	}
	ctx, cancel := context.WithCancel(m.open)
	r := &running{cancel: cancel}
	m.checks[def.ID].stop()
	m.checks[def.ID] = r
	m.loops.Go(func() {
		m.loop(ctx, &def, p, func(id, status, output string) {
			r.mu.Lock()
			defer r.mu.Unlock()
			if ctx.Err() == nil {
				notify(id, status, output)
			}
		})
	})
}

// stop ends a check, if there is one.
func (r *running) stop() {
	if r != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.cancel()
	}
}

// Stop ends a check. When it returns, the check does not notify any more. A running script goes on until its timeout,
// because it may be halfway through a repair.
func (m *Manager) Stop(id string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.checks[id].stop()
	delete(m.checks, id)
}

// Close ends all checks, kills their scripts, and waits for them.
func (m *Manager) Close() {
	m.mu.Lock()
	m.close()
	clear(m.checks)
	m.mu.Unlock()
	m.loops.Wait()
}

// probes makes the probe of each kind of check.
var probes = map[string]probeMaker{
	local.KindHTTP: eachRun(newHTTP), local.KindTCP: eachRun(newTCP), local.KindGRPC: eachRun(newGRPC),
	local.KindH2Ping: eachRun(newPing), local.KindUDP: newUDP, local.KindScript: newScript, local.KindDocker: newDocker,
	local.KindOSService: newOSService,
}

type probeMaker func(*local.CheckDefinition, *Config) probe

// eachRun makes a new probe for each run, so that a check follows the agent's TLS settings through a reload.
func eachRun(newProbe probeMaker) probeMaker {
	return func(def *local.CheckDefinition, cfg *Config) probe {
		return freshProbe(func() probe { return newProbe(def, cfg) })
	}
}

type freshProbe func() probe

func (f freshProbe) run(ctx context.Context) (status, output string) { return f().run(ctx) }

// connects has the kinds of checks that fail at little cost until their service listens.
var connects = map[string]bool{local.KindTCP: true, local.KindHTTP: true, local.KindGRPC: true, local.KindH2Ping: true}

// loop runs a check at its interval. The first run is staggered and the others have some jitter, so that the checks of
// an agent do not all run at once.
func (m *Manager) loop(ctx context.Context, def *local.CheckDefinition, p probe, notify Notify) {
	wait, early := m.cfg.Jitter(min(def.Interval, local.MaxStagger)), firstRetry
	if !connects[def.Kind()] {
		early = def.Interval
	}
	for hung := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-m.cfg.After(wait):
		}
		var status, output string
		if status, output, hung = m.once(ctx, def, p, hung); ctx.Err() != nil {
			return
		}
		notify(def.ID, status, output)
		wait = def.Interval - def.Interval/20 + m.cfg.Jitter(def.Interval/10)
		if status != catalog.HealthCritical { // also a warning: the service is there, and may be too busy
			early = def.Interval
		}
		if early < def.Interval {
			wait, early = early, 2*early
		}
	}
}

// once runs a check when it has a slot. hung and hangs tell whether the last run and this one took their whole timeout.
func (m *Manager) once(ctx context.Context, def *local.CheckDefinition, p probe,
	hung bool) (status, output string, hangs bool) {
	slots, lifetime := m.connections, ctx
	if def.Kind() == local.KindScript {
		slots, lifetime = m.programs, m.open
	}
	release, ok := slots.take(ctx, hung, func() {
		m.log.Warn("agent: a check is delayed because too many are running: raise the open file limit, "+
			"for example with LimitNOFILE=65536 in the systemd unit", "check", def.ID, "limit", m.cfg.OpenFiles)
	})
	if !ok {
		return "", "", false
	}
	defer release()
	deadline := time.Now().Add(def.RunTimeout())
	limited, cancel := context.WithDeadline(lifetime, deadline)
	defer cancel()
	status, output = p.run(limited)
	if lifetime.Err() != nil && def.Kind() == local.KindScript {
		m.log.Warn("agent: killed a running script check, because the agent stops", "check", def.ID)
	}
	return status, output, !time.Now().Before(deadline) // a socket can notice the deadline before the context does
}
