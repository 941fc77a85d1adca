package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/go-hclog"

	"concord/agent/api/admission"
	"concord/agent/api/call"
	dnsapi "concord/agent/api/dns"
	grpcapi "concord/agent/api/grpc"
	httpapi "concord/agent/api/http"
	"concord/agent/daemon/consulagents"
	"concord/agent/daemon/federation"
	"concord/agent/daemon/rexec"
	"concord/agent/daemon/tally"
	"concord/agent/internal/telemetry"
	"concord/agent/mesh/authority"
	"concord/agent/mesh/follow"
	"concord/agent/mesh/peering"
	"concord/agent/node"
	"concord/agent/node/datadir"
	"concord/agent/node/local"
	"concord/agent/node/login"
	"concord/agent/node/runner"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/descriptors"
	"concord/internal/loglimit"
	"concord/internal/prng"
	"concord/transport/certs"
	"concord/transport/network"
)

// Agent is a running agent.
type Agent struct {
	cfg     Config
	inForce Config // as Start has got it, with what reloads have applied since; reloading guards it
	log     hclog.Logger
	id      string
	data    *datadir.Dir // nil with -dev
	files   *runner.Files
	disk    *runner.Disk
	runner  *runner.Runner
	tasks   *localTasks
	events  *events
	limits  *limits
	tally   *tally.Table // nil at a client agent
	uses    *tokenUses   // nil there, too, and without ACLs
	report  *telemetry.Reporter
	cache   *call.Cache
	budgets *admission.Limits // for the requests of all clients
	conns   *descriptors.Pool // of all listeners
	exec    *rexec.Executor   // nil: commands from elsewhere are not run
	// tokens are the agent's own ACL tokens, resolver knows what those of clients allow.
	tokens   *tokens
	resolver resolver
	// roots and leafs are the certificates of services at this agent. keeper is the authority at a server; nil: it has
	// none.
	roots  *authority.Roots
	leafs  *authority.Leafs
	keeper *authority.Keeper
	// caTrouble is what the keeper has found when this server last led.
	caTrouble atomic.Pointer[wire.CATrouble]
	mesh      *follow.Follower
	// proxyConfigs is what the config entries say about local proxies. It is nil until that is known.
	proxyConfigs atomic.Pointer[proxyConfigs]
	// streams are those that tell proxies over gRPC what they have to know.
	streams    atomic.Int64
	rejections grpcapi.Rejections
	peers      *peering.Keeper // the connections to other clusters at a server; nil: it has none

	gossipKeys *node.Keys // see followKeys

	certs   *certs.Store
	sockets sockets
	ways    *federation.Ways // nil: servers of other datacenters are dialled directly
	foreign foreign
	initial initialSnapshot
	renewer renewer
	refusal atomic.Pointer[refusal]
	// otherWANKeys is the last result of watchWANKeys.
	otherWANKeys atomic.Pointer[string]
	rival        atomic.Pointer[rival]
	dns          []*dnsapi.Server

	verifier *verifier // nil unless this is a server with a data directory

	dnsOverGRPC *dnsapi.Server
	http        *httpAPI
	sharing     atomic.Pointer[httpapi.Server] // the same, for the counts of clients that share reads
	grpc        []grpcListeners
	watches     *watches
	lookups     lookups
	lackingKey  map[string]string // by pool, the path of a saved keyring that lacked the configured key at the start

	ctx       context.Context // ends with the process
	cancel    context.CancelFunc
	encrypted bool          // gossip is
	opened    time.Duration // how long it took to open the state of a server
	failed    atomic.Bool   // the process has to end because of a failure
	reopens   atomic.Bool   // it ends to take its log back
	leaving   atomic.Bool
	live      atomic.Pointer[Reloaded] // for the reloadable settings that no part keeps itself
	reloading chan struct{}            // is held during a reload
	closers   []func() error           // in the order of opening
}

