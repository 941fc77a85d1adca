package peering

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"concord/ca"
	"concord/catalog"
	"concord/internal/sleep"
	"concord/transport/network"
)

// errEnded says that the other cluster has deleted the peering.
var errEnded = errors.New("the other cluster has deleted the peering")

// dial keeps a connection to another cluster, until the context ends or the peering has another key.
func (k *Keeper) dial(ctx context.Context, name, key string) {
	for wait := k.cfg.Retry; ctx.Err() == nil; {
		p, err := k.peering(ctx, name)
		if err == nil && (p == nil || p.Key != key) {
			return
		}
		begun := time.Now()
		if err == nil {
			err = k.connect(ctx, p)
		}
		if errors.Is(err, errEnded) && k.terminate(ctx, name, key) == nil {
			return
		}
		if ctx.Err() != nil {
			return
		}
		k.note(name, err)
		if wait = min(2*wait, longest*k.cfg.Retry); time.Since(begun) > longest*k.cfg.Retry {
			wait = k.cfg.Retry
		}
		sleep.For(ctx, wait/2+rand.N(wait/2))
	}
}

// note remembers why a cluster cannot be reached, and tells the log.
func (k *Keeper) note(name string, err error) {
	k.log.Warn("peering: lost the connection to the peer, will retry", "peer", name, "error", err)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.failed[name] = fmt.Sprint(err)
}

func (k *Keeper) connect(ctx context.Context, p *catalog.Peering) error {
	conn, welcome, err := k.call(ctx, p, "")
	if err != nil {
		return err
	}
	defer conn.Close()
	return k.converse(ctx, conn, p, welcome)
}

const (
	callTime  = 5 * time.Second // for each server
	answering = 10 * time.Second
)

// errElsewhere says that another server may go on.
var errElsewhere = errors.New("the server that responded is not the leader")

// rounds is how often each address is asked. Behind that of a mesh gateway, another server may answer the next time.
const rounds = 7

// call asks one server of another cluster after the other, until one goes on.
func (k *Keeper) call(ctx context.Context, p *catalog.Peering, secret string) (conn *wire, welcome *frame, err error) {
	roots := x509.NewCertPool()
	for _, pem := range p.PeerCAPems {
		roots.AppendCertsFromPEM([]byte(pem))
	}
	d := network.Dialer{Network: k.cfg.Network, Timeout: callTime, TLS: &tls.Config{RootCAs: roots,
		ServerName: p.PeerServerName, NextProtos: []string{Protocol}, MinVersion: tls.VersionTLS13}}
	err = errors.New("no server address is known")
	for again, round := true, 0; again && round < rounds; round++ {
		again = false
		for _, address := range p.PeerServerAddresses {
			conn, welcome, err = k.hello(ctx, &d, address, &frame{Peering: p.PeerID, Token: secret, Key: p.Key,
				Datacenter: k.cfg.Datacenter})
			if err == nil || errors.Is(err, errEnded) || ctx.Err() != nil {
				return conn, welcome, err
			}
			again = again || errors.Is(err, errElsewhere)
		}
	}
	return nil, nil, err
}

func (k *Keeper) hello(ctx context.Context, d *network.Dialer, address string, hello *frame) (*wire, *frame, error) {
	timed, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	raw, err := d.DialContext(timed, "tcp", address)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot reach the servers of the other cluster: %w", err)
	}
	conn := &wire{Conn: raw}
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	err = conn.send(hello)
	var welcome *frame
	if err == nil {
		welcome, err = conn.receive(maxFrame, answering)
	}
	switch {
	case err != nil:
	case welcome.Ended:
		err = errEnded
	case welcome.Elsewhere:
		err = fmt.Errorf("%w: %.200q", errElsewhere, welcome.Refused)
	case welcome.Refused != "":
		err = fmt.Errorf("the other cluster refused: %.200q", welcome.Refused)
	default:
		return conn, welcome, nil
	}
	conn.Close()
	return nil, nil, err
}

// terminate keeps the peering, so that its user learns what happened. What the other cluster showed goes. One with
// another key has begun since.
func (k *Keeper) terminate(ctx context.Context, name, key string) error {
	p, err := k.peering(ctx, name)
	if err != nil || p == nil || p.Key != key {
		return err
	}
	k.cfg.Log.Info("peering: the other cluster has deleted the peering", "peer", name)
	p.State, p.Key, p.Token = catalog.PeeringTerminated, "", ""
	return k.write(ctx, &catalog.WritePeering{Peering: *p})
}

