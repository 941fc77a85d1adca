package pool

import (
	"fmt"
	"net/netip"
	"time"

	"concord/gossip"
	"concord/internal/invariant"
	"concord/internal/prng"
	"concord/internal/setting"
	"concord/internal/tick"
	"concord/swim"
	"concord/swim/swimtest"
)

// disk is what a machine keeps for its member's next life.
type disk struct {
	incarnation, eventClock, queryClock uint64
	former                              swim.Former // only churn saves it
	peers                               []swim.Peer // only a power cut saves them, so that other restarts depend on the seeds
}

// Host is a machine that takes part in the pool, or did.
type Host struct {
	// Pool is the member of SWIM that runs on it; nil: none does.
	Pool *gossip.Pool
	// Group is the part of a partitioned network that it is in.
	Group int
	// Seeds are the hosts to join. It asks them for as long as it runs.
	Seeds []*Host
	// Tags are its tags when it starts.
	Tags map[string]string
	// Walled tells that a firewall rejects connections and datagrams from outside. Answers come in.
	Walled bool
	// NoUDP tells that a firewall drops all its datagrams, in both directions.
	NoUDP bool

	w        *World
	process  Process // nil: none runs
	index    int
	name, id string
	addr     netip.AddrPort
	life     int32
	kept     disk
	settings swim.Config   // of its member, for the checks
	wakes    time.Duration // its next deadline
	alarm    func()        // the event that wakes it, made once for each life, because there are millions
	nextSeed int
	left     bool // its member has left
	rng      *prng.Rand
	held     time.Duration  // until then its process does not run
	muted    time.Duration  // until then it can neither send nor receive; its process runs
	blocked  time.Duration  // until then it receives nothing, and its first message holds it up
	cost     time.Duration  // how long each input takes at most
	ticked   time.Duration  // when it last did its due work
	spins    int            // how often it did so without time passing
	inbox    []*letter      // messages that came while it was held up
	lines    []line         // connections to its process
	spoke    map[int32]bool // the hosts to which it has sent datagrams since it was walled
	died     time.Duration  // when its process ended last
	outage   time.Duration  // for how long none ran then; 0 while none runs
}

const (
	// seedsEvery is how often a member looks for a seed that it does not know (swim/retry.go).
	seedsEvery = 15 * time.Second
	// maxInbox is how many messages the kernel keeps for a process that does not read them.
	maxInbox = 512
	// maxSpins is how often a member may have due work at one moment. More is an endless loop.
	maxSpins = 1000
)

func newHost(w *World, i int) *Host {
	h := &Host{w: w, index: i, name: nameOf(i), wakes: tick.Never}
	h.rng = prng.New(w.Seed).Fork(h.name)
	h.addr = w.newAddr(i)
	h.newID()
	return h
}

// Name is the member's name. Only the last phase of a Trial changes it.
func (h *Host) Name() string { return h.name }

// Addr is its present address.
func (h *Host) Addr() netip.AddrPort { return h.addr }

// Index is its number in the world.
func (h *Host) Index() int { return h.index }

// Life is how often it was started.
func (h *Host) Life() int { return int(h.life) }

func (h *Host) up() bool { return h.process != nil }

// Up tells whether a member runs on it that has not left.
func (h *Host) Up() bool { return h.up() && !h.left }

func (h *Host) newID() { h.id = fmt.Sprintf("%016x-%08x", h.rng.Uint64(), h.index) }

// Machine is the first name of its member, which the host keeps.
func (h *Host) Machine() string { return nameOf(h.index) }

// configure returns the world's configuration with the host's own settings.
func (h *Host) configure() swim.Config {
	cfg := h.w.Swim
	setting.SWIM.Configure(h.w.Variant.Settings, h.Machine(), &cfg)
	return cfg
}

// Start starts a member of SWIM, which joins its seeds.
func (h *Host) Start() {
	w, rng := h.w, h.Launch(swimProcess{h})
	cfg := h.configure()
	h.settings = cfg.WithDefaults()
	cfg.Name, cfg.ID, cfg.Addr, cfg.Tags, cfg.Former = h.name, h.id, h.addr, h.Tags, h.kept.former
	cfg.Incarnation, cfg.EventClock, cfg.QueryClock = h.kept.incarnation, h.kept.eventClock, h.kept.queryClock
	cfg.Peers, h.kept.peers = h.kept.peers, nil
	cfg.Observe, cfg.ShareResults = h.observer(cfg.Observe), true
	g := gossip.Config{Swim: cfg, Claims: w.claims, Random: rng.Fork("sessions")}
	var err error
	if w.Key != "" {
		g.Keyring, err = gossip.NewKeyring(w.Key)
	}
	var p *gossip.Pool
	if err == nil {
		p, err = gossip.New(g, rng, w.Now())
	}
	if err != nil {
		panic(fmt.Sprintf("pool: start %s: %v", h.name, err)) // a trial with a bad configuration
	}
	h.Pool = p
	p.Rejoin(w.Now())
	h.done()
	var addrs []netip.AddrPort
	for _, s := range h.Seeds {
		if s != h {
			addrs = append(addrs, s.addr)
		}
	}
	if len(addrs) > 0 {
		h.Join(addrs...)
		h.askSeedsLater()
	}
}