// Start starts an agent. After an error it closes everything that it had opened.
func Start(cfg Config) (*Agent, error) {
	a := &Agent{cfg: cfg, inForce: cfg, log: cfg.Log, events: newEvents(), limits: newLimits(cfg),
		reloading: make(chan struct{}, 1)}
	a.reloading <- struct{}{} // until all parts exist, because HTTP is served before that
	a.cfg.TLS.Enroll = cfg.TLS.Enroll || cfg.Introduction != nil
	a.limits.leads = func() bool { return a.runner.Leads() }
	a.live.Store(&Reloaded{Debug: cfg.Debug, HTTP: cfg.HTTP, DNS: cfg.DNS, Cache: cfg.Cache, TLS: cfg.TLS,
		Restart: cfg.inherited.needRestart, AllowStrangers: cfg.AllowStrangers})
	a.ctx, a.cancel = context.WithCancel(network.NewContext(context.Background(), cfg.Network))
	a.cache = call.NewCache(a.ctx, cfg.Cache.fetchRate(), cfg.Cache.FetchBurst)
	a.cache.Confirmed = a.confirmed
	a.budgets = admission.New(admission.Config{RequestTimeout: cfg.Node.RequestTimeout, HoldTimeout: cfg.Node.HoldTimeout,
		MaxBody: int(max(cfg.HTTP.MaxValue, cfg.HTTP.MaxTxn))})
	a.conns = descriptors.NewPool(descriptors.Own().Pool)
	if s := descriptors.Own(); s.Limit < descriptors.Enough {
		a.log.Warn("agent: the open file limit is low, so few clients can connect at once: raise it, "+
			"for example with LimitNOFILE=65536 in the systemd unit", "limit", s.Limit, "http_connections", s.Pool)
	}
	for _, step := range []func() error{a.makeRoom, a.openSecure, a.openCerts, a.openAuthority, a.openFiles,
		a.checkMembers, a.checkAbsence, a.openDisk, a.keepCopies, a.checkLostACLs, a.openInitial, a.forgetForeign,
		a.openSockets, a.listenGRPC, a.openNode, a.followKeys, a.followRepair, a.startInitial, a.openMesh, a.openReports,
		a.openAPIs, a.startVerifier,
		func() error { return a.serveForeign(consulagents.New(host{a})) },
	} {
		if err := step(); err != nil {
			return nil, errors.Join(a.explainFullDisk(err), a.Close())
		}
	}
	if err := writePid(cfg.PidFile); err != nil {
		return nil, errors.Join(err, a.Close())
	}
	<-a.reloading
	a.warnOfOwnCertificate()
	a.joinAtStart()
	go a.watchKeyring()
	if a.cfg.Node.Server {
		go a.followRateLimit()
		go a.watchRefusals()
		go a.watchWANKeys()
	}
	if a.cfg.Expiry.Log {
		go a.watchCertificates()
	}
	if a.keeper != nil {
		go a.keeper.Run(a.ctx)
	}
	if a.peers != nil {
		go a.peers.Run()
	}
	if a.cfg.TLS.Enroll {
		go a.enroll()
	}
	if a.cfg.Secure && a.cfg.Node.Server {
		go a.welcomeOperator()
	} else if a.cfg.Secure {
		go a.renewer.run(a)
		go a.watchRivals()
	}
	a.log.Info("agent: Consul agent running!") // scripts wait for these words
	return a, nil
}

func (a *Agent) onClose(f func() error) { a.closers = append(a.closers, f) }

func (a *Agent) openCerts() (err error) {
	if a.certs = a.cfg.inherited.certs; a.certs != nil {
		return nil
	}
	if a.certs, err = certs.Open(a.cfg.TLS); err == nil && a.cfg.Introduction != nil {
		err = a.recall()
	}
	return err
}

func (a *Agent) openFiles() error {
	if a.cfg.DataDir == "" {
		a.reportMemory()
		a.id = a.cfg.NodeID
		if a.id == "" {
			a.id = uuid.NewString()
		}
		return nil
	}
	var err error
	if a.data, err = datadir.Open(a.cfg.DataDir); err != nil {
		return err
	}
	a.onClose(a.data.Close)
	if err := a.forgetIfNew(); err != nil {
		return err
	}
	if a.id, err = a.data.NodeID(a.cfg.NodeID); err != nil {
		return err
	}
	a.files, err = runner.OpenFiles(filepath.Join(a.cfg.DataDir, "serf"))
	return err
}

