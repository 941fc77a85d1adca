package machine

import (
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
	"concord/raft"
	"concord/store"
)

// guarded is a state with a token that may read the key k. policy changes what the token allows.
type guarded struct {
	*Machine
	t      require.TestingT
	client catalog.Client
}

const tokenID = "10000000-0000-4000-8000-000000000001"

func newGuarded(t interface {
	require.TestingT
	Cleanup(func())
}) *guarded {
	m, err := Open(memory{})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, m.Close()) })
	g := &guarded{m, t, catalog.Client{Token: catalog.Fingerprint(tokenID)}}
	g.policy(acl.MayRead)
	g.apply(&catalog.WriteToken{Create: true, Token: catalog.Token{AccessorID: tokenID, SecretID: tokenID,
		Grants: catalog.Grants{Policies: []catalog.Link{{ID: tokenID}}}}})
	return g
}

func (g *guarded) apply(c catalog.Command) {
	_, err := g.Apply([]raft.Entry{{Index: g.Index() + 1, Term: 1, Type: raft.EntryCommand,
		Data: wire.AppendCommand(nil, c)}})
	require.NoError(g.t, err)
}

func (g *guarded) policy(l acl.Level) {
	p := catalog.Policy{ID: tokenID, Name: "p", Compiled: acl.NewRules()}
	p.Compiled.AddPrefix(acl.Key, "k", acl.Rule{Policy: l})
	g.apply(&catalog.WritePolicy{Policy: p, Create: g.Index() == 0})
}

func (g *guarded) set(value string) { g.write("k", []byte(value)) }

func (g *guarded) write(key string, value []byte) {
	g.apply(&catalog.KVWrite{Op: catalog.KVSet, Key: key, Value: value})
}

// A client gets what its token allows, whether its rights are older than the answer or not.
func TestReadFor(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	g.set("secret")
	stranger := catalog.Client{Token: "unknown"}
	for _, l := range []acl.Level{acl.MayRead, acl.Denied} {
		g.policy(l)
		for _, q := range []catalog.Query{&catalog.KVGetQuery{Key: "k"}, &catalog.KVListQuery{Prefix: "k"}} {
			together := func(c catalog.Client) (catalog.Answer, uint64, error) {
				return g.evaluateFor(&catalog.RightsQuery{Client: c}, time.Now(), q)
			}
			apart := func(c catalog.Client) (catalog.Answer, uint64, error) { return g.ReadFor(c, time.Now(), q) }
			for _, read := range []func(catalog.Client) (catalog.Answer, uint64, error){together, apart} {
				a, applied, _ := read(g.client)
				require.Equal(t, l == acl.MayRead, containsSecret(a.Value), "%T, %v", q, l)
				require.Equal(t, g.Index(), applied)
				_, _, err := read(stranger)
				require.ErrorIs(t, err, catalog.ErrNoToken)
			}
		}
	}
}

// While a client may not read a key, it has a secret. The client must never see that, however the read and the changes
// fall together.
func TestRightsAreThoseOfTheAnswer(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	done := make(chan struct{})
	var readers sync.WaitGroup
	for _, q := range []catalog.Query{&catalog.KVGetQuery{Key: "k"}, &catalog.KVListQuery{Prefix: "k"}} {
		readers.Go(func() {
			for {
				select {
				case <-done:
					return
				default:
				}
				a, _, _ := g.ReadFor(g.client, time.Now(), q)
				if containsSecret(a.Value) {
					t.Error("the client was shown the secret")
					return
				}
			}
		})
	}
	for range 3000 {
		g.policy(acl.Denied)
		g.set("secret")
		g.set("public")
		g.policy(acl.MayRead)
	}
	close(done)
	readers.Wait()
}

// overtaken is a store that calls a function before the next read that takes no snapshot.
type overtaken struct {
	store.Store
	before func()
}

func (s *overtaken) Get(key []byte) ([]byte, bool, error) {
	if f := s.before; f != nil {
		s.before = nil
		f()
	}
	return s.Store.Get(key)
}

// A single key is read without a snapshot. Its TTL and its reader's rights fit only if it is of the state that is named.
func TestAKeyIsOfTheStateThatComesWithIt(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	g.set("old")
	g.st = &overtaken{g.st, func() { g.set("new") }}
	a, applied, err := g.Read(&catalog.KVGetQuery{Key: "k"})
	require.NoError(t, err)
	e := a.Value.(*catalog.DirEntry)
	require.Equal(t, "new", string(e.Value))
	require.Equal(t, e.ModifyIndex, applied)
}

func TestAKeyNewerThanTheRightsIsHidden(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	g.set("public")
	st := &overtaken{g.st, func() {
		g.policy(acl.Denied)
		g.set("secret")
	}}
	g.st = st
	a, _, _ := g.ReadFor(g.client, time.Now(), &catalog.KVGetQuery{Key: "k"})
	require.Nil(t, st.before, "the writes have not overtaken the read")
	require.False(t, containsSecret(a.Value))
}

func containsSecret(value any) bool {
	switch v := value.(type) {
	case *catalog.DirEntry:
		return v != nil && string(v.Value) == "secret"
	case []*catalog.DirEntry:
		return len(v) > 0 && string(v[0].Value) == "secret"
	}
	return false
}

// As in Consul, a folder is listed if the token may read a key in it, whatever the rule for the folder's own name.
func TestFoldersAreThoseOfReadableKeys(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	for _, key := range []string{"app/db/password", "app/web/a", "app/web/b", "readme", "vault/secret/a"} {
		g.apply(&catalog.KVWrite{Op: catalog.KVSet, Key: key})
	}
	for _, c := range []struct {
		prefixes map[string]acl.Level
		want     []string
		filtered bool
	}{
		{map[string]acl.Level{"": acl.MayRead}, []string{"app/", "readme", "vault/"}, false},
		{map[string]acl.Level{"": acl.MayRead, "absent/": acl.Denied}, []string{"app/", "readme", "vault/"}, false},
		{map[string]acl.Level{"": acl.MayRead, "app/web/b": acl.Denied}, []string{"app/", "readme", "vault/"}, true},
		{map[string]acl.Level{"": acl.MayRead, "vault/secret/": acl.Denied}, []string{"app/", "readme"}, true},
		{map[string]acl.Level{"app/web/": acl.MayRead, "vault/public/": acl.MayRead}, []string{"app/"}, true},
		{nil, []string{}, true},
	} {
		p := catalog.Policy{ID: tokenID, Name: "p", Compiled: acl.NewRules()}
		for prefix, level := range c.prefixes {
			p.Compiled.AddPrefix(acl.Key, prefix, acl.Rule{Policy: level})
		}
		g.apply(&catalog.WritePolicy{Policy: p})
		answer, _, err := g.ReadFor(g.client, time.Now(), &catalog.KVKeysQuery{Separator: "/"})
		require.NoError(t, err)
		require.Equal(t, c.want, answer.Value, c.prefixes)
		require.Equal(t, c.filtered, answer.Filtered, c.prefixes)
	}
}
