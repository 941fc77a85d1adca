// Package peering connects this cluster with others. Each shows the other one the services that its configuration entry
// exported-services names, over one connection between the leaders (agent/mesh/DESIGN.md).
//
// Everything that lasts is in the replicated state: the peerings, and what other clusters show. So a new leader goes on
// where the old one stopped.
package peering

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"concord/agent/mesh/authority"
	"concord/agent/node/blocking"
	messages "concord/agent/wire"
	"concord/catalog"
	"concord/internal/ca"
	"concord/internal/loglimit"
	"concord/transport/network"
)

// Protocol is what the connections between clusters agree on in TLS (ALPN). Other connections at the port are gRPC.
const Protocol = "concord-peering/1"

// Servers sends requests to the servers of this cluster.
type Servers interface {
	Do(ctx context.Context, req *messages.Request) *messages.Response
}

// Config is that of a Keeper.
type Config struct {
	Datacenter string
	// Leads tells whether this server leads.
	Leads func() bool
	// Behind tells whether this server's state is too old to export. A leader that is stuck, or that
	// resumes after a pause, may have a successor without knowing it.
	Behind func() bool
	// Self is this server's RPC address.
	Self func() string
	// Sign signs a request for a certificate of this server.
	Sign func(ctx context.Context, request []byte, leaf func(trustDomain string) ca.Leaf) (string, error)
	// Addresses are where other clusters reach the servers.
	Addresses func(ctx context.Context) ([]string, error)
	// Beat is how often each side repeats its addresses and roots.
	Beat time.Duration
	// Retry is the pause after a failure. It grows with each further one.
	Retry time.Duration
	// Network leads to the other clusters; nil: the operating system.
	Network network.Network
	Log     hclog.Logger
}

// Keeper looks after the connections to other clusters at a server. Only that of the leader has any.
type Keeper struct {
	cfg     Config
	servers Servers
	log     *loglimit.Log
	ctx     context.Context
	pending chan struct{} // has an element for each connection that did not say yet who it is

	mu     sync.Mutex
	links  map[string]*link // by the names of the peerings
	failed map[string]string
	work   sync.WaitGroup
	// marking is this cluster, once this leader has found that it marks its IDs. That outlasts the last marked peering.
	marking uint64

	signing  chan struct{} // is a lock. Its holder reads the state, which takes long at a server that is stuck.
	cert     *tls.Certificate
	verified string // the trust domain and roots that cert was last found to lead to
}

// maxPending bounds the connections that did not say yet who they are.
const maxPending = 64

// New returns a Keeper. Its connections end with the context.
func New(ctx context.Context, cfg Config, servers Servers) *Keeper {
	cfg.Beat, cfg.Retry = cmp.Or(cfg.Beat, 15*time.Second), cmp.Or(cfg.Retry, time.Second)
	return &Keeper{cfg: cfg, servers: servers, log: loglimit.New(cfg.Log), ctx: ctx, pending: make(chan struct{},
		maxPending), signing: make(chan struct{}, 1),
		links: map[string]*link{}, failed: map[string]string{}}
}

// Run dials other clusters while this server leads, until the context ends.
func (k *Keeper) Run() {
	for k.ctx.Err() == nil {
		k.followPeerings(false, func(*catalog.Peering) {})
		k.lead()
	}
}

// followPeerings visits all peerings again and again, for as long as Config.Leads returns leads. No query wakes it for
// a change of leader, so it polls while there are peerings.
func (k *Keeper) followPeerings(leads bool, visit func(*catalog.Peering)) {
	q := blocking.Query{Do: k.readLocal, Read: messages.Read{Query: &catalog.PeeringsQuery{Secrets: true}},
		Retry: k.cfg.Retry, Before: func() bool { return k.cfg.Leads() == leads }}
	for resp := range q.Responses(k.ctx) {
		if resp.Code != messages.OK {
			q.Read.MinIndex = 0
			continue
		}
		q.Read.Wait = idle
		for _, p := range resp.Answer.Value.([]*catalog.Peering) {
			q.Read.Wait = k.cfg.Retry
			visit(p)
		}
	}
}