func (a *Agent) openDisk() error {
	if !a.cfg.Node.Server {
		return nil
	}
	defer func(begun time.Time) { a.opened = time.Since(begun) }(time.Now())
	var err error
	if a.data == nil {
		a.cfg.Node.InMemory = true
		a.disk, err = runner.OpenMemoryWith(a.cfg.State, a.id)
	} else {
		a.verifier = &verifier{agent: a, started: time.Now()}
		a.cfg.Volume.OnDamage, a.cfg.Node.Verification = a.verifier.found, a.verifier.status
		err = a.openData()
	}
	a.cfg.Node.AskFirst = err == nil && a.disk.Empty() && len(a.cfg.LAN.Retry) > 0
	return unopened(err)
}

// unopened says what helps if a data directory cannot be opened; nil: it was.
func unopened(err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("open the data directory: %w: make this agent's user the owner of all files in it (chown "+
			"-R): an agent that ran as root may have created some", err)
	}
	if err != nil {
		return fmt.Errorf("open the data directory: %w", err)
	}
	return nil
}

func (a *Agent) openNode() error {
	cfg := a.cfg.Node
	cfg.ID, cfg.Address, cfg.Admit = a.id, a.cfg.Advertise.String(), a.admit
	cfg.ACL.InitialWait = cfg.WithDefaults().HoldTimeout / 2 // so that a token that never comes still gets its 403
	if cfg.Server {
		a.tally, cfg.Meter = tally.New(time.Now()), a.meter
		go a.advanceTally()
	}
	if cfg.Server && cfg.ACL.Enabled {
		a.uses = &tokenUses{seen: map[string]bool{}}
		cfg.Syncs = a.uses.note
	}
	if err := a.gossipIdentity(&cfg); err != nil {
		return err
	}
	if err := a.affiliation(&cfg); err != nil {
		return err
	}
	if err := a.keyrings(&cfg); err != nil {
		return err
	}
	if err := a.noteExposure(&cfg); err != nil {
		return err
	}
	if err := a.openTokens(); err != nil {
		return err
	}
	a.resolver.agent = a
	cfg.Agent.Tokens = a.nodeTokens()
	a.tasks = newLocalTasks(a)
	restore, err := a.tasks.restore()
	if err != nil {
		return err
	}
	watch, err := a.newAddressWatch(&cfg.Agent)
	if err != nil {
		return err
	}
	seed := prng.New(uint64(time.Now().UnixNano())).Fork(a.id).Uint64()
	a.runner, err = runner.New(cfg, runner.Options{Disk: a.disk, Files: a.files, Host: a.tasks, Log: a.log, Seed: seed,
		Restore: watch.before(restore), Event: a.onEvent, Certify: a.certify, Foreign: a.foreign.take, Delays: a.cfg.Delays,
		Prove: (&login.Verifier{Datacenter: a.cfg.Node.Datacenter, Network: a.cfg.Network, Log: loglimit.New(a.log)}).Check})
	if err != nil {
		return err
	}
	if a.cfg.RemoteExec {
		a.exec = rexec.New(a.cfg.Node.Name, asker{a, func(t *Tokens) string { return t.Agent }}, a.log)
	}
	a.sockets.attach(a.runner)
	a.runner.Start()
	a.onClose(a.tasks.close)
	a.onClose(a.stopRunner)
	a.onClose(a.endJobs)
	go a.watchRunner()
	go watch.run()
	if a.uses != nil {
		go a.recordUses()
	}
	return nil
}

// endJobs ends the commands that run for other agents.
func (a *Agent) endJobs() error {
	if a.exec != nil {
		a.exec.Close()
	}
	return nil
}

// stopRunner closes the transports first, so that nothing waits for a loop that has ended.
func (a *Agent) stopRunner() error {
	return errors.Join(a.sockets.close(), a.runner.Stop())
}

func (a *Agent) watchRunner() {
	<-a.runner.Stopped()
	a.noteDamage(a.runner.Err())
	a.cancel()
}

func (a *Agent) openAPIs() error {
	if err := a.openDNS(); err != nil {
		return err
	}
	api, err := openHTTP(a)
	if err != nil {
		return err
	}
	a.http = api
	a.sharing.Store(api.server)
	a.onClose(api.close)
	a.watches = &watches{agent: a}
	a.onClose(a.watches.close)
	a.watches.replace(a.cfg.Watches)
	return nil
}

