package node

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"concord/agent/wire"
	"concord/raft"
	"concord/swim"
)

// bootstrap forms a cluster out of servers that have none, once (flags -bootstrap and -bootstrap-expect).
//
// With -bootstrap-expect N, the first of N servers (see expected) asks the others for a promise: to form their first
// cluster with this set and no other. A server writes its promise to disk before it gives it, and gives one only.
// So two sets that overlap can never both form, however differently the servers see each other at the time
// (DESIGN.md). A server that does not respond is also asked through those that have promised.
type bootstrap struct {
	timer // of the next attempt
	anyRole
	s       *server
	writing bool   // the first entry is being written; Raft must not see messages meanwhile
	done    bool   // this server has a cluster
	told    bool   // and gossip says so
	yielded bool   // it formed no cluster alone, because it held back
	saved   string // SavedServers

	promise string // the set that it gave its promise for, "" none
	given   uint64 // the attempt that got its last promise; not kept over a restart, after which no attempt can release it
	set     []string
	waiting map[string]bool // the servers that have not answered yet; nil: not asking
	attempt uint64          // the number of this server's own attempt
	// released has the sets that it gave up. It asks for those only directly: on another path a later request could
	// overtake the release, which would then end a promise that counts.
	released map[string]bool
}

// bootstrapRetry is how long an attempt may take, and the pause after it.
const bootstrapRetry = 2 * time.Second

func newBootstrap(s *server, disk Disk) *bootstrap {
	b := &bootstrap{timer: timer{never}, s: s, promise: disk.Promise, released: map[string]bool{}}
	b.done = len(disk.Raft.Config.Servers) > 0 || len(disk.Raft.Entries) > 0
	if !b.done && b.s.n.cfg.Alone() && !b.s.n.cfg.AskFirst {
		b.at = 0
	}
	return b
}

// FormCluster lets a server form a cluster alone, after it has asked others (Config.AskFirst).
func (n *Node) FormCluster() {
	if n.server != nil && n.cfg.Alone() {
		n.server.bootstrap.by(n.now)
	}
}

// holders names the servers with a cluster that have not left. A server that was told to form one may have been its
// member, and have lost its disk.
func (b *bootstrap) holders() (live, failed []string) {
	return b.s.n.gossipedServers(func(v serverInfo) bool { return v.Cluster != "" })
}

// onMember notes a server that gossip may forget at once, as after force-leave -prune.
func (b *bootstrap) onMember(ev swim.Event) {
	if !b.hasCluster() {
		b.s.n.identity.onMember(ev.Member, false)
		if b.yielded {
			b.by(b.s.n.now)
		}
	}
}

// awaited names the servers whose cluster may come back, and tells whether this server must not bootstrap.
func (b *bootstrap) awaited() (names []string, waits bool) {
	if live, _ := b.holders(); len(live) > 0 {
		return live, true
	}
	return b.s.n.identity.Awaited()
}

// holdsBack tells whether this server must not form a cluster now.
func (b *bootstrap) holdsBack() bool {
	_, waits := b.awaited()
	return waits || b.s.listener.listens() || b.s.listener.isCalled() || b.s.n.cfg.RefusesToFound()
}

// giveUp is force-leave for a former server. It tells whether the name is of one.
func (b *bootstrap) giveUp(name string) bool {
	known := !b.hasCluster() && b.s.n.identity.GiveUp(name)
	if known {
		b.decideAgain()
	}
	return known
}

// decideAgain looks whether the former servers are given up now.
func (b *bootstrap) decideAgain() {
	if b.yielded {
		b.by(b.s.n.now)
	}
	b.check()
}

// saveOthers remembers the other servers of a server that formed its cluster alone. If it loses its log, they have the
// data, and it must not form another cluster.
func (b *bootstrap) saveOthers() {
	n := b.s.n
	if !n.cfg.Alone() {
		return
	}
	var others strings.Builder
	for _, s := range n.servers() {
		if s.ID != n.cfg.ID {
			others.WriteString(string(s.Addr) + "\n")
		}
	}
	if text := others.String(); text != b.saved {
		b.saved = text
		n.env.Save(SavedServers, []byte(text))
	}
}

