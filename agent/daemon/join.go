package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/errgroup"

	"concord/agent/daemon/discover"
	"concord/agent/node"
	"concord/internal/sys/sleep"
	"concord/swim"
)

// Join makes the node join the members at the addresses, and returns how many it reached. It fails only if it reached
// none, and with node.ErrNoWAN if there is no WAN pool.
func (a *Agent) Join(ctx context.Context, addrs []string, wan bool) (int, error) {
	return a.joinHosts(ctx, addrs, wan, byOperator(false))
}

func (a *Agent) joinHosts(ctx context.Context, addrs []string, wan bool, lan joiner) (int, error) {
	if wan && a.cfg.Federation.Enabled {
		return 0, errNoDirectJoin
	}
	a.tellJoining(addrs, wan)
	seeds, err := a.resolve(ctx, addrs, a.poolPort(wan))
	if len(seeds) == 0 {
		return 0, cmp.Or(err, errors.New("no address to join"))
	}
	joined, _, joinErr := a.join(ctx, seeds, wan, lan)
	if !wan && joined < len(seeds) {
		foreign, err := a.joinForeign(seeds)
		joined, joinErr = min(joined+foreign, len(seeds)), errors.Join(joinErr, err)
	}
	if joined == 0 {
		return 0, errors.Join(err, joinErr)
	}
	return joined, nil
}

func poolName(wan bool) string { return map[bool]string{false: "LAN", true: "WAN"}[wan] }

func (a *Agent) poolPort(wan bool) int {
	return map[bool]int{false: a.cfg.SerfPort, true: a.cfg.SerfWANPort}[wan]
}

func (a *Agent) tellJoining(addrs []string, wan bool) {
	pool := poolName(wan)
	a.log.Info("agent: ("+pool+") joining", strings.ToLower(pool)+"_addresses", addrs)
}

// join makes the node join the members at the addresses. It returns how many it reached, and how many of these are not
// this agent itself. It fails only if it reached none.
func (a *Agent) join(ctx context.Context, seeds []netip.AddrPort, wan bool, lan joiner) (joined, others int,
	err error) {
	own, join := a.lanAddr(), lan
	if wan {
		own, join = a.wanAddr(), (*node.Node).JoinWAN
	}
	for i, seed := range seeds {
		if wan && seed == a.lanAddr() { // this agent itself, by its other port
			seeds[i] = own
		}
	}
	results := make(chan swim.JoinResult, len(seeds))
	var refused error
	if err := a.runner.Call(ctx, func(n *node.Node) {
		refused = join(n, seeds, func(r swim.JoinResult) { results <- r })
	}); err != nil || refused != nil {
		return 0, 0, errors.Join(err, refused)
	}
	var failed []swim.JoinResult
	for range seeds {
		select {
		case r := <-results:
			switch {
			case r.Err != nil:
				failed = append(failed, r)
			case r.Addr != own:
				others++
				fallthrough
			default:
				joined++
			}
			continue
		case <-ctx.Done():
			err = fmt.Errorf("join: %w", ctx.Err())
		}
		break
	}
	switch {
	case joined == 0:
		return 0, 0, errors.Join(a.causes(ctx, failed), err, a.savedKeyringError(wan))
	case others == 0:
		a.log.Info("agent: (" + poolName(wan) + ") reached only this agent itself")
	default:
		a.log.Info("agent: ("+poolName(wan)+") joined", "number_of_nodes", others)
	}
	return joined, others, nil
}

const (
	// causeTimeout bounds how long causes takes.
	causeTimeout = 2 * time.Second
	// maxCauses bounds the connections that it opens.
	maxCauses = 16
)

