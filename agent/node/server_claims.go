package node

import (
	"maps"
	"time"

	"concord/agent/wire"
	"concord/swim"
	"concord/transport"
)

// serverClaims says which servers have proven to this one who they are. In a closed cluster every client agent has the
// gossip key, and could claim there to be a server. So this server asks at the claimed address. Only a server has the
// certificate that the connection needs (transport/certs).
type serverClaims struct {
	timer // of the next questions to those that could not prove it
	anyRole
	s      *server
	claims map[serverClaim]claimState
}

// serverClaim is what gossip says of a server.
type serverClaim struct {
	id, name string
	addr     transport.Addr
}

type claimState uint8

const (
	unproven claimState = iota // the question is under way
	refuted                    // another one answered, or nobody with a certificate
	genuine
)

const (
	maxClaims  = 256 // claims, because members can make up many
	claimRetry = 5 * time.Second
)

func newServerClaims(s *server) *serverClaims {
	return &serverClaims{timer: timer{never}, s: s, claims: map[serverClaim]claimState{}}
}

// isServer tells whether a live member is a server, if it says so. The answer may be known later.
func (n *Node) isServer(m swim.Member) bool {
	info, claims := n.cfg.serverOf(m)
	if !n.cfg.Closed || n.server == nil || !claims || !m.State.IsLive() || m.Name == n.cfg.Name {
		return true
	}
	return n.server.claims.of(serverClaim{info.ID, info.Name, info.Addr}) == genuine
}

// of returns what is known of a claim, and asks if that is nothing yet.
func (v *serverClaims) of(c serverClaim) claimState {
	known, asked := v.claims[c]
	if asked || len(v.claims) >= maxClaims {
		v.by(v.s.n.now + claimRetry)
		return known
	}
	v.claims[c] = unproven
	v.s.n.askAt(c.addr, &wire.WhoAreYou{}, claimRetry, func(resp *wire.Response) { v.answered(c, resp) })
	return unproven
}

func (v *serverClaims) answered(c serverClaim, resp *wire.Response) {
	n := v.s.n
	if resp.Code == wire.OK && resp.Reply != nil && len(resp.Reply.Servers) == 1 &&
		resp.Reply.Servers[0].ID == c.id && resp.Reply.Servers[0].Node == c.name {
		v.claims[c] = genuine
		n.gossipChanged(n.lan)
		return
	}
	v.claims[c] = refuted
	v.by(n.now + claimRetry)
	if n.roster.reports.due(n.now, c.id) {
		n.log(Warn, "server", "a member claims to be a server, but has not authenticated with a server certificate",
			"member", c.name, "address", string(c.addr))
	}
}

// tick forgets the claims that nobody has proven. Those that gossip still has lead to new questions.
func (v *serverClaims) tick() {
	v.at = never
	before := len(v.claims)
	full := before >= maxClaims
	maps.DeleteFunc(v.claims, func(_ serverClaim, is claimState) bool { return is == refuted || full })
	if len(v.claims) < before {
		v.s.n.gossipChanged(v.s.n.lan)
	}
}
