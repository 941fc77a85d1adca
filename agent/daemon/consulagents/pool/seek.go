package pool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/memberlist"

	"concord/agent/node"
	"concord/agent/node/forward"
	"concord/internal/sys/sleep"
	"concord/swim"
)

const (
	// The pause between two searches grows from firstPause to lastPause. It stays at refusedPause while this server stays
	// out, because the other servers may stop at any moment.
	firstPause, refusedPause, lastPause = 250 * time.Millisecond, time.Second, time.Minute
	// lookupTime is how long a search waits for the catalog, and for the names of retry_join.
	lookupTime = 10 * time.Second
	// maxSeeds is how many addresses of each source a search tries.
	maxSeeds = 4
	// maxNoted bounds the hints, the strangers, and the remembered addresses.
	maxNoted = 32
)

// mixed is the refusal of a pool that has a live server of another cluster.
type mixed struct {
	server peer
	pool   []peer           // as the seed lists it; nil: this server's own
	retry  []netip.AddrPort // where the next search finds out whether that is still so
}

func (e *mixed) Error() string {
	kind, drill := "Consul", ""
	if _, concord := e.server.tags[tagConcord]; concord {
		kind, drill = "another Concord cluster", "; if this cluster only tests a backup, set consul_agents = false instead"
	}
	return fmt.Sprintf("the pool has a server of %s, %q at %s: stop all servers of the other cluster first, or their "+
		"agents would use both%s", kind, e.server.name, e.server.addr, drill)
}

// seek looks for members that this server should know and does not, until it turns out to be part of a rehearsal.
func (p *Pool) seek() {
	for pause := firstPause; ; pause = min(2*pause, lastPause) {
		if p.undecided() {
			p.server.Call(p.ctx, func(n *node.Node) { p.followRehearsal(n.Members()) }) // it fails only at the end
		}
		if !p.Rehearsal() && p.round() != nil && p.member.Load() == nil {
			pause = refusedPause
		}
		if p.Rehearsal() {
			p.stayOut()
			return
		}
		if !sleep.For(p.ctx, firstPause) {
			return
		}
		select {
		case <-p.ctx.Done():
			return
		case <-time.After(pause - firstPause):
		case <-p.search:
			pause = firstPause
		}
	}
}

// round joins some of them. If there is a live server of others, a newcomer stays out. A server that agents use
// already stays: otherwise one old server that starts by mistake would take all agents with it.
func (p *Pool) round() error {
	hadAgents := p.HasAgents() // then the servers that came with them are noted
	p.mu.Lock()
	hints, strangers := slices.Collect(maps.Keys(p.hints)), slices.Collect(maps.Values(p.strangers))
	clear(p.hints)
	clear(p.strangers)
	p.mu.Unlock()
	refusal := p.vet(strangers)
	if refusal == nil {
		refusal = p.joinSeeds(hints)
	}
	p.retryLater(refusal)
	p.mu.Lock()
	p.refusal = refusal
	p.mu.Unlock()
	switch {
	case refusal == nil:
		if hadAgents && !p.settled.Swap(true) {
			p.changed.raise()
		}
		if err := p.enter(); err != nil {
			p.log.Warn("agent.consul_agents: failed to join the gossip pool", "error", err)
		}
	case p.settled.Load():
		p.log.Hint(hclog.Error, "mixed", "agent.consul_agents: "+
			"the gossip pool of the Consul agents contains servers of two clusters", "error", refusal)
	default:
		news := p.member.Load() != nil || time.Since(p.refused) > lastPause
		p.withdraw(true, false)
		if p.noteRehearsal(refusal); news && !p.Rehearsal() {
			p.refused = time.Now()
			p.log.Hint(hclog.Error, "mixed", "agent.consul_agents: refused to serve Consul agents", "error", refusal)
		}
	}
	return refusal
}