// lead keeps a connection for each peering that dials, until this server stops leading.
func (k *Keeper) lead() {
	ctx, end := context.WithCancel(k.ctx)
	defer k.work.Wait()
	defer k.hangUp()
	defer end()
	// It has the names and keys of peerings. A restore may bring back one whose dialling has ended.
	var dialing sync.Map
	k.followPeerings(true, func(p *catalog.Peering) { // the link of a deleted peering notices that itself
		if !p.Dials() || p.State == catalog.PeeringTerminated || p.Key == "" {
			return
		}
		id := [2]string{p.Name, p.Key}
		if _, dials := dialing.LoadOrStore(id, true); !dials {
			k.work.Go(func() {
				defer dialing.Delete(id)
				k.dial(ctx, p.Name, p.Key)
			})
		}
	})
}

// speaksForCluster tells whether this server may hold a connection. A new one replaces that of the true leader.
func (k *Keeper) speaksForCluster() bool {
	return k.cfg.Leads() && !k.cfg.Behind()
}

// hangUp ends all connections, because the next leader opens its own.
func (k *Keeper) hangUp() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, l := range k.links {
		l.stop(errDeposed)
	}
	clear(k.failed)
	k.marking = 0
}

// idle is how long a read waits for a change.
const idle = 5 * time.Minute

// readLocal sends a read to the state of this server.
func (k *Keeper) readLocal(ctx context.Context, req *messages.Request) *messages.Response {
	req.Trusted, req.Read.Consistency = true, messages.Stale
	if req.Read.MinIndex == 0 && k.cfg.Leads() {
		req.Read.Consistency = messages.Default // a new leader may not have applied everything yet
	}
	return k.servers.Do(ctx, req)
}

// ask returns the result of a query, once its index is greater than after, or after a time.
func (k *Keeper) ask(ctx context.Context, q catalog.Query, after uint64) (*catalog.Answer, error) {
	resp := k.readLocal(ctx, &messages.Request{Read: &messages.Read{Query: q, MinIndex: after, Wait: idle}})
	if resp.Code != messages.OK {
		return nil, readError(resp)
	}
	return resp.Answer, nil
}

func readError(resp *messages.Response) error { return errors.New(cmp.Or(resp.Err, "no answer")) }

