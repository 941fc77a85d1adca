package sim

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"concord/agent/node"
	"concord/agent/node/identity"
	"concord/agent/node/local"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/invariant"
	"concord/internal/prng"
	"concord/raft"
	"concord/sim/trace"
	"concord/sim/virtual"
	"concord/spec/raftspec"
	"concord/swim"
	"concord/transport"
)

type hostState uint8

const (
	hostDown hostState = iota
	hostUp
	hostPaused
)

// Host is a virtual machine with one node. It is the Env of the node.
type Host struct {
	w          *World
	index      int
	place      int // in its datacenter, by which settings name it; a twin has that of its original
	generation int // counts the nodes that were here
	name       string
	id         string
	server     bool
	gossip     string // LAN gossip address
	wan        string // WAN gossip address
	outside    string // what a router makes of it
	rpc        transport.Addr
	rng        *prng.Rand

	state      hostState
	born       time.Duration // when this life began
	epoch      int           // counts the node's lives: requests of an earlier life get no answer
	drift      int64
	clock      virtual.Clock
	wall       virtual.Clock
	lease      leaseFault
	mail       mailbox
	echo       echo
	slow       time.Duration  // how long each input takes
	busy       time.Duration  // until then it works on earlier inputs
	doomed     bool           // its disk was corrupted and it has not started from it since
	leaving    bool           // on its way out of the cluster
	copied     bool           // another machine with its ID runs
	replayed   bool           // it heard recordings of messages to a former life
	abandoned  bool           // outside the core of liveness mode: if it is down or paused, it stays so
	unseeded   bool           // it has no retry_join
	replicated int            // bytes of large Raft messages that were sent to it
	chunks     map[string]int // how often each chunk of a snapshot was sent to it; nil: they are not counted
	node       *node.Node
	started    node.Config // of this life, with its defaults
	disk       *disk
	images     []*image // that wait for a witness
	tasks      int      // of this life, that wait for their time
	role       roleView
	inherited  uint64 // commit index when it came to lead
	points     faultPoints
	workers    readWorkers
	view       node.ReadView
	trusts     transport.Credentials
	services   map[string]local.ServiceDefinition // on its disk
	configured []local.ServiceDefinition          // in its configuration, as are tokens
	tokens     local.Tokens
	ends       map[string]func() // of the spans under way

	// A suite may change these settings. Each zero value means an ordinary host.
	checks         map[string]local.CheckDefinition   // on its disk; nil: the disk keeps no checks
	level          uint8                              // node.Config.Level in this life
	oldestLevel    uint8                              // likewise
	crowd          *crowd                             // for which the client agents of this server stand
	workerTime     func(*node.ReadTask) time.Duration // is added to a read; nil: reads need no worker
	stragglesUntil time.Duration                      // its applier is slow until then
	withholdsUntil time.Duration                      // only its datacenter's servers get its responses before
	expelled       bool                               // an operator has asked for its removal while it runs
	stale          *staleServer                       // a recovery has replaced it
	site           site

	loop    *eventLoop    // nil: inputs take no time
	work    work          // of all its lives
	wake    time.Duration // of the tick that is scheduled
	held    []func()      // inputs that came while paused
	queued  []func()      // inputs that a slow host has not worked on yet
	pauses  int
	token   uint64
	waiting map[uint64]func(*wire.Response)
	reads   []raftspec.Read // that the judge follows, oldest first
}

// roleView is the last role seen, for the log and the invariants.
type roleView struct {
	role raft.Role
	term uint64
}

func newHost(w *World, index int, server bool) *Host {
	h := &Host{w: w, index: index, server: server, ends: map[string]func(){}, drift: 1000, wall: virtual.NewClock()}
	h.place = index - w.base
	h.tokens.Replication = catalog.Fingerprint(managementSecret)
	h.rng = w.rng.Fork("host-" + strconv.Itoa(index))
	ip := netip.AddrFrom4([4]byte{10, 0, byte(index >> 8), byte(index)})
	h.outside = netip.AddrPortFrom(ip, 58302).String()
	h.gossip, h.wan = netip.AddrPortFrom(ip, 8301).String(), netip.AddrPortFrom(ip, 8302).String()
	if server {
		h.rpc = transport.Addr(netip.AddrPortFrom(ip, 8300).String())
	}
	if d := w.faults.DriftPercent; d > 0 {
		h.drift = int64(1000 + 10*(h.rng.IntN(2*d+1)-d))
	}
	h.renew()
	return h
}