func (b *bootstrap) tick() {
	b.at = never
	if b.s.n.cfg.Alone() {
		if b.hasCluster() {
			return
		}
		if b.yielded = b.holdsBack(); !b.yielded {
			b.form([]string{b.s.n.cfg.ID})
		}
		return
	}
	b.waiting = nil
	b.check()
	if b.at == never && !b.hasCluster() {
		b.at = b.s.n.now + bootstrapRetry
	}
}

// tellCluster tells others, once this server has a cluster, that it no longer expects to form one.
// Otherwise a server that lost its disk, and so forgot its cluster, would promise to form another one. That promise
// would let it vote with an empty log (raft/lost.go).
func (b *bootstrap) tellCluster() {
	if b.told || !b.hasCluster() {
		return
	}
	b.told = true
	b.tellTags()
}

// tellTags brings the tags of this server up to date.
func (b *bootstrap) tellTags() {
	s := b.s
	self, _ := s.n.lan.Member(s.n.cfg.Name)
	tags := maps.Clone(self.Tags)
	if b.told {
		delete(tags, tagExpect)
	}
	if delete(tags, TagForeign); s.foreign.On {
		tags[TagForeign] = "1"
	}
	if delete(tags, TagRehearsal); s.foreign.Rehearsal {
		tags[TagRehearsal] = "1"
	}
	if err := s.n.lan.SetTags(s.n.now, tags); err != nil && !errors.Is(err, swim.ErrLeft) {
		s.n.log(Warn, "server", "failed to advertise this server's gossip tags", "error", err)
	}
}

// newName returns a name that no other cluster has.
func (b *bootstrap) newName() string { return fmt.Sprintf("%016x", b.s.n.rng.Uint64()) }

// hasCluster tells whether this server is, or is becoming, part of a cluster.
func (b *bootstrap) hasCluster() bool {
	if !b.done {
		b.done = b.s.raft.Status().LastIndex > 0
	}
	return b.done || b.writing
}

// check begins to ask for promises if enough servers have met.
func (b *bootstrap) check() {
	s := b.s
	if s.n.cfg.Expect < 2 || b.waiting != nil || b.hasCluster() {
		return
	}
	if b.holdsBack() {
		if b.set != nil {
			b.release()
		}
		return
	}
	set, _ := b.expected()
	ok := set != nil
	if b.set != nil && !slices.Equal(set, b.set) {
		// The others may hold a promise for the earlier set: finish with that set, or free them.
		if set, ok = b.set, b.allAlive(b.set); !ok {
			b.release()
			return
		}
	}
	if !ok || set[0] != s.n.cfg.ID || b.promise != "" && b.promise != promiseOf(set) {
		return // the first asks, unless it has promised another set
	}
	s.n.log(Info, "server", "Found expected number of peers, attempting bootstrap", "peers", strings.Join(b.s.addressesOf(set), ","))
	retry := b.set != nil && !b.released[promiseOf(set)]
	b.set, b.waiting = set, map[string]bool{}
	b.attempt = s.n.rng.Uint64()
	b.at = s.n.now + bootstrapRetry + s.n.rng.Duration(0, bootstrapRetry)
	wish := b.wish()
	for _, id := range set[1:] {
		b.waiting[id] = true
	}
	for _, id := range set[1:] {
		b.ask(id, &wire.BootstrapPromise{Bootstrap: wish}, func(resp *wire.Response) { b.onPromise(id, wish.Attempt, resp) })
		if retry {
			b.askThroughOthers(id)
		}
	}
}

// askThroughOthers asks the other servers of the set to forward the request for a promise to one of them.
func (b *bootstrap) askThroughOthers(id string) {
	wish := b.wish()
	wish.ID = id
	for _, via := range b.set[1:] {
		if via == id {
			continue
		}
		b.ask(via, &wire.BootstrapPromise{Bootstrap: wish}, func(resp *wire.Response) {
			if resp.Why() != wire.ReasonMalformedSet { // it has not promised yet
				b.onPromise(id, wish.Attempt, resp)
			}
		})
	}
}

const malformedSet = "malformed set of servers"

