package peering

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"time"

	"concord/catalog"
	"concord/internal/ca"
	"concord/internal/sys/sleep"
	"concord/transport/network"
)

// errEnded says that the other cluster has deleted the peering.
var errEnded = errors.New("the other cluster has deleted the peering")

// dial keeps a connection to another cluster, until the context ends or the peering has another key.
func (k *Keeper) dial(ctx context.Context, name, key string) {
	lost, relay := "", false
	for wait := k.cfg.Retry; ctx.Err() == nil; {
		p, err := k.peering(ctx, name)
		if err == nil && (p == nil || p.Key != key) {
			return
		}
		if err == nil && !k.speaksForCluster() {
			err = errDeposed
		}
		begun := time.Now()
		if err == nil {
			lost, err = k.connect(ctx, *p, lost, relay)
		}
		if errors.Is(err, errEnded) && k.terminate(ctx, name, key) == nil {
			return
		}
		if ctx.Err() != nil {
			return
		}
		k.note(name, err)
		wait, relay = k.nextPause(wait, time.Since(begun), err), missesLeader(err)
		sleep.For(ctx, wait/2+rand.N(wait/2))
	}
}

// missesLeader tells whether the other cluster's leader has fallen silent, or was not found.
func missesLeader(err error) bool {
	return errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, errUnreachable) || errors.Is(err, errElsewhere)
}

// Bounds of the pause between two attempts, as multiples of Config.Retry.
const briefPause, longestPause = 2, 60

// nextPause follows an attempt that has failed after some time. It stays brief while no leader is found or a restore is
// awaited, because news may come at once. It grows after refusals, and after short connections, each of which transfers
// everything.
func (k *Keeper) nextPause(last, lasted time.Duration, err error) time.Duration {
	switch {
	case lasted > longestPause*k.cfg.Retry, errors.Is(err, os.ErrDeadlineExceeded):
		return k.cfg.Retry
	case missesLeader(err), errors.Is(err, errDeposed), errors.Is(err, errUnknown):
		return briefPause * k.cfg.Retry
	}
	return min(2*last, longestPause*k.cfg.Retry)
}

// note remembers why a cluster cannot be reached, and tells the log.
func (k *Keeper) note(name string, err error) {
	k.log.Warn("peering: lost the connection to the peer, will retry", "peer", name, "error", err)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.failed[name] = fmt.Sprint(err)
}

// connect holds one connection, and returns its address. The one that was lost before is tried last: its server may be
// frozen.
func (k *Keeper) connect(ctx context.Context, p catalog.Peering, lost string, relay bool) (address string, err error) {
	ordered := p
	ordered.PeerServerAddresses = putLast(p.PeerServerAddresses, lost)
	conn, welcome, err := k.call(ctx, &ordered, &frame{Relay: relay}, putLast(k.exits(ctx), lost))
	if err != nil {
		return lost, err
	}
	defer conn.Close()
	return conn.address, k.converse(ctx, conn, &p, welcome)
}

func putLast(all []string, one string) []string {
	if i := slices.Index(all, one); i >= 0 {
		return slices.Concat(all[:i], all[i+1:], all[i:i+1])
	}
	return all
}

const (
	callTime  = 5 * time.Second // for each server
	answering = 10 * time.Second
)

var (
	errElsewhere   = errors.New("the server that responded is not the leader")
	errUnreachable = errors.New("cannot reach the servers of the other cluster")
	errRefused     = errors.New("the other cluster refused")
)

// rounds is how often each address is asked. Behind that of a mesh gateway, another server may answer the next time.
const rounds = 7

// maxTries bounds how often one round dials a mesh gateway of this cluster.
const maxTries = 10