// renew puts a new node with empty disks on the host.
func (h *Host) renew() {
	kind := "client"
	if h.server {
		kind = "server"
	}
	h.name = fmt.Sprintf("%s-%d", kind, h.index)
	if h.generation > 0 {
		h.name += "." + strconv.Itoa(h.generation)
	}
	h.id = fmt.Sprintf("%08x-0000-4000-8000-%08x%04x", uint32(h.rng.Uint64()), h.generation, h.index)
	h.generation++
	if !h.server {
		h.rpc = transport.Addr("node:" + h.id)
	}
	h.disk, h.doomed, h.services = newDisk(h), false, map[string]local.ServiceDefinition{}
	h.w.byAddr[h.outside] = h
	h.w.byAddr[h.gossip], h.w.byAddr[h.wan], h.w.byAddr[string(h.rpc)] = h, h, h
}

func (h *Host) raftID() raft.ID { return raft.ID(h.id) }

// config returns the configuration of the host's node.
func (h *Host) config() node.Config {
	addr := netip.MustParseAddrPort(h.gossip)
	o := h.w.Options
	c := node.Config{ID: h.id, Name: h.name, Datacenter: h.w.Datacenter, Server: h.server, Build: "sim",
		Address: addr.Addr().String(), RPCAddr: h.rpc, FlushBytes: o.FlushBytes, TrailingLogs: o.TrailingLogs,
		SessionTTLMin: sessionTTL, HistoryByDefault: o.HistoryByDefault}
	c.LAN.Swim = swim.LAN()
	c.LAN.Swim.Addr, c.LAN.Swim.Wall = addr, h.wallTime
	if saved, err := strconv.ParseUint(string(h.disk.files[node.SavedIncarnation]), 10, 64); err == nil {
		c.LAN.Swim.Incarnation = saved
	}
	c.LAN.Swim.Peers = swim.ParsePeers(string(h.disk.files[node.SavedPeers]))
	c.LAN.Swim.Former = swim.ParseFormer(string(h.disk.files[node.SavedMember]))
	if saved, err := strconv.ParseUint(string(h.disk.files[node.SavedEventClock]), 10, 64); err == nil {
		c.LAN.Swim.EventClock = saved
	}
	if h.server {
		c.Expect = o.Servers
		h.w.wanConfig(h, &c)
	}
	var err error
	c.Affiliation, err = identity.Parse(h.disk.files[node.SavedCluster])
	h.w.checks.verify("recovery", err)
	h.encrypt(&c)
	c.ACL = node.ACLConfig{Enabled: o.ACLs, Open: true, InitialManagement: managementSecret, Primary: h.w.worlds[0].Datacenter,
		CopyTokens: true}
	if h.w.run.Remote.StopsTokens && h.epoch > 1 {
		c.ACL.CopyTokens, c.ACL.GuestTTL = false, 4*second
	}
	c.Agent.Tokens = h.tokens
	c.FaultPoints = h.faultPoint
	c.SinceFormerStart = longest // no cluster here is put back to older disks, so copies of lists may outlast any restarts
	c.Coordinates = node.CoordinateConfig{Interval: time.Second, Period: 500 * time.Millisecond, BatchSize: 2, MaxBatches: 1}
	// Frequent updates would move an agent away from a bad server, and hide that its clients do not.
	if o.hasLivenessMode() {
		c.Coordinates = node.CoordinateConfig{Interval: 40 * time.Second}
	}
	if configure := h.w.suite.configure; configure != nil {
		configure(h, &c)
	}
	if o.RaftMultiplier > 0 {
		c.Raft, c.RequestTimeout = node.RaftTiming(o.RaftMultiplier), node.DefaultRPCTimeout
		return o.withRules(c)
	}
	c.Autopilot.CleanupDeadServers = true
	c.Autopilot.ServerStabilizationTime = 2 * time.Second
	c.Autopilot.LastContactThreshold = 500 * time.Millisecond
	c.Autopilot.MaxTrailingLogs = 250
	return o.withRules(c)
}

// restart starts the node if it is down. A server that finds its disk corrupt stays down, and a new one replaces it, as
// its message tells the operator.
func (h *Host) restart() {
	if h.state != hostDown || h.abandoned {
		return
	}
	err := h.boot()
	if h.staysFenced(err) {
		return
	}
	if h.doomed && err != nil {
		h.w.Logf("%s does not start: %v", h.name, err)
		h.w.cover("corruption refused")
		h.renew()
		err = h.boot()
	}
	if err != nil {
		h.w.fail("recovery", "%s cannot start: %v", h.name, err)
	}
	h.doomed = false
}