// each calls f with the result of a query, and again after each change. It returns the first error of either.
func (k *Keeper) each(ctx context.Context, query catalog.Query, f func(*catalog.Answer) error) error {
	q := blocking.Query{Do: k.readLocal, Read: messages.Read{Query: query, Wait: idle}}
	for resp := range q.Responses(ctx) {
		if resp.Code != messages.OK {
			return readError(resp)
		}
		if err := f(resp.Answer); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// read returns the present value of a query, and its index.
func read[T any](ctx context.Context, k *Keeper, q catalog.Query) (v T, index uint64, err error) {
	a, err := k.ask(ctx, q, 0)
	if err != nil {
		return v, 0, err
	}
	return a.Value.(T), max(1, a.Index), nil
}

func (k *Keeper) peerings(ctx context.Context, name string) ([]*catalog.Peering, error) {
	all, _, err := read[[]*catalog.Peering](ctx, k, &catalog.PeeringsQuery{Name: name, Secrets: true})
	return all, err
}

// peering returns one; nil: there is none.
func (k *Keeper) peering(ctx context.Context, name string) (*catalog.Peering, error) {
	all, err := k.peerings(ctx, name)
	if err != nil || len(all) == 0 {
		return nil, err
	}
	return all[0], nil
}

// errRace says that something else changed the state at the same time.
var errRace = errors.New("the peering was changed concurrently: try again")

func (k *Keeper) write(ctx context.Context, c catalog.Command) error {
	resp, err := k.propose(ctx, c)
	if err != nil {
		return err
	}
	return resp.Failure(errRace)
}

func (k *Keeper) propose(ctx context.Context, c catalog.Command) (*messages.Response, error) {
	if err := catalog.Prepare(c); err != nil {
		return nil, err
	}
	req := &messages.Request{Trusted: true, Command: messages.AppendCommand(nil, c)}
	switch c.(type) {
	case *catalog.WriteImported, *catalog.WriteTrust:
		req.At = k.cfg.Self() // at the next leader, it could overwrite what that one has imported since
	}
	return k.servers.Do(ctx, req), nil
}

// Do carries out a procedure at the leader.
func (k *Keeper) Do(ctx context.Context, p messages.Procedure) *messages.Response {
	reply, err := &messages.Reply{}, errors.New("a peering needs a name")
	switch p := p.(type) {
	case *messages.MakePeeringToken:
		if p.Peer != nil {
			reply.Token, err = k.makeToken(ctx, p.Peer)
		}
	case *messages.EstablishPeering:
		if p.Peer != nil {
			err = k.establish(ctx, p.Peer)
		}
	case *messages.PeerLinks:
		reply.Links, err = k.Links(), nil
	}
	if err != nil {
		return messages.ResponseOf(err)
	}
	return &messages.Response{Reply: reply}
}

// Links describes the connections to other clusters, and why some were lost. Only the leader has any.
func (k *Keeper) Links() (list []messages.PeerLink) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, l := range k.links {
		list = append(list, l.describe())
	}
	for name, why := range k.failed {
		if k.links[name] == nil {
			list = append(list, messages.PeerLink{Name: name, Error: why})
		}
	}
	slices.SortFunc(list, func(a, b messages.PeerLink) int { return cmp.Compare(a.Name, b.Name) })
	return list
}

// makeToken makes a token for a new peering, or another one for a peering whose other side dials.
func (k *Keeper) makeToken(ctx context.Context, r *messages.PeerRequest) (string, error) {
	if err := catalog.CheckPeerName(r.Name); err != nil {
		return "", err
	}
	domain, roots, err := k.identity(ctx)
	if err != nil {
		return "", err
	}
	addresses, err := k.addresses(ctx)
	if err != nil && len(r.Addresses) == 0 {
		return "", err
	}
	p, err := k.peering(ctx, r.Name)
	switch {
	case err != nil:
		return "", err
	case p == nil:
		p = &catalog.Peering{Name: r.Name, State: catalog.PeeringPending}
		if p.ID, err = k.newID(ctx); err != nil {
			return "", err
		}
	case p.Dials():
		return "", fmt.Errorf("this cluster is already the dialing side of the peering %q: delete that peering first",
			r.Name)
	case p.State == catalog.PeeringTerminated:
		p.State, p.Key = catalog.PeeringPending, ""
	}
	if r.Meta != nil {
		p.Meta = r.Meta
	}
	t := &token{CA: roots, ManualServerAddresses: r.Addresses, ServerAddresses: addresses, ServerName: k.serverName(domain), PeerID: p.ID,
		EstablishmentSecret: newSecret(), Remote: catalog.PeerPlace{Datacenter: k.cfg.Datacenter}}
	p.Token = fingerprint(t.EstablishmentSecret)
	return t.encode(), k.write(ctx, &catalog.WritePeering{Peering: *p})
}

// identity is what the certificates of this cluster have in common, and the roots that they lead to.
func (k *Keeper) identity(ctx context.Context) (domain string, roots []string, err error) {
	all, _, err := read[[]*catalog.Root](ctx, k, &catalog.RootsQuery{})
	if err != nil {
		return "", nil, err
	}
	for _, r := range all {
		if roots = append(roots, r.RootCert); r.Active {
			domain = authority.TrustDomain(r.ExternalTrustDomain)
		}
	}
	if domain == "" {
		return "", nil, errors.New("the mesh CA is not initialized yet: try again in a moment")
	}
	return domain, roots, nil
}

func (k *Keeper) serverName(trustDomain string) string {
	return catalog.PeeringServer(k.cfg.Datacenter, trustDomain)
}