// call opens a connection to the leader of another cluster: through the exits of this one, or else directly.
func (k *Keeper) call(ctx context.Context, p *catalog.Peering, hello *frame, exits []string) (*wire, *frame, error) {
	d := k.dialer(p.PeerServerName, p.PeerCAPems)
	hello.Peering, hello.Key, hello.Datacenter = p.PeerID, p.Key, k.cfg.Datacenter
	// A gateway picks one of the peer's addresses for each connection, and it may reach only some of them.
	exits = slices.Repeat(exits, min(max(1, len(p.PeerServerAddresses)), maxTries))
	for begun := time.Now(); len(exits) > 0; {
		conn, welcome, err := k.findLeader(ctx, d, exits, hello)
		if final(ctx, err) || errors.Is(err, errUnknown) {
			return conn, welcome, err
		}
		if hello.Token == "" || time.Since(begun) > routeTime {
			k.log.Warn("peering: cannot reach the peer through the mesh gateways, so dialling it directly: "+
				"check that they run, and that their tokens have peering:read", "peer", p.Name, "error", err)
			break
		}
		sleep.For(ctx, routeTime/10)
	}
	return k.findLeader(ctx, d, p.PeerServerAddresses, hello)
}

// dialer connects to the servers of the cluster that has a name and some roots.
func (k *Keeper) dialer(serverName string, roots []string) *network.Dialer {
	trusted := x509.NewCertPool()
	for _, pem := range roots {
		trusted.AppendCertsFromPEM([]byte(ca.First(pem)))
	}
	return &network.Dialer{Network: k.cfg.Network, Timeout: callTime, TLS: &tls.Config{RootCAs: trusted,
		ServerName: serverName, NextProtos: []string{Protocol}, MinVersion: tls.VersionTLS13}}
}

// final tells whether no other server would give another result.
func final(ctx context.Context, err error) bool {
	return err == nil || errors.Is(err, errEnded) || errors.Is(err, errRefused) || ctx.Err() != nil
}

// findLeader asks one server after the other, until one goes on. Only addresses at which a follower
// responded are asked again, because one that is silent costs callTime.
func (k *Keeper) findLeader(ctx context.Context, d *network.Dialer, addresses []string, hello *frame) (*wire, *frame,
	error) {
	failure := errors.New("no server address is known")
	for range rounds {
		var again []string
		for conn, err := range reach(ctx, d, addresses) {
			var welcome *frame
			if err == nil {
				welcome, err = conn.introduce(ctx, hello)
			}
			switch {
			case err == nil:
				return conn, welcome, nil
			case final(ctx, err):
				return nil, nil, err
			case errors.Is(err, errElsewhere):
				again = append(again, conn.address)
			}
			// These two say more than a follower, or an address that is out of reach.
			if !errors.Is(failure, errProtocol) && !errors.Is(failure, errUnknown) {
				failure = err
			}
		}
		if errors.Is(failure, errUnknown) { // only a leader says so
			break
		}
		addresses = again
	}
	return nil, nil, failure
}