// joinSeeds tries some addresses of each source. It returns a refusal, and no other error.
func (p *Pool) joinSeeds(hints []netip.AddrPort) error {
	v, known, named := p.view.Load(), map[netip.AddrPort]bool{p.cfg.LAN.Swim.Addr: true}, map[string]bool{}
	for _, m := range slices.DeleteFunc(slices.Concat(v.servers, v.agents), isGone) {
		known[m.Addr], named[m.Name] = true, true
	}
	var servers, marked, remembered []netip.AddrPort
	p.server.Call(p.ctx, func(n *node.Node) { // it fails only at the end
		for _, m := range slices.DeleteFunc(n.Members(), isGone) {
			if m.Tags[node.TagForeign] != "" {
				servers = append(servers, m.Addr)
			} else {
				known[m.Addr] = true // it does not speak Serf
			}
		}
	})
	if !v.hasAgents() {
		for _, text := range strings.Fields(p.server.Remembered()) {
			addr, _ := netip.ParseAddrPort(text)
			remembered = append(remembered, addr)
		}
	}
	ctx, cancel := context.WithTimeout(p.ctx, lookupTime)
	defer cancel()
	type source struct {
		seeds func() []netip.AddrPort
		past  bool // its addresses were those of agents, and may have changed hands
	}
	sources := []source{ // side by side, since the last two may take long
		{seeds: func() []netip.AddrPort { return hints }},
		{seeds: func() []netip.AddrPort { return servers }},
		{past: true, seeds: func() []netip.AddrPort { return remembered }},
		{past: true, seeds: func() []netip.AddrPort {
			nodes, _ := p.server.Marked(ctx) // the next search asks again
			for _, m := range slices.DeleteFunc(nodes, func(m swim.Member) bool { return named[m.Name] }) {
				marked = append(marked, p.withPort(m.Addr))
			}
			return marked
		}},
		{seeds: func() []netip.AddrPort {
			if v.hasAgents() {
				return nil
			}
			return p.server.RetryJoin(ctx)
		}},
	}
	for _, addr := range hints { // a member may know better than this server
		delete(known, addr)
	}
	errs := each(sources, func(s source) []error {
		seeds := slices.DeleteFunc(s.seeds(), func(a netip.AddrPort) bool { return known[a] || !a.IsValid() })
		return each(some(seeds, maxSeeds), func(addr netip.AddrPort) error { return p.join(addr, s.past) })
	})
	joined := p.member.Load().look()
	shared := func(o peer) bool { return o.alive() && joined.stateOf(o).IsLive() }
	for _, err := range slices.Concat(errs...) {
		// Once this server has found its agents, a pool that shares no member with theirs is just another cluster.
		if e, ok := errors.AsType[*mixed](err); ok && (!joined.hasAgents() || slices.ContainsFunc(e.pool, shared)) {
			return err
		}
	}
	return nil
}

// Join joins the pool of the member at an address, unless that has a live server of another cluster.
func (p *Pool) Join(addr netip.AddrPort) error {
	err := p.join(addr, false)
	p.retryLater(err)
	return err
}

// retryLater lets the next search check a refusal again.
func (p *Pool) retryLater(err error) {
	if e, ok := errors.AsType[*mixed](err); ok {
		for _, addr := range e.retry {
			p.hint(addr)
		}
	}
}

// join is Join for a seed. At an agent's past address there may be an agent that has left, and runs alone or in another
// cluster. That seed is skipped: it is neither pulled back, nor does it keep this server out.
func (p *Pool) join(addr netip.AddrPort, past bool) error {
	if p.Rehearsal() {
		return errRehearsal
	}
	r := p.scout(addr)
	if r.err != nil {
		if r.spoke {
			p.log.Warn("agent.consul_agents: failed to join", "address", addr.String(), "error", r.err)
		}
		return r.err
	}
	for _, o := range r.peers {
		if dc := o.tags[tagDatacenter]; o.addr == addr && dc != p.cfg.Datacenter {
			return fmt.Errorf("the member at that address belongs to datacenter %q", dc)
		}
	}
	err := p.vet(slices.DeleteFunc(slices.Clone(r.peers), func(o peer) bool { return !p.isStranger(o) }))
	if past && (err != nil || len(r.peers) == 1) && !p.expectsAny(r.peers) {
		return nil
	}
	if e, ok := errors.AsType[*mixed](err); ok {
		e.pool, e.retry = r.peers, append(e.retry, addr)
		return e
	}
	if err := p.enter(); err != nil {
		return err
	}
	p.joining <- struct{}{}
	defer func() { <-p.joining }()
	m := p.member.Load()
	if m == nil {
		return errOutside
	}
	_, err = m.Join([]string{addr.String()}, false) // with the old events, so that none is relayed again
	return err
}

