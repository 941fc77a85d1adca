package authority

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"concord/agent/internal/expiry"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/ca"
	"concord/internal/sys/sleep"
)

// Leaf is the certificate of a service with its key (/v1/agent/connect/ca/leaf).
type Leaf struct {
	SerialNumber            string
	CertPEM                 string // with the certificates that lead to a root
	PrivateKeyPEM           string
	Service, ServiceURI     string
	ValidAfter, ValidBefore time.Time
	catalog.RaftIndex
}

// Leafs are the certificates of an agent's services. The agent makes their keys, and forgets them when it ends. It does
// not know who may have which: its callers ask for that each time.
type Leafs struct {
	roots  *Roots
	sign   Servers
	asking singleflight.Group
	turns  *turns

	mu    sync.Mutex
	known map[string]*held
}

// held is a certificate that the agent has.
type held struct {
	leaf     *Leaf
	root     string        // the active one when it was signed
	cluster  string        // whose trust domain it has
	renewAt  time.Time     // when the agent asks for the next one
	next     chan struct{} // closed when there is another one
	used     time.Time
	failures int // of renewals, since it was signed or the root changed
	end      expiry.Certificate
}

const (
	maxLeafs = 4096
	// rootSpread is the time in which all services get new certificates after the authority got another root.
	rootSpread = 30 * time.Second
	// The pause after a failure grows from leafRetryMin to leafRetry, while the old certificate has not expired.
	leafRetryMin = time.Second
	leafRetry    = 30 * time.Second
	signTimeout  = 10 * time.Second
)

// NewLeafs returns the certificates of an agent, which has none yet.
func NewLeafs(servers Servers, roots *Roots) *Leafs {
	return &Leafs{roots: roots, sign: servers, turns: newTurns(), known: map[string]*held{}}
}

// Get returns the certificate of a service once its index is greater than after, or after a time. The token is the
// fingerprint of the caller's. known tells that the agent had the certificate already.
func (l *Leafs) Get(ctx context.Context, token, service string, after uint64, wait time.Duration) (leaf *Leaf,
	known bool, err error) {
	if err := checkSubject(service); err != nil {
		return nil, false, err
	}
	end := time.Now().Add(wait)
	for first := true; ; first = false {
		h, changed, err := l.fresh(ctx, token, service)
		if err != nil {
			return nil, false, err
		}
		now := time.Now()
		if h.leaf.ModifyIndex > after || !now.Before(end) {
			return h.leaf, first && after > 0 && h.leaf.ModifyIndex > after, nil
		}
		alarm := time.NewTimer(min(end.Sub(now), sleep.Toward(h.renewAt)))
		select {
		case <-ctx.Done():
			alarm.Stop()
			return nil, false, ctx.Err()
		case <-h.next:
		case <-changed:
		case <-alarm.C:
		}
		alarm.Stop()
	}
}

// fresh is a certificate that need not be renewed yet, and a channel that is closed when the roots change.
func (l *Leafs) fresh(ctx context.Context, token, service string) (h held, changed <-chan struct{}, err error) {
	roots, changed, err := l.roots.Now(ctx)
	if err != nil {
		return h, nil, err
	}
	active := activeOf(roots.List)
	if active == nil {
		return h, nil, errNone
	}
	l.mu.Lock()
	if old := l.known[service]; old != nil {
		if old.root != active.ID || old.cluster != active.ExternalTrustDomain {
			var spread time.Duration
			// After a restore its root or its trust domain may be gone, so that nobody trusts the certificate.
			if old.cluster == active.ExternalTrustDomain &&
				slices.ContainsFunc(roots.List, func(r *catalog.Root) bool { return r.ID == old.root }) {
				spread = rand.N(rootSpread)
			}
			old.root, old.cluster, old.failures = active.ID, active.ExternalTrustDomain, 0
			old.renewAt = time.Now().Add(min(spread, sleep.Left(old.renewAt)))
		}
		old.used, h = time.Now(), *old
	}
	l.mu.Unlock()
	if h.leaf != nil && sleep.Left(h.renewAt) > 0 {
		return h, changed, nil
	}
	h, err = l.replace(ctx, token, service, active, h)
	return h, changed, err
}

// replace returns the next certificate of a service. If that fails or takes long, an old certificate that is still valid
// stands in for it.
func (l *Leafs) replace(ctx context.Context, token, service string, root *catalog.Root, old held) (held, error) {
	valid := func() bool { return old.leaf != nil && !time.Now().After(old.leaf.ValidBefore) }
	ask := func() (any, error) {
		var next *held
		err := l.turns.take(ctx, func() (err error) {
			next, err = l.renew(ctx, token, service, root)
			l.count(service, err)
			return err
		})
		return next, err
	}
	for made, late := l.asking.DoChan(service, ask), time.After(signTimeout); ; {
		select {
		case <-ctx.Done():
			return old, ctx.Err()
		case <-late:
			if valid() {
				return old, nil
			}
		case res := <-made:
			switch {
			case res.Err == nil:
				return *res.Val.(*held), nil
			case errors.Is(res.Err, errLeft): // that was another caller, or else ctx has ended
				made = l.asking.DoChan(service, ask)
			case !valid():
				return old, res.Err
			default:
				old.renewAt = time.Now().Add(min(retryAfter(old.failures), time.Until(old.leaf.ValidBefore)))
				l.postpone(service, old.renewAt)
				return old, nil
			}
		}
	}
}

