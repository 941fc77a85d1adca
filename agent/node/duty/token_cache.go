package duty

import (
	"cmp"
	"slices"
	"time"

	"concord/agent/wire"
	"concord/catalog"
)

// TokenCache keeps the tokens of the primary datacenter that clients use here, if this datacenter does not replicate
// all tokens. The first request with such a token waits until the leader has fetched it and written it to the log, so
// all servers authorize its client alike. The leader then refreshes it periodically. While the primary datacenter is
// unreachable, cached tokens stay as they are, or are deleted (Config.DenyWhenDown).
//
// A secondary that cannot replicate for want of a token does the same, and caches each token's policies and roles with
// it. Otherwise no operator could give it a replication token. The first comparison replaces all of these records.
//
// Either kind of secondary may still have former replicas. The leader refreshes these, too.
type TokenCache struct {
	base
	secondary Secondary
	replica   *ACLReplica
	primary   *PrimaryWatch
	backoff   backoff
	hashes    map[string]string // of the primary's tokens at the last refresh
	started   bool              // this leader refreshes the cache
	again     bool              // the next refresh comes at once, and does not trust hashes
	settled   primaryView       // at the start of the last complete refresh
	// stoppedAt is the accessor at which a refresh last failed. Later ones begin behind it, so each token gets its turn.
	stoppedAt string
	// begun is when the last refresh began, and reached when the primary datacenter last responded about a token.
	begun, reached time.Duration
	// failure is what clients get until failedUntil, after the primary datacenter did not respond.
	failure     *wire.Response
	failedUntil time.Duration
}

const (
	// RefusalTTL is how long a failed lookup is remembered. It is short, because a client may have just made the token.
	RefusalTTL = 2 * time.Second
	// LookupTimeout is how long a client waits for the primary datacenter.
	LookupTimeout = 5 * time.Second
	// MinTokenTTL is the shortest Config.TokenTTL. It bounds the requests to the primary datacenter, and leaves time for
	// a response from far away.
	MinTokenTTL = 2 * time.Second
	// maxDeleted bounds the tokens that one command deletes. Other writes wait meanwhile.
	maxDeleted = 1000
)

// InUse reports whether this server looks up unknown tokens in the primary datacenter at present.
func (c *TokenCache) InUse() bool { return c.cfg.CachesTokens || c.replica.lockedOut() }

// Fetch caches a token of the primary datacenter, which each token may read itself. done gets nil or a success if the
// state now has the token.
func (c *TokenCache) Fetch(l Leadership, token string, done func(*wire.Response)) {
	if l.Now() >= c.denyAt() && l.Now() < c.failedUntil {
		done(c.failure)
		return
	}
	c.lookUp(token, LookupTimeout, func(t *catalog.Token, resp *wire.Response) {
		if t == nil {
			done(Unresolved(resp))
			return
		}
		c.secondary.ReadApplied(&catalog.TokensQuery{Accessor: t.AccessorID}, func(stored *wire.Response) {
			if !c.InUse() { // replication has begun, and may have a later record
				done(nil)
				return
			}
			if stored.Code != wire.OK {
				done(stored)
				return
			}
			if old := tokenIn(stored); old != nil && !old.IsGuest() {
				l.Log(Warn, "acl", "rejected a token of the primary datacenter, "+
					"because a different token in this datacenter has the same accessor ID", "accessor", t.AccessorID)
				done(&wire.Response{Code: wire.Denied, Err: catalog.ErrNoToken.Error()})
				return
			}
			c.write(l, t.Guest(l.Wall(), nil), done)
		})
	})
}

// Unresolved is what clients get after a failed lookup of their token.
func Unresolved(resp *wire.Response) *wire.Response {
	if resp.Code == wire.Denied {
		return resp
	}
	code := wire.Failed
	if resp.Code == wire.Busy {
		code = wire.Busy // the client may retry
	}
	return &wire.Response{Code: code, Err: "this datacenter does not know the token, " +
		"and could not resolve it in the primary datacenter: " + cmp.Or(resp.Err, "no answer")}
}

// lookUp reads a token in the primary datacenter. then gets nil if no token there is valid here.
func (c *TokenCache) lookUp(token string, timeout time.Duration, then func(*catalog.Token, *wire.Response)) {
	read := &wire.Read{Query: &catalog.TokensQuery{Secret: token, Expanded: c.replica.lockedOut()}}
	req := &wire.Request{Read: read, Datacenter: c.cfg.Primary, Token: token, Timeout: timeout}
	c.s.Request(req, func(resp *wire.Response) {
		if _, leads := c.s.Leadership(); leads {
			resp, _ = c.primary.admit(resp)
		}
		if resp.Code == wire.OK || resp.Code == wire.Denied {
			c.reached = c.s.Now()
		} else {
			c.failure, c.failedUntil = Unresolved(resp), c.s.Now()+RefusalTTL
		}
		if t := tokenIn(resp); t != nil && !t.Local {
			then(t, resp)
			return
		}
		if resp.Code == wire.OK {
			resp = &wire.Response{Code: wire.Denied, Err: catalog.ErrNoToken.Error()}
		}
		then(nil, resp)
	})
}

func (c *TokenCache) Lead(l Leadership) {
	c.hashes, c.reached = map[string]string{}, l.Now() // a new leader may have no route there yet
	if c.started = c.InUse(); c.started {
		c.at = l.Now()
	}
}

func (c *TokenCache) Follow() { c.at, c.started = never, false }