// boot starts the node from what is on the disk.
func (h *Host) boot() error {
	var found node.Disk
	if h.server {
		var err error
		if found, err = h.disk.open(); err != nil {
			return err
		}
	}
	h.epoch++
	h.endSpan("down")
	h.born = h.w.Now()
	h.state, h.wake, h.busy, h.leaving, h.replayed = hostUp, never, 0, false, false
	h.clock = virtual.Clock{} // it starts at 0
	h.clock.Change(h.w.Now(), h.drift, 0)
	h.wall, h.mail.reads = virtual.NewClock(), 0
	h.waiting = map[uint64]func(*wire.Response){}
	h.role, h.view = roleView{}, node.ReadView{}
	h.points = newFaultPoints(h)
	for _, see := range h.w.hooks.beforeBoot {
		see(h)
	}
	h.loop, h.workers = newEventLoop(h), newReadWorkers()
	cfg, err := h.variedConfig()
	if err != nil {
		return err
	}
	cfg.Level, cfg.OldestLevel = h.level, h.oldestLevel
	if h.w.tune != nil {
		h.w.tune(&cfg)
	}
	h.judge(&cfg)
	h.judgeReads(&cfg)
	h.w.tracer.watch(h, &cfg)
	n, err := node.New(cfg, h, h.rng.Fork("boot-"+strconv.Itoa(h.epoch)), found)
	if err != nil {
		return err
	}
	h.node, h.started = n, cfg.WithDefaults()
	h.w.tracer.start(h)
	h.w.Logf("%s starts (life %d, applied %d, last index %d)", h.name, h.epoch, found.Applied.Index, lastIndex(found))
	if found.Raft.Receiving.Index > 0 {
		h.w.cover("a server goes on to receive a snapshot after a restart")
	}
	h.restoreServices()
	if v := h.disk.volume; v != nil {
		v.start()
	}
	for _, see := range h.w.hooks.afterBoot {
		see(h)
	}
	h.input(n.Rejoin)
	var seeds []netip.AddrPort
	for _, o := range h.w.hosts {
		if o != h && !h.unseeded && (o.server || h.w.Options.Servers == 0 && o.index < 3) {
			seeds = append(seeds, netip.MustParseAddrPort(o.gossip))
		}
	}
	if h.w.Options.Network.NoUDP && !h.server && h.epoch == 1 { // the other servers must hear of it without datagrams
		seeds = seeds[h.index%len(seeds):][:1]
	}
	h.input(func() { h.join(seeds, h.node.Join) })
	if wan := h.w.wanSeeds(h); len(wan) > 0 {
		h.input(func() {
			h.join(wan, func(seeds []netip.AddrPort, done func(swim.JoinResult)) {
				h.w.checks.verify("recovery", h.node.JoinWAN(seeds, done))
			})
		})
	}
	return nil
}

// join asks until a member answers, as -retry-join does.
func (h *Host) join(seeds []netip.AddrPort, join func([]netip.AddrPort, func(swim.JoinResult))) {
	epoch, answered, failed := h.epoch, 0, 0
	join(seeds, func(r swim.JoinResult) {
		if answered++; r.Err != nil {
			failed++
		}
		if answered == len(seeds) && failed == answered {
			h.w.After(time.Second, "rejoin", h.index, func() {
				if h.epoch == epoch && h.state != hostDown {
					h.input(func() { h.join(seeds, join) })
				}
			})
		}
	})
}

// crash ends the node at once, like kill -9 or a loss of power.
func (h *Host) crash(why string) {
	if h.state == hostDown {
		return
	}
	h.w.Logf("%s: %s", h.name, why)
	h.w.tracer.add(h, trace.Crash, why)
	h.observeCrash()
	for _, kind := range []string{"leader", "paused", "slow", "clock"} {
		h.endSpan(kind)
	}
	h.beginSpan("down", why)
	if h.copied { // the other machine then counts as this one under a new name
		h.w.checks.identity.Left(h.name)
	}
	h.state, h.node, h.held, h.queued, h.tasks = hostDown, nil, nil, nil, 0
	h.epoch++
	h.disk.crash()
	waiting := h.waiting
	h.waiting = nil
	for _, token := range slices.Sorted(maps.Keys(waiting)) {
		waiting[token](&wire.Response{Code: wire.Unknown, Err: "the agent crashed"})
	}
	h.w.net.hostDied(h)
}