// causes asks the operating system once more why there was no connection: refused, no route, or no answer.
func (a *Agent) causes(ctx context.Context, failed []swim.JoinResult) error {
	ctx, cancel := context.WithTimeout(ctx, causeTimeout)
	defer cancel()
	errs := make([]error, len(failed))
	var all sync.WaitGroup
	for i, r := range failed {
		errs[i] = fmt.Errorf("Failed to join %s: %w", r.Addr, r.Err)
		if !errors.Is(r.Err, swim.ErrUnreachable) || i >= maxCauses {
			continue
		}
		all.Go(func() {
			conn, err := a.dialer().DialContext(ctx, "tcp", r.Addr.String())
			if err != nil {
				errs[i] = fmt.Errorf("Failed to join %s: %w", r.Addr, err)
				return
			}
			conn.Close()
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// maxLookups bounds the names that are looked up at the same time.
const maxLookups = 16

// resolve turns hosts, with a port if it is not the usual one, into addresses. It looks all names up side by side, as a
// name server may take long for one.
func (a *Agent) resolve(ctx context.Context, addrs []string, usual int) ([]netip.AddrPort, error) {
	found, errs := make([][]netip.AddrPort, len(addrs)), make([]error, len(addrs))
	var all errgroup.Group
	all.SetLimit(maxLookups)
	for i, addr := range addrs {
		all.Go(func() error {
			host, port, err := splitHost(addr, usual)
			if err == nil {
				var ips []netip.Addr
				ips, err = a.network().LookupIP(ctx, host)
				for _, ip := range ips {
					found[i] = append(found[i], netip.AddrPortFrom(ip.Unmap(), port))
				}
			}
			if err != nil {
				errs[i] = fmt.Errorf("Failed to resolve %s: %w", addr, err)
			}
			return nil
		})
	}
	_ = all.Wait() // the errors are in errs
	return slices.Concat(found...), errors.Join(errs...)
}

// splitHost splits "host", "host:port", "[v6]:port" or "v6". As in Consul, the default port is the one that this agent
// itself uses in the pool.
func splitHost(a string, port int) (string, uint16, error) {
	if ip, err := netip.ParseAddr(strings.Trim(a, "[]")); err == nil {
		return ip.String(), uint16(port), nil
	}
	host, text, err := net.SplitHostPort(a)
	if err != nil {
		return a, uint16(port), nil
	}
	n, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return "", 0, err
	}
	return host, uint16(n), nil
}

// joinAtStart joins the members of the configuration. With -rejoin, or after a crash, it also joins those of the last
// run.
func (a *Agent) joinAtStart() {
	go a.runner.Call(a.ctx, (*node.Node).Rejoin) // it fails only if the agent ends
	if len(a.cfg.LAN.Retry) > 0 {
		go a.retryJoin(a.cfg.LAN, false)
	}
	switch f := &a.cfg.Federation; {
	case f.Enabled:
		go a.tellGateways()
		if len(f.Primary) > 0 {
			go a.stayWithPrimary()
		}
	case a.hasWAN() && len(a.cfg.WAN.Retry) > 0:
		go a.retryJoin(a.cfg.WAN, true)
	}
}

// knownPeers are the members that the last run has saved.
func (a *Agent) knownPeers(saved string) []swim.Peer {
	text, err := a.files.Read(saved)
	if err != nil {
		a.log.Warn("agent: failed to read the saved member list", "error", err)
	}
	return swim.ParsePeers(string(text))
}

// retryJoin joins until it succeeds. Operators look for these lines, which are Consul's.
func (a *Agent) retryJoin(j Joining, wan bool) {
	log := a.log.With("cluster", poolName(wan))
	log.Info("agent: Retry join is supported for the following discovery methods", "discovery_methods",
		strings.Join(discover.Providers(), " "))
	log.Info("agent: Joining cluster...")
	ctx, cancel := context.WithCancel(a.ctx)
	defer cancel()
	s := &memberSearch{agent: a, log: log, lines: j.Retry, wan: wan, asking: map[int]bool{},
		answers: make(chan answer, len(j.Retry))}
	for try := 1; ; try++ {
		n, err := s.join(ctx)
		if !wan && try == 1 && a.cfg.Node.AskFirst {
			a.runner.Call(a.ctx, (*node.Node).FormCluster) // it fails only if the agent ends
		}
		switch {
		case a.ctx.Err() != nil || a.leaving.Load():
			return
		case err == nil:
			log.Info("agent: Join cluster completed. Synced with initial agents", "num_agents", n)
			go a.seekServers(log, j, wan)
			return
		case j.RetryMax > 0 && try >= j.RetryMax:
			log.Error("agent: max join retry exhausted, exiting", "tries", try, "error", err)
			a.fail()
			return
		}
		pause := j.pause(try)
		log.Warn("agent: Join cluster failed, will retry", "retry_interval", pause.String(), "error", err)
		if !sleep.For(a.ctx, pause) {
			return
		}
	}
}

// pause is the time after a failed try. It grows up to RetryInterval, since agents that start together find each other
// within a second. If the number of tries is limited, they all take their whole time.
func (j *Joining) pause(try int) time.Duration {
	if j.RetryMax > 0 {
		return j.RetryInterval
	}
	return min(j.RetryInterval, time.Second<<min(try-1, 30))
}

// discover replaces the lines that name a provider by the addresses that it finds now.
func (a *Agent) discover(ctx context.Context, log hclog.Logger, lines []string) (out []string) {
	for _, line := range lines {
		if !discover.Is(line) {
			out = append(out, line)
			continue
		}
		found, err := discover.Addresses(ctx, a.cfg.Network, line)
		if len(found) == 0 {
			log.Error("agent: Cannot discover address", "error", err)
			continue
		}
		if err != nil {
			log.Warn("agent: Some addresses could not be discovered", "error", err)
		}
		log.Info("agent: Discovered servers", "servers", strings.Join(found, " "))
		out = append(out, found...)
	}
	return out
}