// introduce sends the first frame, and returns the response. After an error, the connection is closed.
func (w *wire) introduce(ctx context.Context, hello *frame) (*frame, error) {
	defer context.AfterFunc(ctx, func() { w.Close() })()
	err := w.send(hello)
	var welcome *frame
	if err == nil {
		welcome, err = w.receive(maxFrame, answering)
	}
	switch {
	case err != nil:
	case welcome.Ended:
		err = errEnded
	case welcome.Unknown:
		err = errUnknown
	case welcome.Elsewhere:
		err = fmt.Errorf("%w: %.200q", errElsewhere, welcome.Refused)
	case welcome.Refused != "":
		err = fmt.Errorf("%w: %.200q", errRefused, welcome.Refused)
	default:
		return welcome, nil
	}
	w.Close()
	return nil, err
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

// Take takes a connection if it is from another cluster, and tells at once whether it did.
func (k *Keeper) Take(conn net.Conn, s tls.ConnectionState) bool {
	if !Takes(s.ServerName, s.NegotiatedProtocol) {
		return false
	}
	select {
	case k.pending <- struct{}{}:
		if s.NegotiatedProtocol == Protocol {
			go k.serve(&wire{Conn: conn})
		} else {
			go k.refuseConsul(conn)
		}
	default:
		conn.Close()
	}
	return true
}

func (k *Keeper) serve(conn *wire) {
	defer conn.Close()
	defer context.AfterFunc(k.ctx, func() { conn.Close() })()
	late := time.AfterFunc(answering, func() { conn.Close() })
	hello, err := conn.receive(maxHello, answering)
	var p *catalog.Peering
	answer := &frame{Refused: "the message is not a peering handshake"}
	var leader *wire
	if err == nil {
		if leader, answer = k.introduceToLeader(*hello); leader != nil {
			defer leader.Close()
		} else {
			p, answer = k.admit(hello)
		}
	}
	stopped := late.Stop()
	<-k.pending
	if !stopped || conn.send(answer) != nil {
		return
	}
	if leader != nil {
		splice(conn, leader)
	}
	if p == nil {
		return
	}
	if hello.Token != "" {
		// The dialling side closes this connection, and opens one with its key. A link on this one could begin later,
		// and would then end the link on that one.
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
//
// The external addresses in a token count once it is used. This side keeps them in PeerServerAddresses, and announces
// them in place of its own.
func (k *Keeper) admit(hello *frame) (*catalog.Peering, *frame) {
	if !k.speaksForCluster() {
		return nil, &frame{Refused: "this server is not the leader: try the other servers", Elsewhere: true}
	}
	r, err := k.register(k.ctx)
	if err != nil {
		return nil, &frame{Refused: "this server cannot read its state: try again", Elsewhere: true}
	}
	i := slices.IndexFunc(r.all, func(p *catalog.Peering) bool { return p.ID == hello.Peering && !p.Dials() })
	if i < 0 {
		return nil, r.absent(hello.Peering)
	}
	p := r.all[i]
	switch {
	case matches(hello.Key, p.Key):
	case matches(hello.Token, p.Token) && hello.Key != "":
		if p.Key == "" {
			if err := k.checkDomain(k.ctx, p.Name, hello.Datacenter, hello.TrustDomain); err != nil {
				return nil, &frame{Refused: err.Error()}
			}
		}
		p.Token, p.Key, p.State = "", fingerprint(hello.Key), catalog.PeeringActive
		p.Remote.Datacenter, p.PeerServerAddresses = hello.Datacenter, hello.Addresses
		if err := k.write(k.ctx, &catalog.WritePeering{Peering: *p}); err != nil {
			return nil, &frame{Refused: err.Error(), Elsewhere: true} // it may have lost its leadership
		}
		if p, err = k.peering(k.ctx, p.Name); err != nil || p == nil {
			return nil, &frame{Ended: err == nil, Refused: "try again"}
		}
	default:
		k.log.Warn("peering: refused a peer with a wrong secret", "peer", p.Name)
		return nil, &frame{Refused: "the peering token was already used, or is not the newest one: generate a new one"}
	}
	answer, err := k.about(p.PeerServerAddresses)
	if err != nil {
		return nil, &frame{Refused: err.Error()}
	}
	return p, answer
}

// TLS is for connections of other clusters. Its certificate is signed by the authority of the cluster, whose root is in
// the token.
func (k *Keeper) TLS(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	select {
	case k.signing <- struct{}{}:
		defer func() { <-k.signing }()
	case <-k.ctx.Done():
		return nil, k.ctx.Err()
	}
	if c := k.cert; c == nil || time.Since(c.Leaf.NotBefore) > c.Leaf.NotAfter.Sub(c.Leaf.NotBefore)/2 ||
		!k.certifies(hello.Context(), c) {
		cert, err := k.newCertificate(hello.Context())
		if err != nil {
			return nil, err
		}
		k.cert, k.verified = cert, ""
	}
	return &tls.Config{Certificates: []tls.Certificate{*k.cert}, NextProtos: []string{Protocol, "h2"},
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
