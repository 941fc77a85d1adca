package pool

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"slices"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"concord/agent/node"
	"concord/swim"
)

// A move begins when Consul has lost its quorum. So a cluster that has Consul's agents in its catalog while Consul goes
// on is a rehearsal, and must not take them when Consul's servers are down for a while. DESIGN.md has the rules.

// savedRehearsal is what a server of a rehearsal remembers in place of the addresses of agents.
const savedRehearsal = "rehearsal\n"

var errRehearsal = errors.New("this cluster is a rehearsal, because Consul kept running after its snapshot: " +
	"to take over Consul's agents all the same, stop Consul's servers, set consul_agents = true on all servers of " +
	"this cluster, and restart them")

// Rehearsal tells whether this server stays out of the pool for good.
func (p *Pool) Rehearsal() bool { return p.rehearsal.Load() }

// TookOver tells whether this server has had the agents without a server of others, now or before a restart.
func (p *Pool) TookOver() bool { return p.resumed || p.settled.Load() }

// undecided tells whether this server may still turn out to be part of a rehearsal.
func (p *Pool) undecided() bool { return p.server.Wanted() == nil && !p.TookOver() && !p.Rehearsal() }

// followRehearsal takes over the finding of another server. This one may be new, or may not reach Consul.
func (p *Pool) followRehearsal(members []swim.Member) {
	found := func(m swim.Member) bool { return isLive(m) && m.Tags[node.TagRehearsal] != "" }
	if p.undecided() && slices.ContainsFunc(members, found) {
		p.rehearsal.Store(true)
	}
}

// noteRehearsal decides, after a search that has ended with this refusal, whether the cluster is a rehearsal.
func (p *Pool) noteRehearsal(refusal error) {
	if e, ok := errors.AsType[*mixed](refusal); ok && p.undecided() && p.consulGoesOn(e.server) {
		p.rehearsal.Store(true)
	}
}

// stayOut ends the searches of a rehearsal.
func (p *Pool) stayOut() {
	p.mu.Lock()
	p.refusal = nil // it would never be checked again
	p.mu.Unlock()
	p.changed.raise() // listen saves the finding, and tells the operator and the other servers
	p.withdraw(true, true)
}

// consulGoesOn tells whether Consul's servers in the pool of a server have a quorum. Gossip does not say how many
// voters there are, so they are asked for their leader. If they do not respond to that, two live servers count as a
// quorum: a move leaves only one.
func (p *Pool) consulGoesOn(server peer) bool {
	var consuls []peer
	for _, o := range p.scout(server.addr).peers {
		switch _, concord := o.tags[tagConcord]; {
		case !o.alive() || o.tags[tagRole] != roleServer:
		case !concord:
			consuls = append(consuls, o)
		case !p.isStranger(o) && o.name != p.cfg.Name: // this cluster has the agents, and Consul was started by mistake
			return false
		}
	}
	type finding struct{ led, mute bool }
	mute := 0
	for _, f := range each(some(consuls, maxNoted), func(o peer) finding {
		leader, err := p.askLeader(o)
		return finding{led: leader != "", mute: err != nil && p.strangerAt(o.addr, p.scout(o.addr))}
	}) {
		if f.led {
			return true
		} else if f.mute {
			mute++
		}
	}
	return mute > 1
}

const (
	// The first bytes of a connection to Consul's server port: for calls, and for TLS around them.
	plainCalls, withTLS = 0, 3
	// maxLeaderResponse bounds the response to Status.Leader in bytes.
	maxLeaderResponse = 1024
)

// askLeader returns the address of the leader that one of Consul's servers knows; empty: none. That needs no token.
func (p *Pool) askLeader(o peer) (leader string, err error) {
	ctx, cancel := context.WithTimeout(p.ctx, scoutTime)
	defer cancel() // which closes the connection
	dialer := p.server.Dialer()
	raw, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(o.addr.Addr().String(), o.tags[tagPort]))
	if err != nil {
		return "", err
	}
	context.AfterFunc(ctx, func() { raw.Close() })
	c := raw
	if secure := p.server.Certs().Outgoing(""); secure != nil {
		if _, err := raw.Write([]byte{withTLS}); err != nil {
			return "", err
		}
		c = tls.Client(raw, secure)
	}
	h := &codec.MsgpackHandle{}
	call := pack(map[string]any{"ServiceMethod": "Status.Leader", "Seq": 1}, h)
	if _, err := c.Write(slices.Concat([]byte{plainCalls}, call, pack(struct{}{}, h))); err != nil {
		return "", err
	}
	var header struct{ Error string }
	response := codec.NewDecoder(bufio.NewReader(io.LimitReader(c, maxLeaderResponse)), h)
	if err := response.Decode(&header); err != nil {
		return "", err
	}
	if header.Error != "" {
		return "", errors.New(header.Error)
	}
	err = response.Decode(&leader)
	return leader, err
}
