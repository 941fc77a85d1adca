package node

import (
	"slices"
	"time"

	"concord/agent/node/forward"
	"concord/agent/wire"
	"concord/catalog"
)

// initialToken holds the calls with the initial management token while the leader is about to create it. Servers
// report a leader some commits before that, and scripts use the token as soon as they do. No other token waits.
type initialToken struct {
	wait  time.Duration // ACLConfig.InitialWait
	calls *forward.Forwarder
	read  func(*catalog.Client, catalog.Query, func(*ReadTask)) // reads.own
	now   func() time.Duration

	awaited string // its fingerprint; empty: there is none, or the state has had it
	// The token never comes if the leader has another setting, so calls wait only for a while in each term.
	term  uint64
	until time.Duration
}

func newInitialToken(s *server, disk *Disk) initialToken {
	k := initialToken{wait: s.n.cfg.ACL.InitialWait, calls: s.n.calls, read: s.reads.own,
		now: func() time.Duration { return s.n.now }}
	if token := s.n.cfg.initialToken(); k.wait > 0 && !slices.Contains(disk.InitialTokens, token) {
		k.awaited = token
	}
	return k
}

// initialToken is the fingerprint of the token that this datacenter's leader creates; empty: it creates none.
func (c *Config) initialToken() string {
	if !c.ACL.Enabled || c.ACL.InitialManagement == "" || c.copiesACLs() {
		return ""
	}
	return catalog.Fingerprint(c.ACL.InitialManagement)
}

// holds tells whether a call has to wait for the token. term is that of the present leader.
func (k *initialToken) holds(c *call, term uint64) bool {
	if k.awaited == "" || c.Req.Token != k.awaited || c.Req.Trusted {
		return false
	}
	if k.term != term {
		k.term, k.until = term, k.now()+k.wait
		// The token may exist without a record of it, as one that an earlier release has created.
		k.read(nil, &catalog.TokensQuery{Secret: k.awaited}, func(t *ReadTask) {
			if t.Response.Code == wire.OK && len(t.Response.Answer.Value.([]*catalog.Token)) > 0 {
				k.release()
			}
		})
	}
	return k.now() < k.until
}

// touched looks for the token among the changes that were applied.
func (k *initialToken) touched(topics []catalog.Topic) {
	if k.awaited != "" && slices.Contains(topics, catalog.Topic{Kind: catalog.TopicToken, Name: k.awaited}) {
		k.release()
	}
}

// release ends the waiting for good.
func (k *initialToken) release() {
	if k.awaited = ""; k.now() < k.until {
		k.calls.WakeSoon()
	}
}

// TokenMayCome reports whether a response from this server's state refuses a token that the node may still get. The
// driver then has to give the request to the node. Any goroutine may call it.
func (n *Node) TokenMayCome(req *wire.Request, resp *wire.Response) bool {
	return resp.Why() == wire.ReasonUnknownToken &&
		(n.cfg.copiesACLs() || req.Token != "" && req.Token == n.cfg.initialToken())
}