// Do sends a request to a node that can answer it.
func (a *Agent) Do(ctx context.Context, req *wire.Request) (resp *wire.Response) {
	defer func() { // most reads are evaluated on the caller's goroutine, which may belong to a cache or a feed
		if why := recover(); why != nil {
			a.limits.log.Panicked("agent: panic in a request: please report this bug", why)
			resp = wire.Panicked()
		}
	}()
	if req.Origin.Agent == "" {
		req.Origin.Agent = a.cfg.Node.Name
	}
	if a.cfg.BeforeRequest != nil {
		a.cfg.BeforeRequest(req)
	}
	resp = a.do(ctx, req)
	a.count(req, resp)
	return resp
}

func (a *Agent) do(ctx context.Context, req *wire.Request) *wire.Response {
	if refused := a.awaitState(ctx, req); refused != nil {
		return refused
	}
	refused := a.limits.own(req)
	if _, ok := req.Procedure.(*wire.CoordinateUpdate); ok && refused == nil {
		refused = a.limits.write(catalog.MethodCoordinate)
	}
	if refused != nil {
		return refused
	}
	resp := a.hideDeparture(ctx, req, a.runner.Do(ctx, req))
	requests.Add(1)
	if resp.Code == wire.NoLeader || resp.Code == wire.Failed {
		failures.Add(1)
	}
	return resp
}

// Quick answers a read if this server can do that without waiting; nil: it cannot.
func (a *Agent) Quick(req *wire.Request) *wire.Response {
	if a.initial.loading.Load() {
		return nil
	}
	resp := a.runner.Quick(req)
	if resp == nil {
		return nil
	}
	if refused := a.limits.own(req); refused != nil {
		return refused
	}
	requests.Add(1)
	a.count(req, resp) // a refused one goes on to Do
	return resp
}

// syncWait is how long a client waits for the servers to learn of its change. While none answers it has to go on.
const syncWait = 500 * time.Millisecond

// change changes the local agent, and waits until registrations are on disk. Those that cannot be saved have no effect.
// It also waits for the servers, because programs look for a service right after they have registered it.
func (a *Agent) change(ctx context.Context, client string, f func(time.Duration, *local.State) error) error {
	var refused error
	var records []local.Record
	synced := make(chan struct{})
	err := a.runner.Call(ctx, func(n *node.Node) {
		n.WithAgent(func(now time.Duration, s *local.State) {
			s.Note(client)
			refused, records = f(now, s), s.Unsaved()
			s.Await(func() { close(synced) })
		})
	})
	if err = errors.Join(err, refused); err != nil {
		return err
	}
	if err := a.runner.Settled(ctx); err != nil {
		return err
	}
	if err := a.tasks.saved(ctx, records); err != nil {
		return err
	}
	select {
	case <-synced:
	case <-time.After(syncWait):
	case <-ctx.Done():
	}
	return nil
}

// closing is a context that bounds the time of an orderly end.
func (a *Agent) closing() context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	context.AfterFunc(ctx, cancel)
	return ctx
}

// ID is the node's.
func (a *Agent) ID() string { return a.id }

// Done is closed when the agent cannot go on, or has left.
func (a *Agent) Done() <-chan struct{} { return a.ctx.Done() }

// Err is why the agent could not go on, nil if it left or was closed.
func (a *Agent) Err() error {
	if a.runner == nil {
		return nil
	}
	return a.runner.Err()
}

// fail ends the process with an exit code that says so.
func (a *Agent) fail() {
	a.failed.Store(true)
	a.cancel()
}

// ExitCode is the process's exit code once Done is closed.
func (a *Agent) ExitCode() int {
	if a.failed.Load() || a.Err() != nil {
		return 1
	}
	return 0
}

// Close ends the agent without leaving the cluster.
func (a *Agent) Close() error {
	a.log.Info("agent: Requesting shutdown")
	a.cancel()
	var errs []error
	for i := len(a.closers) - 1; i >= 0; i-- {
		// A client that is too slow for the orderly end loses its connection. That must not prevent the next start.
		if err := a.closers[i](); !a.Reopens() || !errors.Is(err, context.DeadlineExceeded) {
			errs = append(errs, err)
		}
	}
	a.closers = nil
	if a.disk != nil && a.runner == nil {
		errs = append(errs, a.disk.Close())
	}
	if a.cfg.PidFile != "" {
		os.Remove(a.cfg.PidFile)
	}
	a.log.Info("agent: shutdown complete")
	return errors.Join(errs...)
}

// HTTPAddr is where the HTTP API listens first, nil if it does not.
func (a *Agent) HTTPAddr() net.Addr { return a.http.addr() }