// expected returns the servers to form the cluster with, or why there are none. Those with this server's number come
// first, in the order of their IDs, because a server without a number asks nobody.
func (b *bootstrap) expected() (set []string, why Blocker) {
	n := b.s.n
	var numberless, names, differ []string
	for _, v := range n.servers() {
		switch {
		case !v.State.IsLive(): // a suspected one counts, because the roster does not learn when a suspicion ends
		case v.Expect == n.cfg.Expect:
			set = append(set, v.ID)
		case v.Expect != 0:
			differ = append(differ, fmt.Sprintf("%d on %s", v.Expect, v.Name))
		case v.Cluster == "":
			numberless, names = append(numberless, v.ID), append(names, v.Name)
		}
	}
	facts := []any{"bootstrap_expect", n.cfg.Expect, "servers", len(set) + len(numberless) + len(differ)}
	switch {
	case len(differ) > 0:
		return nil, Blocker{NotBootstrapped, "member has a conflicting expect value",
			"set the same bootstrap_expect on all servers, and restart them",
			append(facts, "conflicting", strings.Join(differ, ", "))}
	case len(set)+len(numberless) < n.cfg.Expect:
		if why := n.notCounted(facts); why.Kind != "" {
			return nil, why
		}
		return nil, Blocker{NotBootstrapped, noPeers, "this server waits until it sees " +
			"as many servers as bootstrap_expect says, or one that has a cluster", facts}
	case len(set) < n.cfg.Expect && !b.firstStart():
		return nil, Blocker{NotBootstrapped, "servers without bootstrap_expect do not count, because they may belong " +
			"to another cluster", "start the servers that have its data, or set bootstrap_expect on all new servers",
			append(facts, "not-counted", strings.Join(names, ", "))}
	}
	return append(set, numberless...)[:n.cfg.Expect], Blocker{}
}

// firstStart tells whether no member has been in a cluster, or is about to form one alone. Only then do servers
// without a number count. Otherwise they may wait for a leader, or have lost their data.
func (b *bootstrap) firstStart() bool {
	n := b.s.n
	return !slices.ContainsFunc(n.lan.Members(), func(m swim.Member) bool {
		v, server := n.cfg.serverOf(m)
		return poolOfTags(m.Tags) != "" || server && v.alone
	})
}

// wish is this server's request to the others.
func (b *bootstrap) wish() wire.Bootstrap {
	return wire.Bootstrap{ID: b.s.n.cfg.ID, Set: b.set, Attempt: b.attempt}
}

// ask sends a request directly to a server, because there is no leader yet.
func (b *bootstrap) ask(id string, p wire.Procedure, done func(*wire.Response)) {
	b.s.n.askAt(b.s.addrs[raft.ID(id)], p, bootstrapRetry, done)
}

func (b *bootstrap) onPromise(from string, attempt uint64, resp *wire.Response) {
	if b.waiting == nil || b.attempt != attempt {
		return
	}
	silent := resp.Code != wire.OK && resp.Code != wire.Refused && resp.Code != wire.Denied
	if silent && !b.released[promiseOf(b.set)] {
		b.s.n.log(Info, "server", "no response to the bootstrap request, will retry through other servers as well",
			"server", b.s.nameOf(raft.ID(from)), "reason", resp.Err)
		return
	}
	if resp.Code != wire.OK {
		b.s.n.log(Info, "server", "bootstrap attempt abandoned",
			"server", b.s.nameOf(raft.ID(from)), "reason", resp.Err)
		b.release()
		return
	}
	delete(b.waiting, from)
	if len(b.waiting) > 0 || b.hasCluster() {
		return
	}
	if b.holdsBack() { // it has met the pool of a cluster meanwhile
		b.release()
		return
	}
	b.form(b.set)
}

// release frees the servers that were asked for a promise.
func (b *bootstrap) release() {
	for _, id := range b.set[1:] {
		b.ask(id, &wire.BootstrapRelease{Bootstrap: b.wish()}, func(*wire.Response) {})
	}
	b.released[promiseOf(b.set)] = true
	b.set, b.waiting = nil, nil
}

// allAlive tells whether gossip reaches all servers of a set.
func (b *bootstrap) allAlive(set []string) bool {
	for _, id := range set {
		alive := func(v serverInfo) bool { return v.ID == id && v.State.IsLive() }
		if !slices.ContainsFunc(b.s.n.servers(), alive) {
			return false
		}
	}
	return true
}

