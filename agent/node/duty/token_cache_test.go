package duty

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

type tokens = []*catalog.Token

const tokenTTL = 30 * time.Second

// remote is a token of the primary datacenter.
var remote = &catalog.Token{AccessorID: "a", SecretID: "s", Hash: []byte("1")}

// caching returns the new leader of a secondary datacenter, and its record of remote.
func caching(cfg Config) (*fake, *TokenCache, tokens) {
	cfg.CachesTokens, cfg.TokenTTL = true, tokenTTL
	f, l := newFake(cfg)
	f.TokenCache.Lead(l)
	return f, f.TokenCache, tokens{remote.Guest(f.Wall(), nil)}
}

// fetch begins the lookup of a client's token, and responds to its reads. The result is filled in when it ends.
func (f *fake) fetch(results ...any) *wire.Response {
	got := &wire.Response{Err: "no response"}
	l, _ := f.Leadership()
	f.TokenCache.Fetch(l, "s", func(resp *wire.Response) { *got = *cmp.Or(resp, applied) })
	f.answer(results...)
	return got
}

// Otherwise the token would keep revoked permissions until its record is extended, up to a day later.
func TestRefusedUpdateOfACachedTokenIsRetried(t *testing.T) {
	t.Parallel()
	f, c, cached := caching(Config{})
	f.tick(c, tokens{}, cached, tokens{remote})
	f.decide(applied)
	changed := *remote
	changed.Hash = []byte("2")
	f.tick(c, tokens{}, cached, tokens{&changed})
	refused := f.decide(busy)
	f.tick(c, tokens{}, cached, tokens{&changed})
	require.Len(t, f.proposals, 1)
	require.Equal(t, refused, f.decide(applied))
}

func TestFailedReadDeniesNoToken(t *testing.T) {
	t.Parallel()
	f, _, _ := caching(Config{})
	failed := &wire.Response{Code: wire.Failed, Err: "input/output error"}
	require.Equal(t, failed, f.fetch(tokens{remote}, failed))
	require.Empty(t, f.lines)
	require.Empty(t, f.proposals)
}

func TestUnchangedTokenIsWrittenOnlyToExtendIt(t *testing.T) {
	t.Parallel()
	f, c, cached := caching(Config{})
	f.tick(c, tokens{}, cached, tokens{remote})
	f.decide(applied)
	f.tick(c, tokens{}, cached, tokens{remote})
	require.Empty(t, f.proposals)
	f.now += 25 * time.Hour
	f.tick(c, tokens{}, cached, tokens{remote})
	c.recheck()
	f.decide(applied)
	require.Equal(t, f.now, c.Deadline(), "a state was replaced during the refresh")
}

func TestCachedTokenReplacesNoTokenOfThisDatacenter(t *testing.T) {
	t.Parallel()
	f, c, cached := caching(Config{})
	require.Equal(t, denied, f.fetch(tokens{remote}, tokens{{AccessorID: "a"}}))
	f.tick(c, tokens{{AccessorID: catalog.AnonymousID, Roles: []catalog.Link{{ID: "r"}},
		Grants: catalog.Grants{Policies: []catalog.Link{{ID: "p"}}}}}, tokens{})
	require.Zero(t, len(f.proposals)+len(f.reads))
	f.fetch(tokens{remote}, cached)
	require.Len(t, f.proposals, 1)
}

func TestLookupsFailFastOnceThePrimaryIsDown(t *testing.T) {
	t.Parallel()
	f, _, _ := caching(Config{DenyWhenDown: true})
	f.now += tokenTTL
	require.Equal(t, wire.Busy, f.fetch(busy).Code)
	require.Equal(t, wire.Busy, f.fetch().Code)
	f.now += RefusalTTL
	require.Equal(t, denied, f.fetch(denied))
	f.fetch(busy)
	require.Equal(t, denied, f.fetch(denied), "a denial has shown that it is up")
}

