package admission

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"os"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/go-hclog"

	"concord/internal/ca"
	"concord/internal/descriptors"
	"concord/internal/loglimit"
	"concord/internal/sys/durable"
	"concord/transport/network"
)

// Config says how an agent becomes a member.
type Config struct {
	Folder                   Folder
	Secret                   Secret
	Node, Datacenter, Domain string
	Server                   bool
	// Expect is how many servers make a cluster together; 0: this agent only joins one.
	Expect int
	// Listen is where a server hears of others that wait for the cluster. Advertise is its address in its certificate.
	Listen    string
	Advertise netip.Addr
	// Addresses are further ones for its certificate.
	Addresses []netip.Addr
	// Join returns the addresses of the agents to ask, in the same order on all servers. With an error, some are missing.
	Join func(context.Context) ([]string, error)
	// Network has the sockets; nil: the operating system.
	Network network.Network
	Log     hclog.Logger
}

const (
	pause     = time.Second      // between two rounds of questions
	tellEvery = 10 * time.Second // that the agent still waits
	// firstInvitation is how long a new cluster is open.
	firstInvitation = time.Hour
)

// entry is an agent on its way into a cluster.
type entry struct {
	Config
	id     string // while the process runs
	leader string // ID of the server whose address is the first to join, if that is another one

	mu        sync.Mutex
	followers map[string]bool // servers that wait for this one, by name
	came      chan struct{}   // has something after a new one
}

// Enter returns when the agent has everything that members need. It asks those at the addresses to join until one lets
// it in. One server has to begin: it is the first in its own list, or has none. That server waits until all others
// follow it. Each follows only the first of its list, so no two servers can begin. A server that lost its disk cannot
// begin either, because the others are members then.
func Enter(ctx context.Context, cfg Config) error {
	e := &entry{Config: cfg, id: uuid.NewString(), followers: map[string]bool{}, came: make(chan struct{}, 1)}
	if cfg.Server {
		stop, err := e.listen(ctx)
		if err != nil {
			return err
		}
		defer stop()
	}
	for told := (time.Time{}); ; {
		m, err := e.round(ctx)
		if m != nil {
			m.Used = cfg.Secret.digest()
			return cfg.Folder.save(m, Subject{cfg.Node, cfg.Datacenter, cfg.Domain,
				append([]netip.Addr{cfg.Advertise}, cfg.Addresses...)})
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if time.Since(told) > tellEvery {
			told = time.Now()
			cfg.Log.Info("secure: waiting to be admitted to the cluster", "reason", err)
		}
		select {
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		case <-e.came:
		case <-time.After(pause):
		}
	}
}

// round asks everyone once. The error is why there is no member yet. While addresses are missing, nobody is known to be
// the first, so this server neither begins a cluster nor follows another.
func (e *entry) round(ctx context.Context) (*Member, error) {
	all, unresolved := e.Join(ctx)
	first := len(all) == 0
	var errs, refusals []error // the first have all, the others what agents of a cluster said
	for c := range connectEach(ctx, e.Network, all) {
		addr, leads := c.addr, c.addr == all[0] && unresolved == nil
		q := question{Node: e.Node, Datacenter: e.Datacenter, Server: e.Server}
		if leads {
			q.Leader = e.leader
		}
		a, err := c.ask(ctx, e.Secret, q)
		switch {
		case err != nil:
			errs = append(errs, fmt.Errorf("%s: %w", addr, err))
			if isRefusal(err) {
				refusals = append(refusals, errs[len(errs)-1])
			}
		case a.Member != nil:
			return a.Member, nil
		case a.ID == e.id:
			first = first || leads
		case leads:
			e.leader = a.ID
			errs = append(errs, fmt.Errorf("%s, the first server in retry_join, has not bootstrapped the cluster yet",
				addr))
		}
	}
	if unresolved != nil {
		return nil, errors.Join(append(errs, unresolved)...)
	}
	if !first || e.Expect == 0 {
		if len(errs) == 0 {
			errs = append(errs, errNobody)
		}
		return nil, errors.Join(errs...)
	}
	e.mu.Lock()
	missing := e.Expect - 1 - len(e.followers)
	e.mu.Unlock()
	if missing > 0 {
		return nil, errors.Join(append(refusals,
			fmt.Errorf("waiting for %d more servers that have this one first in their retry_join", missing))...)
	}
	return e.found()
}

var errNobody = errors.New("no server in retry_join can bootstrap the cluster: give all servers the same list, " +
	"and set bootstrap_expect")

// found makes everything that members of a new cluster need. All of it is random, and nothing follows from the secret.
func (e *entry) found() (*Member, error) {
	key := make([]byte, 32)
	rand.Read(key)
	_, pair, err := ca.New(ca.Root{CommonName: "Concord Agent CA", Valid: lifetime,
		URI: &url.URL{Scheme: "spiffe", Host: uuid.NewString() + ".consul"}}, time.Now())
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(string(e.Folder), 0o700); err != nil {
		return nil, err
	}
	if err := durable.WriteFile(e.Folder.NewOperatorToken(), []byte(uuid.NewString()+"\n")); err != nil {
		return nil, err
	}
	e.Log.Info("secure: this server bootstraps a new cluster", "open_for", firstInvitation.String())
	return &Member{Authority: string(pair.Cert), GossipKey: base64.StdEncoding.EncodeToString(key),
		Token: uuid.NewString(),
		Server: &Server{AuthorityKey: string(pair.Key),
			Invitation: Invitation{Secret: e.Secret.Text(), Until: time.Now().Add(firstInvitation), Servers: true}}}, nil
}

// listen answers other servers that wait, at the port where this one will hear gossip.
func (e *entry) listen(ctx context.Context) (stop func(), err error) {
	h, err := newHost(func(context.Context, *question) (Secret, verdict) { return e.Secret, "" }, e.hear)
	if err != nil {
		return nil, err
	}
	l, err := network.Or(e.Network).Listen(e.Listen, network.Options{})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	guests, log := new(strangers), loglimit.New(e.Log)
	wg.Go(func() {
		for {
			c, err := descriptors.Accept(l, func(err error) {
				e.Log.Warn("secure: failed to accept a connection", "error", err)
			})
			if err != nil {
				return
			}
			if guests.enter(c) {
				log.Warn("secure: too many idle unauthenticated connections, closing the oldest",
					"from", c.RemoteAddr().String())
			}
			wg.Go(func() {
				defer guests.leave(c)
				defer c.Close()
				defer context.AfterFunc(ctx, func() { c.Close() })()
				if _, _, err := h.serve(ctx, c); err != nil {
					e.Log.Debug("secure: failed to respond to another agent", "error", err)
				}
			})
		}
	})
	return func() {
		cancel()
		l.Close()
		wg.Wait()
	}, nil
}

// hear answers another agent that knows the secret, and notes servers that follow this one.
func (e *entry) hear(_ context.Context, q *question) answer {
	if q.Datacenter != e.Datacenter {
		return answer{Verdict: otherCenter}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if q.Server && q.Leader == e.id && !e.followers[q.Node] && len(e.followers) < e.Expect {
		e.followers[q.Node] = true
		select {
		case e.came <- struct{}{}:
		default: // it is noted already
		}
	}
	return answer{Verdict: wait, ID: e.id}
}
