package node

import (
	"slices"
	"time"

	"concord/catalog"
	"concord/wire"
)

// initialToken holds the calls with the initial management token while the leader is about to create it. Servers
// report a leader some commits before that, and scripts use the token as soon as they do. No other token waits.
type initialToken struct {
	s       *server
	awaited string // its fingerprint; empty: there is none, or the state has had it
	// The token never comes if the leader has another setting, so calls wait only for a while in each term.
	term  uint64
	until time.Duration
}

func newInitialToken(s *server, disk *Disk) initialToken {
	k := initialToken{s: s}
	if token := s.n.cfg.initialToken(); s.n.cfg.ACL.InitialWait > 0 && !slices.Contains(disk.InitialTokens, token) {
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

// holds hands a call back to the forwarder if it has to wait, and reports whether it did.
func (k *initialToken) holds(c *call) bool {
	s := k.s
	if k.awaited == "" || c.Req.Token != k.awaited || c.Req.Trusted || s.leader == "" {
		return false
	}
	if k.term != s.term {
		k.term, k.until = s.term, s.n.now+s.n.cfg.ACL.InitialWait
		// The token may exist without a record of it, as one that an earlier release has created.
		s.reads.own(nil, &catalog.TokensQuery{Secret: k.awaited}, func(t *ReadTask) {
			if t.Response.Code == wire.OK && len(t.Response.Answer.Value.([]*catalog.Token)) > 0 {
				k.release()
			}
		})
	}
	if s.n.now >= k.until {
		return false
	}
	s.n.calls.Retry(c)
	return true
}

// touched looks for the token among the changes that were applied.
func (k *initialToken) touched(topics []catalog.Topic) {
	if k.awaited != "" && slices.Contains(topics, catalog.Topic{Kind: catalog.TopicToken, Name: k.awaited}) {
		k.release()
	}
}

// release ends the waiting for good.
func (k *initialToken) release() {
	if k.awaited = ""; k.s.n.now < k.until {
		k.s.n.calls.WakeSoon()
	}
}

// TokenMayCome reports whether a response from this server's state refuses a token that the node may still get. The
// driver then has to give the request to the node. Any goroutine may call it.
func (n *Node) TokenMayCome(req *wire.Request, resp *wire.Response) bool {
	return resp.Why() == wire.ReasonUnknownToken &&
		(n.cfg.copiesACLs() || req.Token != "" && req.Token == n.cfg.initialToken())
}
