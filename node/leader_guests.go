package node

import (
	"cmp"
	"slices"
	"time"

	"concord/catalog"
	"concord/wire"
)

// guests lets clients use the tokens of the primary datacenter in this one, if it does not copy all of them. The first
// request with such a token waits until the leader has asked the primary datacenter, and has written the token into the
// log. So all servers judge the requests of its client alike. From then on the leader asks now and then whether the
// token still counts. While the primary datacenter cannot be reached, the tokens stay as they are, or end soon.
//
// A secondary that cannot replicate for want of a token does the same, and caches each token's policies and roles with
// it. Otherwise no operator could give it a replication token. The first comparison replaces all of these records.
type guests struct {
	timer // when the leader looks at all guests
	s     *server
	// waiting are the calls that wait for what another server says of their token.
	waiting map[string][]*call
	// refusals has the tokens that nobody knew a moment ago, and the answer for their clients; nil: the state's.
	refusals map[string]refusal
	pause    copyPause
	hashes   map[string]string // of the guests at the last look, as the primary datacenter has them
	started  bool              // this leader looks at the guests
	again    bool              // the next look comes at once, and does not trust hashes
	// begun is when the last look began, and reached when the primary datacenter last said anything about a token.
	begun, reached time.Duration
	silent         refusal // for clients, after the primary datacenter did not answer
}

// refusal is what clients of a token get for a while.
type refusal struct {
	until time.Duration
	resp  *wire.Response
}

const (
	// maxLookups bounds the tokens that a server asks about at once, and maxRefusals those that it remembers to be
	// unknown. Strangers can send any.
	maxLookups  = 64
	maxRefusals = 4096
	// refusalTTL is how long a token stays unknown. A client may have just made it.
	refusalTTL = 2 * time.Second
	// lookupTimeout is how long a client waits for the primary datacenter.
	lookupTimeout = 5 * time.Second
	// MinGuestTTL is the shortest ACLConfig.GuestTTL. It bounds the questions to the primary datacenter, and leaves
	// time for an answer from far away.
	MinGuestTTL = 2 * time.Second
	// maxEnding bounds the guests that one command ends. Other writes wait meanwhile.
	maxEnding = 1000
)

func newGuests(s *server) *guests {
	return &guests{timer: timer{never}, s: s, waiting: map[string][]*call{}, refusals: map[string]refusal{}}
}

// hasGuests tells whether tokens that this datacenter lacks may be those of the primary one.
func (c *Config) hasGuests() bool { return c.copiesACLs() && !c.ACL.CopyTokens }

// wanted tells whether this server asks the primary datacenter for tokens at present.
func (g *guests) wanted() bool { return g.s.n.cfg.hasGuests() || g.s.aclCopy.lockedOut() }

// MayBeGuest tells whether an answer from this server's state can be another one once the primary datacenter was asked
// about the token. Any goroutine may call it.
func (n *Node) MayBeGuest(resp *wire.Response) bool {
	return resp.Why() == wire.ReasonUnknownToken && n.cfg.copiesACLs()
}

// awaitToken finds out about the token of a call, before the call goes on. It tells whether it took the call.
func (g *guests) awaitToken(c *call) bool {
	if c.Req.Trusted || !g.wanted() {
		return false
	}
	n, token := g.s.n, c.Req.Token
	anonymous := (token == "" || token == catalog.Fingerprint("")) && c.Req.Prepared == ""
	if anonymous || n.forOtherDatacenter(c.Req) || !g.s.serves(c.Req) {
		return false
	}
	g.s.storedToken(c, func(stored string) {
		client := n.Client(&wire.Request{Token: cmp.Or(stored, token)})
		g.s.reads.own(nil, &catalog.RightsQuery{Client: *client}, func(t *ReadTask) {
			if t.Response.Code == wire.OK && t.Response.Answer.Value.(*catalog.Rights).Valid(n.wallTime()) != nil {
				g.find(c, client)
				return
			}
			g.s.proceed(c)
		})
	})
	return true
}

// find asks for a token that this server's state lacks. A leader asks the primary datacenter, and others the leader.
func (g *guests) find(c *call, client *catalog.Client) {
	n, token := g.s.n, client.Token
	if before, known := g.refusals[token]; known && n.now < before.until {
		g.goOn(c, before.resp)
		return
	}
	others, asked := g.waiting[token]
	if !asked && len(g.waiting) >= maxLookups || len(others) >= n.cfg.MaxRequests {
		n.calls.Respond(c, busy())
		return
	}
	if g.waiting[token] = append(others, c); asked {
		return
	}
	if l, leads := g.s.leadership(); leads {
		l.guests.fetch(l, token)
		return
	}
	// Only the leader serves blocking reads. This one does not block, because there is always a later index than 1.
	read := &wire.Read{Query: &catalog.RightsQuery{Client: *client}, MinIndex: 1, Wait: time.Second}
	n.ask(&wire.Request{Token: token, Read: read, Timeout: lookupTimeout}, func(resp *wire.Response) {
		if resp.Code != wire.OK {
			if resp.Code != wire.Failed { // the leader has not said why
				resp = notAsked(resp)
			}
			g.release(token, resp)
			return
		}
		known := &call{Req: &wire.Request{Trusted: true, Read: read}, Deadline: n.now + lookupTimeout,
			Done: func(resp *wire.Response) { g.release(token, resp) }}
		g.s.reads.fromUntil(known, g.s.raftIndex(resp.Applied), known.Deadline)
	})
}

