package serf

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"concord/agent/serf/logs"
	"concord/gossip"
	"concord/internal/sys/sleep"
	"concord/swim"
)

// joinTimeout is added to the pool's own limit for a join, because names have to be resolved.
const joinTimeout = time.Minute

// joinError has the errors of addresses of which none could be joined, in the words and the shape of Serf.
type joinError struct{ errs []error }

// Error lists the errors.
func (e *joinError) Error() string {
	var b strings.Builder
	noun := "errors"
	if len(e.errs) == 1 {
		noun = "error"
	}
	fmt.Fprintf(&b, "%d %s occurred:\n", len(e.errs), noun)
	for _, err := range e.errs {
		fmt.Fprintf(&b, "\t* %s\n", err)
	}
	return b.String() + "\n"
}

func (e *joinError) Unwrap() []error { return e.errs }

func (a *Agent) Join(ctx context.Context, addrs []string, replay bool) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	a.log.Printf(logs.Info, "agent: joining: %v replay: %v", addrs, replay)
	resolved, errs := a.resolve(ctx, addrs)
	n, failed := a.joinAll(ctx, resolved, replay)
	if errs = append(errs, failed...); n == 0 && len(errs) > 0 {
		err := &joinError{errs}
		a.log.Printf(logs.Warn, "agent: error joining: %v", err)
		return 0, err
	}
	if n > 0 {
		a.joined.Store(true)
	}
	a.log.Printf(logs.Info, "agent: joined: %d nodes", n)
	return n, nil
}

// awaitsJoin is an error while the agent is not in the pool that its configuration names. The pool itself knows only of a
// join that is under way, and not of the next try.
func (a *Agent) awaitsJoin(p *gossip.Pool) error {
	if len(a.cfg.StartJoin)+len(a.cfg.RetryJoin) > 0 && !a.joined.Load() && len(p.Members()) == 1 {
		return swim.ErrJoining
	}
	return nil
}

// joinAll joins addresses and returns how many answered.
func (a *Agent) joinAll(ctx context.Context, addrs []netip.AddrPort, replay bool) (joined int, errs []error) {
	results := make([]chan error, len(addrs))
	err := a.call(ctx, func(now time.Duration, p *gossip.Pool) {
		for i, addr := range addrs {
			results[i] = make(chan error, 1)
			a.replies.joins[addr] = append(a.replies.joins[addr], results[i])
		}
		if replay {
			p.JoinReplay(now, addrs)
		} else {
			p.Join(now, addrs)
		}
	})
	if err != nil {
		return 0, []error{err}
	}
	for i, addr := range addrs {
		select {
		case err = <-results[i]:
		case <-ctx.Done():
			err = ctx.Err()
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("Failed to join %v: %w", addr, err))
		} else {
			joined++
		}
	}
	return joined, errs
}

// resolve turns names into addresses, all of which are joined. As in Serf, the default port is the agent's own.
func (a *Agent) resolve(ctx context.Context, names []string) (addrs []netip.AddrPort, errs []error) {
	for _, name := range names {
		host, port, err := splitHost(name, a.bind.Port())
		if err != nil {
			errs = append(errs, err)
			continue
		}
		ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
		if err != nil {
			errs = append(errs, fmt.Errorf("Failed to resolve %s: %w", name, err))
		}
		for _, ip := range ips {
			addrs = append(addrs, netip.AddrPortFrom(ip.Unmap(), port))
		}
	}
	return addrs, errs
}

// splitHost reads [NODE/]HOST[:PORT]. Serf does not compare the node's name with that of the member that responds, so it
// has no effect here either.
func splitHost(name string, port uint16) (string, uint16, error) {
	node, address, named := strings.Cut(name, "/")
	if !named {
		address = name
	} else if node == "" {
		return "", 0, fmt.Errorf("Failed to resolve %s: the node name before the slash is empty", name)
	}
	host, text := splitPort(address, port)
	n, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return "", 0, fmt.Errorf("Failed to resolve %s: %q is not a valid port", name, text)
	}
	return host, uint16(n), nil
}

// StartJoin joins the members of the configuration, and returns how many answered. If none did, the agent is of no use.
func (a *Agent) StartJoin() (int, error) {
	return a.Join(a.ctx, a.cfg.StartJoin, a.cfg.ReplayOnJoin)
}

// retryJoin joins the members of the configuration until one answers. After too many tries the agent ends.
func (a *Agent) retryJoin() {
	for try := 1; len(a.cfg.RetryJoin) > 0; try++ {
		n, err := a.Join(a.ctx, a.cfg.RetryJoin, a.cfg.ReplayOnJoin)
		if err == nil {
			a.log.Printf(logs.Info, "agent: Join completed. Synced with %d initial agents", n)
			return
		}
		if a.cfg.RetryMax > 0 && try > a.cfg.RetryMax {
			a.log.Printf(logs.Err, "agent: maximum retry join attempts made, exiting")
			a.end(1)
			return
		}
		a.log.Printf(logs.Warn, "agent: Join failed: %v, retrying in %v", err, a.cfg.RetryInterval)
		if !sleep.For(a.ctx, time.Duration(a.cfg.RetryInterval)) {
			return
		}
	}
}

// rejoin looks for the members of the snapshot again in each retry interval, while the agent is alone.
func (a *Agent) rejoin() {
	for sleep.For(a.ctx, time.Duration(a.cfg.RetryInterval)) {
		seeks := false
		err := a.call(a.ctx, func(now time.Duration, p *gossip.Pool) {
			if seeks = len(p.Sought()) > 0 && p.NumAlive() == 1; seeks {
				p.Rejoin(now)
			}
		})
		if err == nil && !seeks {
			return
		}
		a.log.Printf(logs.Warn, "serf: Failed to re-join any previously known node, retrying")
	}
}