// Serve takes a connection of another cluster, and returns at once.
func (k *Keeper) Serve(conn net.Conn) {
	select {
	case k.pending <- struct{}{}:
		go k.serve(&wire{Conn: conn})
	default:
		conn.Close()
	}
}

func (k *Keeper) serve(conn *wire) {
	defer conn.Close()
	defer context.AfterFunc(k.ctx, func() { conn.Close() })()
	late := time.AfterFunc(answering, func() { conn.Close() })
	hello, err := conn.receive(maxHello, answering)
	var p *catalog.Peering
	answer := &frame{Refused: "the message is not a peering handshake"}
	if err == nil {
		p, answer = k.admit(hello)
	}
	stopped := late.Stop()
	<-k.pending
	if !stopped || conn.send(answer) != nil || p == nil {
		return
	}
	if err = k.converse(k.ctx, conn, p, hello); errors.Is(err, errEnded) {
		err = k.terminate(k.ctx, p.Name, p.Key)
	}
	if err != nil && k.ctx.Err() == nil {
		k.note(p.Name, err)
	}
}

// admit finds the peering that another cluster names, if it knows the secret, and says what to answer.
func (k *Keeper) admit(hello *frame) (*catalog.Peering, *frame) {
	if !k.cfg.Leads() {
		return nil, &frame{Refused: "this server is not the leader: try the other servers", Elsewhere: true}
	}
	all, _, err := k.peerings(k.ctx, "", 0, 0)
	if err != nil {
		return nil, &frame{Refused: "this server cannot read its state: try again", Elsewhere: true}
	}
	i := slices.IndexFunc(all, func(p *catalog.Peering) bool { return p.ID == hello.Peering && !p.Dials() })
	if i < 0 {
		return nil, &frame{Ended: true}
	}
	p := all[i]
	switch {
	case matches(hello.Key, p.Key):
	case matches(hello.Token, p.Token) && hello.Key != "":
		p.Token, p.Key, p.State = "", fingerprint(hello.Key), catalog.PeeringActive
		p.Remote.Datacenter = hello.Datacenter
		if err := k.write(k.ctx, &catalog.WritePeering{Peering: *p}); err != nil {
			return nil, &frame{Refused: err.Error()}
		}
		if p, err = k.peering(k.ctx, p.Name); err != nil || p == nil {
			return nil, &frame{Ended: err == nil, Refused: "try again"}
		}
	default:
		k.log.Warn("peering: refused a peer with a wrong secret", "peer", p.Name)
		return nil, &frame{Refused: "the peering token was already used, or is not the newest one: generate a new one"}
	}
	answer, err := k.about()
	if err != nil {
		return nil, &frame{Refused: err.Error()}
	}
	return p, answer
}

// about tells the other cluster how to reach this one from now on, and how to know its services.
func (k *Keeper) about() (*frame, error) {
	domain, roots, err := k.identity(k.ctx)
	if err != nil {
		return nil, err
	}
	addresses, _ := k.addresses(k.ctx) // without any, the other cluster keeps those that it has
	return &frame{Datacenter: k.cfg.Datacenter, Roots: roots, Addresses: addresses, TrustDomain: domain}, nil
}

// TLS is for connections of other clusters. Its certificate is signed by the authority of the cluster, whose root is in
// the token.
func (k *Keeper) TLS(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	k.signing.Lock()
	defer k.signing.Unlock()
	if c := k.cert; c == nil || time.Since(c.Leaf.NotBefore) > c.Leaf.NotAfter.Sub(c.Leaf.NotBefore)/2 ||
		!k.certifies(hello.Context(), c) {
		cert, err := k.newCertificate(hello.Context())
		if err != nil {
			return nil, err
		}
		k.cert, k.verified = cert, ""
	}
	return &tls.Config{Certificates: []tls.Certificate{*k.cert}, NextProtos: []string{Protocol},
		MinVersion: tls.VersionTLS13}, nil
}

func (k *Keeper) newCertificate(ctx context.Context) (*tls.Certificate, error) {
	own, err := ca.Request(ca.KeyKind{})
	if err != nil {
		return nil, err
	}
	pem, err := k.cfg.Sign(ctx, own.Cert, func(trustDomain string) ca.Leaf {
		return ca.Leaf{DNS: []string{k.serverName(trustDomain)}, Server: true}
	})
	if err != nil {
		return nil, err
	}
	cert, err := tls.X509KeyPair([]byte(pem), own.Key)
	return &cert, err
}
