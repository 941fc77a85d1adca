package daemon

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"

	"concord/agent/node"
)

// maxSaved bounds the saved members that are asked at once, because a whole fleet may be asking.
const maxSaved = 16

// addresses are the gossip addresses at which an agent of a secure cluster asks for credentials.
type addresses struct {
	named []string // by retry_join, in the same order on all servers
	saved []string // further ones, at which the agent has known servers
	// missing names the lines of retry_join that gave no address. Only the founding of a cluster needs them all.
	missing error
}

// lookups has the latest response for each line of retry_join. A lookup outlasts the call that began it, so a slow name
// holds up no other, and is still used by a later call.
type lookups struct {
	mu      sync.Mutex
	latest  map[string]answer
	running map[string]chan struct{} // is closed when latest has the response
}

// addressesToAsk returns all that resolves of retry_join, and withSaved also the servers that this agent has known.
func (a *Agent) addressesToAsk(ctx context.Context, withSaved bool) (out addresses) {
	var running []<-chan struct{}
	for _, line := range a.cfg.LAN.Retry {
		running = append(running, a.startLookup(ctx, line))
	}
	wait, cancel := context.WithTimeout(ctx, companyTime)
	defer cancel()
	for _, done := range running {
		select {
		case <-done:
		case <-wait.Done():
		}
	}
	a.lookups.mu.Lock()
	for _, line := range a.cfg.LAN.Retry {
		got, has := a.lookups.latest[line]
		if !has {
			got.err = fmt.Errorf("%s is still being resolved", line)
		}
		out.missing = errors.Join(out.missing, got.err)
		for _, at := range got.seeds {
			if !slices.Contains(out.named, at.String()) {
				out.named = append(out.named, at.String())
			}
		}
	}
	a.lookups.mu.Unlock()
	if withSaved {
		out.saved = a.savedServers(ctx, out.named)
	}
	return out
}

// startLookup looks up a line of retry_join, unless that is under way. The channel is closed at its end.
func (a *Agent) startLookup(ctx context.Context, line string) <-chan struct{} {
	l := &a.lookups
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.running == nil {
		l.latest, l.running = map[string]answer{}, map[string]chan struct{}{}
	}
	if done := l.running[line]; done != nil {
		return done
	}
	done := make(chan struct{})
	l.running[line] = done
	go func() {
		defer close(done)
		bounded, cancel := context.WithTimeout(ctx, lookupTime)
		defer cancel()
		got := a.lookUp(bounded, a.log, line, false)
		slices.SortFunc(got.seeds, netip.AddrPort.Compare) // DNS gives each server another order
		l.mu.Lock()
		defer l.mu.Unlock()
		if got.err != nil && l.latest[line].err == nil && ctx.Err() == nil {
			a.log.Warn("secure: an entry of retry_join does not resolve", "error", got.err)
		}
		l.latest[line] = got
		delete(l.running, line)
	}()
	return done
}

// savedServers returns the addresses, except some, at which this agent has known servers. The file of the members does
// not tell which are servers, but it usually begins with them. Of a long one, each call also picks others at random.
func (a *Agent) savedServers(ctx context.Context, except []string) (out []string) {
	var known []string
	skip := map[string]bool{a.lanAddr().String(): true}
	for _, addr := range except {
		skip[addr] = true
	}
	_ = a.runner.Call(ctx, func(n *node.Node) { // it fails only if the agent ends
		known = n.GossipServers()
		for _, m := range n.Members() {
			if addr := m.Addr.String(); m.State.IsLive() && !slices.Contains(known, addr) {
				skip[addr] = true
			}
		}
	})
	if a.cfg.Node.Server { // it may have no saved members, but has the Raft configuration
		peers, _ := a.standing()
		for _, peer := range peers {
			if host, _, err := net.SplitHostPort(string(peer)); err == nil {
				known = append(known, net.JoinHostPort(host, fmt.Sprint(a.cfg.SerfPort)))
			}
		}
	}
	for _, peer := range a.knownPeers(node.SavedPeers) {
		known = append(known, peer.Addr.String())
	}
	for _, addr := range known {
		if !skip[addr] {
			skip[addr], out = true, append(out, addr)
		}
	}
	if len(out) > maxSaved {
		rest := out[maxSaved/2:]
		rand.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
		out = out[:maxSaved]
	}
	return out
}