// observer returns what sees the steps of a new life, or nil. A judge takes the place of last.
func (h *Host) observer(last func(*swim.Observation)) func(*swim.Observation) {
	w, machine := h.w, h.Machine()
	if w.Judged {
		judge := swimtest.NewJudge(h.name)
		judge.Tally, judge.Waived, last = &w.tally, w.Variant.Waived, judge.Observe
	}
	if w.Tap == nil && w.watch == nil {
		return last
	}
	return func(o *swim.Observation) {
		if w.Tap != nil {
			w.Tap.Stepped(h, o)
		}
		if w.watch != nil {
			w.watch.Observe(machine, o)
		}
		if last != nil {
			last(o)
		}
	}
}

// inThisLife returns a function that calls f, unless the present process has ended by then.
func (h *Host) inThisLife(f func()) func() {
	life := h.life
	return func() {
		if h.up() && h.life == life {
			f()
		}
	}
}

// Crash ends the member's process.
func (h *Host) Crash() {
	if !h.up() {
		return
	}
	h.note("crash")
	if h.w.Tap != nil {
		h.w.Tap.Crashed(h)
	}
	if h.w.watch != nil {
		h.w.watch.Stop(h.Machine())
	}
	if h.w.observe != nil {
		h.w.observe.Died(h)
	}
	h.process, h.Pool, h.inbox = nil, nil, nil
	h.died, h.outage = h.w.Now(), 0
	h.w.endLines(h)
}

// Wall lets a firewall reject all that comes from outside, or removes it. With ends it also ends the open connections.
func (h *Host) Wall(on, ends bool) {
	h.Walled, h.spoke = on, map[int32]bool{}
	if ends {
		h.w.endLines(h)
	}
}

// refused is for how long its machine refused connections when it was without a process last.
func (h *Host) refused() time.Duration {
	if h.up() {
		return h.outage
	}
	return h.w.Now() - h.died
}

// PowerOff ends the machine, so nothing there refuses a connection any more. When it is started again, it has another
// address.
func (h *Host) PowerOff() {
	h.lines = nil // nobody ends them
	h.Crash()
	h.Move()
}

// Move gives the machine another address. Nobody has the old one.
func (h *Host) Move() {
	h.w.owners[numberOf(h.addr)] = nobody
	h.addr = h.w.newAddr(h.index)
}

// MoveBack gives the machine an address that it had before.
func (h *Host) MoveBack(to netip.AddrPort) {
	h.w.owners[numberOf(h.addr)] = nobody
	h.addr, h.w.owners[numberOf(to)] = to, int32(h.index)
}

// Forget deletes its disk, and with wipe also the node's ID.
func (h *Host) Forget(wipe bool) {
	h.kept = disk{}
	if wipe {
		h.newID()
	}
}

// Join makes the member join those at the addresses.
func (h *Host) Join(addrs ...netip.AddrPort) {
	h.Pool.Join(h.w.Now(), addrs)
	h.done()
}

// Do calls an input of the member.
func (h *Host) Do(f func(p *gossip.Pool, now time.Duration)) {
	f(h.Pool, h.w.Now())
	h.done()
}

// hearSuspicion gives the member a suspicion of another one's claim, as if the author had sent it.
func (h *Host) hearSuspicion(claim swim.Update, author *Host) {
	claim.State, claim.From, claim.Tags = swim.StateSuspect, author.name, nil
	h.Pool.HandlePacket(h.w.Now(), swim.Packet{Addr: author.addr,
		Message: swim.Message{Type: swim.MsgGossip, From: author.name}, Updates: []*swim.Update{&claim}})
	h.done()
}

func (h *Host) knows(o *Host) bool {
	_, known := h.Pool.Member(o.name)
	return known
}

// Hold stops the process for a time. Messages wait for it.
func (h *Host) Hold(d time.Duration) {
	if !h.up() {
		return
	}
	if h.held <= h.w.Now() {
		h.w.After(d, "resume", h.index, h.inThisLife(h.resume))
	}
	h.held = max(h.held, h.w.Now()+d)
}

// Mute stops the machine's traffic for a time, while its process runs: messages in both directions wait.
func (h *Host) Mute(d time.Duration) { h.muted = max(h.muted, h.w.Now()+d) }

// Block makes sending and receiving block for a time. Unlike with Mute, the process stops at the first message that it
// sends, so it does not go on to probe and suspect one member after the other.
func (h *Host) Block(d time.Duration) {
	if h.up() {
		h.blocked = max(h.blocked, h.w.Now()+d)
		h.w.After(d, "resume", h.index, h.inThisLife(h.resume))
	}
}

// Slow makes each input take up to a time; 0 ends it.
func (h *Host) Slow(cost time.Duration) { h.cost = cost }

