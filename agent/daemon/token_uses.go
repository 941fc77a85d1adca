package daemon

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/sys/sleep"
)

const (
	// maxSeenTokens bounds the tokens of one usesLook, which may be unknown ones, and those that wait to be written.
	maxSeenTokens = 1 << 16
	// usesLook is how often the tokens of requests are looked up.
	usesLook = 5 * time.Second
	// usesWrite is how often a server writes those that are due.
	usesWrite = time.Minute
)

// tokenUses are the fingerprints in a server's latest requests. The counts by client would not do: they fold rare
// tokens into one row, and those are the ones that seem unused.
type tokenUses struct {
	mu   sync.RWMutex
	seen map[string]bool
}

// note does nothing at an agent that records no uses.
func (u *tokenUses) note(req *wire.Request) {
	if u == nil || req.Trusted || len(req.Token) > len(anonymous) || refreshesGuest(req) {
		return
	}
	u.mu.RLock()
	skip := u.seen[req.Token] || len(u.seen) >= maxSeenTokens
	u.mu.RUnlock()
	if !skip {
		u.mu.Lock()
		defer u.mu.Unlock()
		u.seen[strings.Clone(req.Token)] = true
	}
}

// refreshesGuest tells whether a secondary datacenter looks up a token for itself. It does so for as long as the token
// exists, and records the real uses on its own.
func refreshesGuest(req *wire.Request) bool {
	if !req.Origin.Remote || req.Origin.Address != "" || req.Read == nil {
		return false
	}
	q, ok := req.Read.Query.(*catalog.TokensQuery)
	return ok && q.Secret == req.Token
}

func (u *tokenUses) take() (seen map[string]bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	seen, u.seen = u.seen, map[string]bool{}
	return seen
}

// recordUses keeps the LastUsedTime of tokens. It writes only while the history is on.
func (a *Agent) recordUses() {
	due, next := map[string]bool{}, time.Now().Add(usesWrite)
	for sleep.For(a.ctx, usesLook) {
		seen := a.uses.take()
		if len(seen)+len(due) == 0 || !a.historyIsOn() {
			clear(due)
			continue
		}
		for token := range seen {
			if token = cmp.Or(token, anonymous); due[token] || len(due) >= maxSeenTokens {
				continue
			}
			t := a.ownToken(&catalog.TokensQuery{Secret: token, Used: true})
			if t != nil && catalog.UseIsDue(t.LastUsedTime, time.Now()) {
				due[token] = true
			}
		}
		if !time.Now().Before(next) {
			a.writeUses(due)
			next = time.Now().Add(usesWrite)
		}
	}
}

func (a *Agent) historyIsOn() bool {
	resp := a.runner.Quick(&wire.Request{Trusted: true,
		Read: &wire.Read{Consistency: wire.Stale, Query: &catalog.HistoryConfigQuery{}}})
	return resp != nil && resp.Code == wire.OK && resp.Answer.Value.(*catalog.HistoryConfig).Enabled
}

// writeUses leaves in due what has to be tried again.
func (a *Agent) writeUses(due map[string]bool) {
	for batch := range slices.Chunk(slices.Sorted(maps.Keys(due)), catalog.MaxTokenUses) {
		command := wire.AppendCommand(nil, &catalog.UseTokens{Fingerprints: batch})
		resp := a.runner.Do(a.ctx, &wire.Request{Command: command})
		if resp.Code != wire.OK && resp.Code != wire.Denied { // which says that another server was first
			return
		}
		for _, token := range batch {
			delete(due, token)
		}
	}
}