// expectsAny tells whether the catalog has the node of a live peer that has not left. An old state may lack the leave.
func (p *Pool) expectsAny(peers []peer) bool {
	if p.server.StateAge() > forward.CurrentAge {
		return false
	}
	ctx, cancel := context.WithTimeout(p.ctx, lookupTime)
	defer cancel()
	nodes, _ := p.server.Marked(ctx) // the next search asks again
	v, ids := p.view.Load(), make(map[string]string, len(nodes))
	for _, m := range nodes {
		ids[m.Name] = m.ID
	}
	return slices.ContainsFunc(peers, func(o peer) bool {
		id, marked := ids[o.name]
		return marked && (id == "" || strings.EqualFold(id, o.tags[tagID])) && o.alive() && v.stateOf(o) != swim.StateLeft
	})
}

var errOutside = errors.New("this server is not in the gossip pool of the Consul agents")

// isStranger tells whether a member is a server of Consul, or of another cluster of Concord.
func (p *Pool) isStranger(o peer) bool {
	theirs, concord := o.tags[tagConcord]
	ours := p.own.Load().cluster()
	return o.tags[tagRole] == roleServer && (!concord || ours != "" && theirs != "" && theirs != ours)
}

// vet is an error if one of the servers lives. The pool takes a server for alive for seconds after its end, so each is
// asked itself. One that does not answer counts until the pool has given it up.
func (p *Pool) vet(strangers []peer) error {
	strangers = slices.DeleteFunc(strangers, func(o peer) bool {
		return o.state == memberlist.StateDead || o.state == memberlist.StateLeft || o.addr == p.cfg.LAN.Swim.Addr
	})
	return cmp.Or(each(some(strangers, maxNoted), func(o peer) error {
		r := p.scout(o.addr)
		there := p.strangerAt(o.addr, r)
		if !there && (r.peers != nil || r.ended) {
			return nil
		}
		if there {
			return &mixed{server: o, retry: []netip.AddrPort{o.addr}}
		}
		return &mixed{server: o}
	})...)
}

// strangerAt tells whether a scout has met a live server of others at its address.
func (p *Pool) strangerAt(addr netip.AddrPort, r report) bool {
	return slices.ContainsFunc(r.peers, func(o peer) bool { return o.addr == addr && o.alive() && p.isStranger(o) })
}

// hint lets the next search try an address. That comes soon, unless this server stays out.
func (p *Pool) hint(addr netip.AddrPort) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.hints) < maxNoted {
		p.hints[addr] = true
	}
	if p.refusal == nil {
		p.search.raise()
	}
}

// noteStranger lets the next search ask a server of others whether it lives.
func (p *Pool) noteStranger(o peer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.strangers) < maxNoted {
		p.strangers[o.addr] = o
	}
	p.search.raise()
}

// remember keeps the addresses of some live agents for the next start. Serf's own snapshot would join them without a
// scout.
func (p *Pool) remember(v *view) {
	live := slices.DeleteFunc(slices.Clone(v.agents), isGone)
	var text strings.Builder
	for i := 0; i < len(live); i += 1 + len(live)/maxNoted {
		fmt.Fprintln(&text, live[i].Addr)
	}
	p.save(text.String())
}

// save keeps a text for the next start. After a failure, listen soon calls it again.
func (p *Pool) save(text string) {
	if text == p.saved {
		return
	}
	if err := p.server.Remember(text); err != nil {
		p.log.Warn("agent.consul_agents: failed to save the state of the gossip pool", "error", err)
		return
	}
	p.saved = text
}