func TestCachedTokensAreDeniedExactlyAfterTheirTTL(t *testing.T) {
	t.Parallel()
	for allow, writes := range map[bool]int{false: 2, true: 1} {
		f, c, cached := caching(Config{DenyWhenDown: true, DefaultAllow: allow})
		cached = append(cached, new(AnonymousToken(f.Wall())).Guest(f.Wall(), nil))
		end := f.now + tokenTTL
		f.tick(c, tokens{}, tokens{})
		require.Equal(t, end-tokenTTL/2, c.Deadline())
		for c.Deadline() < end {
			f.tick(c, tokens{}, cached)
			require.LessOrEqual(t, f.now+f.reads[0].Timeout, end)
			f.answer(busy)
		}
		require.Empty(t, f.proposals)
		f.tick(c, tokens{}, cached)
		require.Equal(t, end, f.now)
		require.Len(t, f.proposals, writes, "the anonymous token keeps rules that may forbid something")
		require.Len(t, f.reads, 2-writes)
	}
}

func TestOutageLeavesTheOwnAnonymousTokenAlone(t *testing.T) {
	t.Parallel()
	f, c, _ := caching(Config{DenyWhenDown: true})
	f.now += tokenTTL
	f.tick(c, tokens{new(AnonymousToken(f.Wall()))}, tokens{}, busy)
	require.Empty(t, f.proposals)
}

func TestLateLookupWritesNothing(t *testing.T) {
	t.Parallel()
	for name, meanwhile := range map[string]func(*fake){
		"another term": func(f *fake) { f.term++ }, "replication": func(f *fake) { f.Config.CachesTokens = false },
	} {
		f, c, cached := caching(Config{})
		f.tick(c, tokens{}, slices.Repeat(cached, 2))
		meanwhile(f)
		f.answer(tokens{remote})
		require.Zero(t, len(f.proposals)+len(f.reads), name)
		require.Equal(t, f.term == 1, c.Deadline() != never, name)
	}
}

// expanded is remote with its policy, as a secondary without a replication token gets it.
var expanded = &catalog.Token{AccessorID: "a", SecretID: "s", Expansion: &catalog.Expansion{Policies: []*catalog.Policy{{ID: "p"}}}}

func TestCacheOverwritesNothingOnceReplicationHasBegun(t *testing.T) {
	t.Parallel()
	results := []any{tokens{expanded}, tokens{}, []*catalog.Policy{}, []*catalog.Role{}}
	for _, x := range []struct{ before, all int }{{1, 2}, {3, 4}} {
		for _, cachesTokens := range []bool{false, true} {
			f, _ := newFake(Config{ReplicatesACLs: true, CachesTokens: cachesTokens})
			f.token = ""
			got := f.fetch(results[:x.before]...)
			f.token = "replication"
			if f.answer(results[x.before:x.all]...); cachesTokens {
				require.Empty(t, f.decide(applied).(*catalog.CopyACL).Policies)
			}
			require.Equal(t, applied, got)
		}
	}
}

func TestCachedPoliciesChangeOnlyAfterCompleteReads(t *testing.T) {
	t.Parallel()
	f, c, _ := caching(Config{ReplicatesACLs: true})
	f.token = ""
	policies, roles := []*catalog.Policy{}, []*catalog.Role{}
	require.Equal(t, busy, f.fetch(tokens{expanded}, tokens{}, busy, roles))
	require.Equal(t, busy, f.fetch(tokens{expanded}, tokens{}, policies, busy))
	f.fetch(tokens{expanded}, tokens{}, policies, roles)
	policies = append(policies, &f.decide(applied).(*catalog.CopyACL).Policies[0])

	refresh := func() { f.tick(c, tokens{}, tokens{}, policies, roles) }
	refresh()
	f.answer(busy)
	refresh()
	f.answer(tokens{})
	require.Equal(t, &catalog.CopyACL{}, f.decide(applied), "no cached token has the policy any more")
	refresh()
	f.token = "replication"
	f.answer(tokens{})
	require.Empty(t, f.proposals)
}