// givePromise answers another server that wants to form a cluster with this one.
func (b *bootstrap) givePromise(c *call, p *wire.BootstrapPromise) {
	n, want := b.s.n, promiseOf(p.Set)
	refuse := func(why string) { n.calls.Respond(c, refused(why)) }
	_, waits := b.awaited()
	switch {
	case b.hasCluster():
		refuse("already part of a cluster")
	case waits || b.s.listener.isCalled():
		refuse("it has seen a cluster whose servers may come back")
	case b.s.listener.listens(): // a refusal would cost the requester a pause
		b.s.listener.deferred = append(b.s.listener.deferred, deferredPromise{c, p})
	case n.cfg.RefusesToFound():
		refuse(ExposedCause + ": " + ExposedRemedy)
	case b.promise == want && slices.Index(p.Set, p.ID) > 0 && p.ID != n.cfg.ID:
		wish := wire.Bootstrap{ID: p.Set[0], Set: p.Set, Attempt: p.Attempt}
		b.ask(p.ID, &wire.BootstrapPromise{Bootstrap: wish}, func(resp *wire.Response) {
			n.calls.Respond(c, &wire.Response{Code: resp.Code, Reason: resp.Reason, Err: resp.Err})
		})
	case len(p.Set) == 0 || p.Set[0] != p.ID || !slices.Contains(p.Set, n.cfg.ID):
		n.calls.Respond(c, &wire.Response{Code: wire.Refused, Reason: wire.ReasonMalformedSet, Err: malformedSet})
	case b.waiting != nil || b.promise != "" && b.promise != want:
		refuse("promised to form its first cluster with " + b.promise)
	default:
		b.given = p.Attempt
		b.savePromise(want, func() { n.calls.Respond(c, &wire.Response{}) })
	}
}

// takeBack ends the promise. The server that asked for it gave up before it wrote anything, so no server depends on it.
func (b *bootstrap) takeBack(c *call, p *wire.BootstrapRelease) {
	b.s.listener.drop(p.Attempt)
	done := func() { b.s.n.calls.Respond(c, &wire.Response{}) }
	if b.promise == promiseOf(p.Set) && b.given == p.Attempt && len(p.Set) > 0 && p.Set[0] == p.ID && !b.hasCluster() {
		b.savePromise("", done)
		return
	}
	done() // there is nothing to take back, but silence would make this server look dead
}

func (b *bootstrap) savePromise(p string, then func()) {
	s := b.s
	b.promise = p
	s.raft.MayForm(s.n.now, false)
	s.persist(PersistTask{Promise: &p}, func() {
		s.raft.MayForm(s.n.now, p != "")
		then()
	})
}

func promiseOf(set []string) string { return strings.Join(set, ",") }

// form writes the first entry of the log, the configuration of the set, and starts Raft
// from there.
func (b *bootstrap) form(set []string) {
	s := b.s
	b.writing, b.waiting = true, nil
	config := raft.Configuration{Cluster: string(s.n.identity.Pool.HeirNamed(b.newName()))}
	for _, id := range slices.Sorted(slices.Values(set)) {
		addr := s.addrs[raft.ID(id)]
		if id == s.n.cfg.ID {
			addr = s.n.cfg.RPCAddr
		}
		config.Servers = append(config.Servers, raft.Server{ID: raft.ID(id), Address: string(addr), Suffrage: raft.Voter})
	}
	first, err := raft.Bootstrap(config)
	if err != nil {
		s.n.log(Error, "server", "failed to bootstrap cluster", "error", err)
		b.writing = false
		return
	}
	hard := first.HardState
	s.persist(PersistTask{HardState: &hard, Entries: first.Entries}, func() {
		// The listening counts towards the first election timeout, since there is no leader to wait for.
		r, err := raft.New(s.n.cfg.Raft, first, s.n.rng.Fork("raft"), s.n.now-s.listener.span)
		if err != nil {
			s.n.log(Error, "server", "failed to bootstrap cluster", "error", err)
			return
		}
		s.raft, b.writing, b.done = r, false, true
		s.quorum.onNoLeader() // the first election gets its full time
		s.learnAddresses()
	})
}