func (h *Host) isHeld() bool { return h.held > h.w.Now() }

// receive takes in a message, now or when the host is able to.
func (h *Host) receive(m *letter) {
	if h.muted > h.w.Now() {
		h.w.carry(m, h.muted)
		return
	}
	if h.isHeld() || h.blocked > h.w.Now() {
		if len(h.inbox) < maxInbox || m.stream && len(h.inbox) < 2*maxInbox {
			h.inbox = append(h.inbox, m)
		}
		return
	}
	h.take(m)
}

// take hands a message to the process.
func (h *Host) take(m *letter) {
	h.w.trace.Word(uint64(h.w.Now()))
	h.w.trace.Word(uint64(h.index)<<32 | uint64(m.from))
	h.w.trace.Bytes(m.payload)
	if h.w.Tap != nil {
		h.w.Tap.Delivered(m.number)
	}
	if h.w.Meter != nil {
		h.w.Meter.Received(h, len(m.payload)+h.w.HeaderBytes)
	}
	conn := uint64(0)
	if m.stream && !m.answer {
		conn = uint64(m.from) + 1
	}
	h.process.Receive(Message{From: int(m.from), Source: m.source, Conn: conn, Stream: m.stream, Payload: m.payload})
	if h.cost > 0 {
		h.Hold(h.rng.Duration(0, h.cost))
	}
}

func (h *Host) streamFailed(to netip.AddrPort, refused bool) {
	if h.isHeld() {
		return // it has not waited for the answer
	}
	h.process.StreamFailed(to, refused)
}

// resume goes on after the host was held up. It does the due work first, because that is the harder order, and then
// takes the messages.
func (h *Host) resume() {
	if h.isHeld() {
		h.w.At(h.held, "resume", h.index, h.inThisLife(h.resume))
		return
	}
	h.process.Wake()
	for len(h.inbox) > 0 && !h.isHeld() && h.blocked <= h.w.Now() && h.up() {
		m := h.inbox[0]
		h.inbox[0] = nil
		h.inbox = h.inbox[1:]
		h.take(m)
	}
}

// wake does the due work, if there is any.
func (h *Host) wake() {
	if h.w.Now() < h.wakes {
		return
	}
	h.wakes = tick.Never
	h.Ring()
}

func (h *Host) tick() {
	if h.Pool.NextDeadline() <= h.w.Now() {
		h.spins++
		if h.ticked != h.w.Now() {
			h.ticked, h.spins = h.w.Now(), 0
		}
		invariant.Check(h.spins < maxSpins, "%s has something to do at %v, however often it does it", h.name, h.w.Now())
		h.Pool.Tick(h.w.Now())
	}
	h.done()
}

// done carries out the member's output, and plans when to wake it.
func (h *Host) done() {
	w := h.w
	if h.Pool.HasOutput() {
		out := &w.output
		*out = h.Pool.Output()
		if out.Incarnation != 0 {
			h.kept.incarnation = out.Incarnation
		}
		h.kept.eventClock, h.kept.queryClock = h.Pool.EventClock(), h.Pool.QueryClock()
		h.left = h.left || out.Left
		for i := range out.Sends {
			h.Send(&out.Sends[i], 0)
		}
		if w.Log != nil {
			h.logOutput(out)
		}
		if w.observe != nil {
			w.observe.Did(h, out)
		}
	} else if w.observe != nil {
		w.observe.Did(h, nil)
	}
	if at := h.Pool.NextDeadline(); at < h.wakes {
		h.wakes = max(at, w.Now())
		w.At(h.wakes, "timer", h.index, h.alarm)
	}
}

func (h *Host) logOutput(out *gossip.Output) {
	for _, n := range out.Notices {
		h.w.Logf("%s: %s", h.name, n.Text)
	}
	for _, e := range out.Events {
		h.w.Logf("%s: %v %s", h.name, e.Type, e.Member.Name)
	}
	for _, j := range out.Joined {
		h.w.Logf("%s: joined %v: %v", h.name, j.Addr, j.Err)
	}
}

func (h *Host) askSeedsLater() {
	h.w.After(h.rng.Duration(seedsEvery/2, seedsEvery*3/2), "ask", h.index, h.inThisLife(h.askSeeds))
}

// askSeeds asks one seed that the member does not know. Unlike those of AddSeeds, these follow a host that moves.
func (h *Host) askSeeds() {
	if h.left {
		return
	}
	h.askSeedsLater()
	if h.isHeld() {
		return
	}
	for range h.Seeds {
		s := h.Seeds[h.nextSeed%len(h.Seeds)]
		h.nextSeed++
		if m, known := h.Pool.Member(s.name); s != h && !(known && m.Addr == s.addr) {
			h.Join(s.addr)
			return
		}
	}
}

func (h *Host) note(what string) {
	h.w.trace.Text(what)
	h.w.trace.Word(uint64(h.index))
	h.w.Logf("%s: %s", h.name, what)
}