// fetch asks the primary datacenter for a token, by the right that each token has to read itself.
func (g *guests) fetch(l leadership, token string) {
	if l.n.now >= g.endTime() && l.n.now < g.silent.until {
		g.release(token, g.silent.resp)
		return
	}
	g.ask(token, lookupTimeout, func(t *catalog.Token, resp *wire.Response) {
		if t == nil {
			g.release(token, notAsked(resp))
			return
		}
		g.s.reads.own(nil, &catalog.TokensQuery{Accessor: t.AccessorID}, func(task *ReadTask) {
			if !g.wanted() { // replication has begun, and may have a later record
				g.release(token, nil)
				return
			}
			if old := tokenIn(task.Response); task.Response.Code != wire.OK || old != nil && !old.IsGuest() {
				l.n.log(Warn, "acl", "rejected a token of the primary datacenter, "+
					"because a different token in this datacenter has the same accessor ID", "accessor", t.AccessorID)
				g.release(token, &wire.Response{Code: wire.Denied, Err: catalog.ErrNoToken.Error()})
				return
			}
			g.write(l, t.Guest(l.n.wallTime(), nil), func(resp *wire.Response) { g.release(token, resp) })
		})
	})
}

// notAsked is what clients get if the primary datacenter neither knows their token nor denies that it does.
func notAsked(resp *wire.Response) *wire.Response {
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

// ask asks the primary datacenter for a token: nil and its answer if no token there counts here.
func (g *guests) ask(token string, timeout time.Duration, then func(*catalog.Token, *wire.Response)) {
	req := g.s.n.toPrimary(&wire.Read{Query: &catalog.TokensQuery{Secret: token, Expanded: g.s.aclCopy.lockedOut()}})
	req.Token, req.Timeout = token, timeout
	g.s.n.ask(req, func(resp *wire.Response) {
		if resp.Code == wire.OK || resp.Code == wire.Denied {
			g.reached = g.s.n.now
		} else {
			g.silent = refusal{g.s.n.now + refusalTTL, notAsked(resp)}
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

// release lets the calls with a token go on. Without an answer the state has the token now.
func (g *guests) release(token string, resp *wire.Response) {
	calls := g.waiting[token]
	delete(g.waiting, token)
	if resp != nil && resp.Code == wire.OK {
		resp = nil
	}
	if resp != nil {
		if len(g.refusals) >= maxRefusals {
			clear(g.refusals)
		}
		g.refusals[token] = refusal{g.s.n.now + refusalTTL, resp}
	}
	for _, c := range calls {
		g.goOn(c, resp)
	}
}

// goOn serves a call after all, or tells its client that nobody could say what the token allows.
func (g *guests) goOn(c *call, resp *wire.Response) {
	if resp == nil || resp.Code == wire.Denied {
		g.s.proceed(c)
		return
	}
	// Agents that ask what a token allows have an acl.down_policy of their own.
	agent := false
	if c.Req.Read != nil {
		_, agent = c.Req.Read.Query.(*catalog.RightsQuery)
	}
	if g.s.n.cfg.ACL.EndGuests && resp.Code == wire.Failed && !agent {
		resp = &wire.Response{Code: wire.Denied, Err: "Permission denied: " + resp.Err}
	}
	g.s.n.calls.Respond(c, resp)
}

func (g *guests) lead(l leadership) {
	g.hashes, g.reached = map[string]string{}, l.n.now // a new leader may know no way there yet
	if g.started = g.wanted(); g.started {
		g.at = l.n.now
	}
}

func (g *guests) follow() { g.at, g.started = never, false }

// start is for a leader whose replication token the primary datacenter has just rejected.
func (g *guests) start() {
	if g.reached = g.s.n.now; !g.started {
		g.at, g.started = g.s.n.now, true
	}
	g.recheck()
}

// recheck asks for a look at all guests, because the state here or in the primary datacenter was replaced.
func (g *guests) recheck() {
	clear(g.refusals)
	if g.again = true; g.at != never {
		g.by(g.s.n.now)
	}
}

// tick looks at all guests. The anonymous token is one, too, unless this datacenter gave it permissions of its own.
func (g *guests) tick(l leadership) {
	g.at, g.begun = never, l.n.now
	if g.again {
		g.hashes, g.again = nil, false
	}
	if !g.wanted() {
		g.started = false
		return
	}
	l.read(&catalog.TokensQuery{Accessor: catalog.AnonymousID}, func(l leadership, anonymous *wire.Response) {
		l.read(&catalog.TokensQuery{Expiring: true}, func(l leadership, expiring *wire.Response) {
			var list []*catalog.Token
			if t := tokenIn(anonymous); t != nil && !t.IsGuest() && t.Empty() {
				list = append(list, t)
			}
			if expiring.Code == wire.OK {
				all := slices.Clone(expiring.Answer.Value.([]*catalog.Token))
				list = append(list, slices.DeleteFunc(all, func(t *catalog.Token) bool { return !t.IsGuest() })...)
			}
			if g.pause > 0 { // it did not answer the last time
				list = g.end(l, list)
			}
			g.look(l, list, map[string]string{})
		})
	})
}

// interval is the time between two looks. If guests are to end without the primary datacenter's word, there is time for
// a second look before.
func (g *guests) interval() time.Duration {
	cfg := &g.s.n.cfg.ACL
	if cfg.EndGuests {
		return cfg.GuestTTL / 2
	}
	return cfg.GuestTTL
}

// look asks the primary datacenter for one guest after the other, which bounds the load.
func (g *guests) look(l leadership, list []*catalog.Token, hashes map[string]string) {
	if len(list) == 0 || !g.wanted() {
		g.hashes, g.pause, g.at = hashes, 0, max(g.begun+g.interval(), l.n.now+MinGuestTTL/2)
		if g.again {
			g.at = l.n.now
		}
		if g.s.aclCopy.lockedOut() {
			g.evict(l)
		}
		return
	}
	old := list[0]
	token := catalog.Fingerprint(old.SecretID)
	next := func(*wire.Response) {
		if l.lasts() {
			g.look(l, list[1:], hashes)
		}
	}
	timeout := min(lookupTimeout, g.interval())
	if left := g.endTime() - l.n.now; left > 0 { // a silent primary datacenter must not delay the end
		timeout = min(timeout, left)
	}
	g.ask(token, timeout, func(t *catalog.Token, resp *wire.Response) {
		switch {
		case !l.lasts():
		case !g.wanted(): // replication has begun, and may have a later record
			next(nil)
		case t == nil && resp.Code == wire.Denied:
			l.propose(&catalog.CopyACL{Part: true, ACLChanges: catalog.ACLChanges{Gone: []string{token}}}, next)
		case t == nil: // the rest cannot be asked either
			g.extend(l, list)
		default:
			hashes[token] = t.ExpandedHash()
			guest := t.Guest(l.n.wallTime(), old)
			if g.hashes[token] == hashes[token] && guest.ExpirationTime.Equal(old.ExpirationTime) {
				next(nil)
				return
			}
			g.write(l, guest, next)
		}
	})
}

// endTime is when guests end unless the primary datacenter answers before.
func (g *guests) endTime() time.Duration {
	if cfg := &g.s.n.cfg.ACL; cfg.EndGuests {
		return g.reached + cfg.GuestTTL
	}
	return never
}

// end removes the guests of a list if their endTime has come, and returns the rest. Clients that go on using them make
// this datacenter ask for them again. The anonymous token cannot go, so it loses its permissions. It keeps them where
// everything is allowed that no rule names, because its rules may forbid something.
func (g *guests) end(l leadership, list []*catalog.Token) (rest []*catalog.Token) {
	if l.n.now < g.endTime() {
		return list
	}
	var gone []string
	for _, t := range list {
		switch {
		case !t.IsGuest() || t.AccessorID == catalog.AnonymousID && l.n.cfg.ACL.Open:
			rest = append(rest, t)
		case t.AccessorID == catalog.AnonymousID:
			g.write(l, &l.n.startACL().Tokens[0], func(*wire.Response) {})
		default:
			gone = append(gone, catalog.Fingerprint(t.SecretID))
		}
	}
	if len(gone) > 0 {
		l.n.log(Warn, "acl", "the primary datacenter is unreachable: its tokens are rejected until it responds, "+
			"because acl.down_policy is deny", "tokens", len(gone))
	}
	for some := range slices.Chunk(gone, maxEnding) {
		l.propose(&catalog.CopyACL{Part: true, ACLChanges: catalog.ACLChanges{Gone: some}}, func(*wire.Response) {})
	}
	return rest
}

// extend keeps guests while the primary datacenter cannot be reached, until their endTime.
func (g *guests) extend(l leadership, list []*catalog.Token) {
	g.at = l.n.now + g.pause.next()
	if last := g.endTime(); l.n.now < last {
		g.at = min(g.at, last)
	}
	for _, old := range g.end(l, list) {
		if !old.IsGuest() {
			continue
		}
		if guest := old.AtHome().Guest(l.n.wallTime(), old); !guest.ExpirationTime.Equal(old.ExpirationTime) {
			g.write(l, guest, func(*wire.Response) {})
		}
	}
}