// start is for a leader whose replication token the primary datacenter has just rejected.
func (c *TokenCache) start() {
	if c.reached = c.s.Now(); !c.started {
		c.at, c.started = c.s.Now(), true
	}
	c.recheck()
}

// recheck schedules a refresh of all tokens, because the state here or in the primary datacenter was replaced.
func (c *TokenCache) recheck() {
	c.secondary.ForgetRefusals()
	if c.again = true; c.at != never {
		c.by(c.s.Now())
	}
}

// Tick refreshes all global tokens. The anonymous token is one, unless this datacenter gave it permissions of its own.
func (c *TokenCache) Tick(l Leadership) {
	c.at, c.begun = never, l.Now()
	if c.again {
		c.hashes, c.again = nil, false
	}
	if !c.InUse() {
		c.started = false
		return
	}
	l.Read(&catalog.TokensQuery{Accessor: catalog.AnonymousID}, func(l Leadership, anonymous *wire.Response) {
		l.Read(&catalog.TokensQuery{Global: true}, func(l Leadership, global *wire.Response) {
			if global.Code != wire.OK {
				c.at = l.Now() + RetryDelay
				return
			}
			list := c.due(tokenIn(anonymous), global.Answer.Value.([]*catalog.Token))
			if c.backoff > 0 { // the primary did not respond the last time
				list = c.denyIfDown(l, list)
			}
			(&refresh{TokenCache: c, l: l, left: list, grants: map[string]bool{}}).begin()
		})
	})
}

// due puts the tokens of a refresh in order, and forgets the hashes of all others.
func (c *TokenCache) due(anonymous *catalog.Token, global []*catalog.Token) (list []*catalog.Token) {
	if anonymous != nil && !anonymous.IsGuest() && anonymous.Empty() {
		list = append(list, anonymous)
	}
	for _, t := range global {
		if t.IsGuest() || isReplica(t) {
			list = append(list, t)
		}
	}
	hashes, first := map[string]string{}, 0
	for i, t := range list {
		token := catalog.Fingerprint(t.SecretID)
		if hash, known := c.hashes[token]; known {
			hashes[token] = hash
		}
		if t.AccessorID == c.stoppedAt {
			first = i + 1
		}
	}
	c.hashes = hashes
	return slices.Concat(list[first:], list[:first])
}

// interval is the time between two refreshes. With DenyWhenDown, a second one fits in before the deletion.
func (c *TokenCache) interval() time.Duration {
	if c.cfg.DenyWhenDown {
		return c.cfg.TokenTTL / 2
	}
	return c.cfg.TokenTTL
}

// timeout is that of a request of a refresh.
func (c *TokenCache) timeout() time.Duration {
	timeout := min(LookupTimeout, c.interval())
	if left := c.denyAt() - c.s.Now(); left > 0 { // a silent primary datacenter must not delay the deletion
		timeout = min(timeout, left)
	}
	return timeout
}

// denyAt is when the cached tokens are deleted, unless the primary datacenter responds before.
func (c *TokenCache) denyAt() time.Duration {
	if c.cfg.DenyWhenDown {
		return c.reached + c.cfg.TokenTTL
	}
	return never
}

// denyIfDown deletes the tokens of a list once denyAt has come, and returns the rest. Their next use causes a
// new lookup. The anonymous token cannot be deleted, so it loses its permissions. It keeps them if the default policy
// is to allow, because its rules may forbid something. Replicas of a primary that has lost its data stay, because no
// lookup could bring them back. So do all replicas while any server is configured to replicate tokens: they exist to
// outlast the primary.
func (c *TokenCache) denyIfDown(l Leadership, list []*catalog.Token) (rest []*catalog.Token) {
	if l.Now() < c.denyAt() {
		return list
	}
	var gone []string
	replicates := c.cfg.ReplicatesTokens || c.secondary.OtherReplicatesTokens()
	for _, t := range list {
		switch {
		case t.AccessorID == catalog.AnonymousID && (!t.IsGuest() || c.cfg.DefaultAllow),
			isReplica(t) && (replicates || c.primary.kept().Keeps(t.RaftIndex)):
			rest = append(rest, t)
		case t.AccessorID == catalog.AnonymousID:
			c.write(l, new(AnonymousToken(l.Wall())), ignore)
		default:
			logDeletion(l, t, "the primary datacenter is unreachable, and acl.down_policy is deny")
			gone = append(gone, catalog.Fingerprint(t.SecretID))
		}
	}
	if len(gone) > 0 {
		l.Log(Warn, "acl", "the primary datacenter is unreachable: its tokens are rejected until it responds, "+
			"because acl.down_policy is deny", "tokens", len(gone))
	}
	for some := range slices.Chunk(gone, maxDeleted) {
		l.Propose(&catalog.CopyACL{Part: true, ACLChanges: catalog.ACLChanges{Gone: some}}, ignore)
	}
	return rest
}

// extend keeps the cached tokens valid while the primary datacenter is unreachable, until denyAt.
func (c *TokenCache) extend(l Leadership, list []*catalog.Token) {
	c.at = l.Now() + c.backoff.next()
	if last := c.denyAt(); l.Now() < last {
		c.at = min(c.at, last)
	}
	for _, old := range c.denyIfDown(l, list) {
		if old.IsGuest() {
			c.prolong(l, old)
		}
	}
}

// prolong keeps a cached token from ending for want of a refresh.
func (c *TokenCache) prolong(l Leadership, old *catalog.Token) {
	if cached := old.AtHome().Guest(l.Wall(), old); !cached.ExpirationTime.Equal(old.ExpirationTime) {
		c.write(l, cached, ignore)
	}
}
