package authority

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"concord/ca"
	"concord/ca/expiry"
	"concord/catalog"
	"concord/wire"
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

	mu    sync.Mutex
	known map[string]*held
}

// held is a certificate that the agent has.
type held struct {
	leaf    *Leaf
	root    string        // the active one when it was signed
	renewAt time.Time     // when the agent asks for the next one
	next    chan struct{} // closed when there is another one
	used    time.Time
	end     expiry.Certificate
}

const (
	maxLeafs = 4096
	// rootSpread is the time in which all services get new certificates after the authority got another root.
	rootSpread = 30 * time.Second
	// leafRetry is the pause after a failure, while the old certificate is still good.
	leafRetry   = 30 * time.Second
	signTimeout = 10 * time.Second
)

// NewLeafs returns the certificates of an agent, which has none yet.
func NewLeafs(servers Servers, roots *Roots) *Leafs {
	return &Leafs{roots: roots, sign: servers, known: map[string]*held{}}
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
		alarm := time.NewTimer(min(end.Sub(now), max(h.renewAt.Sub(now), 0)))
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
		if old.root != active.ID {
			soon := time.Now()
			// After a restore its root may be gone, so that nobody trusts the certificate.
			if slices.ContainsFunc(roots.List, func(r *catalog.Root) bool { return r.ID == old.root }) {
				soon = soon.Add(rand.N(rootSpread))
			}
			if old.root = active.ID; soon.Before(old.renewAt) {
				old.renewAt = soon
			}
		}
		old.used, h = time.Now(), *old
	}
	l.mu.Unlock()
	if h.leaf != nil && time.Now().Before(h.renewAt) {
		return h, changed, nil
	}
	made := l.asking.DoChan(service, func() (any, error) {
		next, err := l.renew(ctx, token, service, active)
		l.count(service, err)
		return next, err
	})
	select {
	case <-ctx.Done():
		return h, nil, ctx.Err()
	case res := <-made:
		if res.Err == nil {
			return *res.Val.(*held), changed, nil
		}
		if h.leaf == nil || time.Now().After(h.leaf.ValidBefore) {
			return h, nil, res.Err
		}
		h.renewAt = time.Now().Add(leafRetry)
		l.postpone(service, h.renewAt)
		return h, changed, nil
	}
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
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), signTimeout) // others may wait for it, too
	defer cancel()
	own, err := ca.Request(keyOf(root))
	if err != nil {
		return nil, err
	}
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
	life := time.Until(cert.NotAfter)
	h := &held{leaf: leaf, root: root.ID, renewAt: time.Now().Add(life*6/10 + rand.N(life*3/10+1)),
		next: make(chan struct{}), used: time.Now(), end: expiry.Of(expiry.Leaf, "service", service, cert)}
	h.end.AutoRenewable = true
	copied := *h
	l.keep(service, h)
	return &copied, nil
}

// keyOf is the kind of key that a service gets. Envoys accept no other elliptic curve from each other, whatever the
// root has.
func keyOf(root *catalog.Root) ca.KeyKind {
	if root.PrivateKeyType == ca.EC {
		return ca.KeyKind{Type: ca.EC, Bits: 256}
	}
	return ca.KeyKind{Type: root.PrivateKeyType, Bits: root.PrivateKeyBits}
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