// Stop ends the node after its present input.
func (h *Host) Stop(why error) {
	epoch := h.epoch
	ending := time.Duration(0)
	for _, see := range h.w.hooks.onStop {
		see(h, why)
	}
	if h.checkFenced(why) { // a real one takes no more input, and finishes writing its files
		h.pause()
		ending = 2 * h.w.faults.FsyncTime
	}
	if _, yields := why.(*swim.SameNameError); yields {
		h.w.checks.yields(h)
	}
	h.w.After(ending, "stopped", h.index, func() {
		if h.epoch == epoch {
			h.crash("stops: " + why.Error())
			if errors.Is(why, node.ErrDropState) {
				h.disk.dropState()
			}
			h.supervise()
		}
	})
}

// diskError ends a server whose disk has failed, as a real server ends itself.
func (h *Host) diskError(what string) {
	h.crash(what)
	h.supervise()
}

// supervise restarts a node that ended itself, as systemd does.
func (h *Host) supervise() {
	epoch := h.epoch
	h.w.After(second, "supervise", h.index, func() {
		if h.epoch == epoch && h.w.byAddr[h.gossip] == h {
			h.restart()
		}
	})
}

// input gives the node an input and carries out the effects.
func (h *Host) input(f func()) { h.inputOf(node.Ordinary, 0, f) }

// inputOf is input with a priority and a size in bytes, which matter with Options.CPU.
func (h *Host) inputOf(p node.Priority, size int, f func()) {
	switch {
	case h.state == hostDown:
		return
	case h.loop != nil:
		h.loop.put(p, size, f)
		return
	case h.state == hostPaused:
		h.held = append(h.held, f)
		return
	case h.slow > 0 || len(h.queued) > 0:
		h.busy, h.queued = max(h.busy, h.w.Now())+h.slow, append(h.queued, f)
		epoch, pauses := h.epoch, h.pauses
		h.w.At(h.busy, "worked", h.index, func() {
			if h.epoch == epoch && h.pauses == pauses {
				h.queued = h.queued[1:]
				h.run(f)
			}
		})
		return
	}
	h.run(f)
}

// pause holds all inputs. Those that a slow host has queued stay ahead of later ones.
func (h *Host) pause() {
	h.state, h.busy = hostPaused, 0
	h.held, h.queued = append(h.held, h.queued...), nil
	h.pauses++
}

func (h *Host) run(f func()) {
	if h.state == hostPaused {
		h.held = append(h.held, f)
		return
	}
	h.handle(func() {
		f()
		h.node.Drain()
		h.observe()
		h.releaseHeld()
		h.schedule()
	})
}

// handle calls the node, without draining it.
func (h *Host) handle(f func()) {
	h.w.tracer.begin(h, "background work")
	defer h.w.tracer.end(h)
	defer h.recoverPanic()
	f()
}

// recoverPanic turns a broken invariant of the cores into a failure of the run.
func (h *Host) recoverPanic() {
	if p := recover(); p != nil {
		h.w.fail("core", "%s: %s", h.name, invariant.Describe(p))
	}
}

// schedule plans the node's next tick.
func (h *Host) schedule() {
	at := h.clock.When(h.node.NextDeadline())
	if at == never {
		return
	}
	at = max(h.w.Now(), at)
	if at >= h.wake && h.wake > h.w.Now() {
		return
	}
	h.wake = at
	epoch := h.epoch
	h.w.At(at, "tick", h.index, func() {
		if h.epoch != epoch || h.wake != at {
			return
		}
		if h.wake = never; h.loop != nil { // each of its turns looks after the timers
			h.loop.wake()
			return
		}
		h.input(func() {
			h.w.tracer.begin(h, "")
			h.node.OnTick()
		})
	})
}

// Now is the host's own monotonic clock.
func (h *Host) Now() time.Duration { return h.clock.Now(h.w.Now()) }

// Wall is the host's wall clock, which is right unless a fault stops or slows both clocks.
func (h *Host) Wall() time.Duration { return h.wall.Now(h.w.Now()) }

// wallTime is Wall as a time.
func (h *Host) wallTime() time.Time { return time.Unix(0, int64(h.Wall())) }

// Clocks reads both.
func (h *Host) Clocks() (now, wall time.Duration) { return h.Now(), h.Wall() }

// View is for reads that do not pass the node's loop.
func (h *Host) View(v node.ReadView) { h.view = v }