// retryAfter is the pause after a failure that follows some others. It is random, because a rate limit refuses many
// services at once.
func retryAfter(failures int) time.Duration {
	pause := min(leafRetryMin<<min(failures, 8), leafRetry)
	return pause - rand.N(pause/2)
}

// renewAfter is how long the agent keeps a new certificate. Its clock may be far from that of the servers, so a
// certificate can seem to last longer than it does, or to have expired already. The next one would be no better then.
func renewAfter(cert *x509.Certificate) time.Duration {
	life := min(time.Until(cert.NotAfter), cert.NotAfter.Sub(cert.NotBefore))
	if life <= 0 {
		return leafRetry - rand.N(leafRetry/2)
	}
	return max(life/10*6+rand.N(life/10*3+1), leafRetryMin)
}

func (l *Leafs) postpone(service string, at time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if h := l.known[service]; h != nil {
		h.renewAt = at
	}
}

// Renew replaces the certificate of a service now, because another one would say something else.
func (l *Leafs) Renew(service string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if h := l.known[service]; h != nil {
		h.renewAt = time.Now()
		close(h.next)
		h.next = make(chan struct{})
	}
}

// renew gets a certificate for a new key.
func (l *Leafs) renew(ctx context.Context, token, service string, root *catalog.Root) (*held, error) {
	kind := keyBelow(root)
	if kind.Type == ca.EC {
		kind.Bits = 256 // Envoys accept no other elliptic curve from each other, whatever the root has
	}
	own, err := ca.Request(kind)
	if err != nil {
		return nil, err
	}
	// The timeout starts here, because a busy host can take longer than that to make an RSA key.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), signTimeout) // others may wait for it, too
	defer cancel()
	resp := l.sign.Do(ctx, &wire.Request{Token: token, Procedure: &wire.SignLeaf{Signing: &wire.Signing{
		Request: string(own.Cert), Subject: service}}})
	if resp.Code != wire.OK {
		return nil, &Refusal{resp}
	}
	cert, err := ca.Parse([]byte(resp.Reply.Certificate))
	if err != nil {
		return nil, err
	}
	if len(cert.URIs) != 1 {
		return nil, errors.New("the servers signed a certificate that names no service")
	}
	leaf := &Leaf{SerialNumber: ca.Hex(cert.SerialNumber.Bytes()), CertPEM: resp.Reply.Certificate,
		PrivateKeyPEM: string(own.Key), Service: service, ServiceURI: cert.URIs[0].String(), ValidAfter: cert.NotBefore,
		ValidBefore: cert.NotAfter}
	h := &held{leaf: leaf, root: root.ID, cluster: root.ExternalTrustDomain, renewAt: time.Now().Add(renewAfter(cert)),
		next: make(chan struct{}), used: time.Now(), end: expiry.Of(expiry.Leaf, "service", service, cert)}
	h.end.AutoRenewable = true
	copied := *h
	l.keep(service, h)
	return &copied, nil
}

// keep replaces the certificate of a service, and tells those who wait for the next one.
func (l *Leafs) keep(service string, h *held) {
	l.mu.Lock()
	defer l.mu.Unlock()
	// The index is a time, so that it grows even over a restart of the agent.
	index := uint64(time.Now().UnixMilli())
	h.leaf.RaftIndex = catalog.RaftIndex{CreateIndex: index, ModifyIndex: index}
	if old := l.known[service]; old != nil {
		index = max(index, old.leaf.ModifyIndex+1)
		h.leaf.RaftIndex = catalog.RaftIndex{CreateIndex: old.leaf.CreateIndex, ModifyIndex: index}
		close(old.next)
	} else if len(l.known) >= maxLeafs {
		l.drop()
	}
	l.known[service] = h
}

// drop forgets the certificate that nobody has wanted for the longest time.
func (l *Leafs) drop() {
	oldest := ""
	for service, h := range l.known {
		if oldest == "" || h.used.Before(l.known[oldest].used) {
			oldest = service
		}
	}
	close(l.known[oldest].next)
	delete(l.known, oldest)
}

// Refusal is an answer of the servers that is no certificate.
type Refusal struct{ Response *wire.Response }

func (r *Refusal) Error() string {
	return strings.TrimSpace(cmp.Or(r.Response.Err, "no server responded"))
}

// Denies tells whether an error says that the client lacks a permission, by the agent or by the servers.
func Denies(err error) bool {
	var refusal *Refusal
	var denied *catalog.Denied
	return errors.As(err, &denied) || errors.As(err, &refusal) && refusal.Response.Code == wire.Denied
}
