package catalog

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog/acl"
)

// writeAuthority replaces the authority if the client knew the current one. What is equal keeps its indexes.
func (o *oracle) writeAuthority(i uint64, next Authority) bool {
	old := o.authority
	if old == nil {
		old = &Authority{Roots: []*Root{}}
	}
	if next.ModifyIndex != old.ModifyIndex {
		return false
	}
	same := func(a, b any) bool {
		x, _ := json.Marshal(a)
		y, _ := json.Marshal(b)
		return string(x) == string(y)
	}
	since := func(at RaftIndex) RaftIndex { // what was there before keeps the index of its creation
		if at.CreateIndex == 0 {
			at.CreateIndex = i
		}
		return RaftIndex{at.CreateIndex, i}
	}
	next.RaftIndex = since(old.RaftIndex)
	if next.Config == nil {
		next.Config, next.Roots = old.Config, old.Roots
		o.authority = &next
		return true
	}
	config := *next.Config
	if config.RaftIndex = (RaftIndex{}); old.Config != nil {
		config.RaftIndex = old.Config.RaftIndex
	}
	if old.Config == nil || !same(config, old.Config) {
		config.RaftIndex = since(config.RaftIndex)
	}
	next.Config = &config
	roots := []*Root{}
	for _, r := range next.Roots {
		root := *r
		root.RaftIndex = RaftIndex{}
		n := slices.IndexFunc(old.Roots, func(o *Root) bool { return o.ID == r.ID })
		if n >= 0 {
			root.RaftIndex = old.Roots[n].RaftIndex
		}
		if n < 0 || !same(root, old.Roots[n]) {
			root.RaftIndex = since(root.RaftIndex)
		}
		roots = append(roots, &root)
	}
	slices.SortFunc(roots, func(a, b *Root) int { return strings.Compare(a.ID, b.ID) })
	next.Roots = roots
	o.authority = &next
	return true
}

// The settings of a provider are shown without secrets, wherever they are, unless the client may read archives.
func TestAuthorityHidesSecrets(t *testing.T) {
	t.Parallel()
	m := newMachine()
	show := func(s Settings) string {
		a := Authority{ID: "a", PrivateKey: "k", RootCert: "c", Config: &AuthorityConfig{Config: s}}
		if old := m.run(t, &AuthorityQuery{}).Value.(*Authority); old != nil {
			a.ModifyIndex = old.ModifyIndex
		}
		result, _ := m.apply(t, a.ModifyIndex+5, &WriteAuthority{a})
		require.True(t, result.OK)
		require.Equal(t, s, m.run(t, &AuthorityQuery{}).Value.(*Authority).Config.Config) // servers need them
		answer := m.run(t, &AuthorityConfigQuery{})
		seen := func(rules *acl.Rules) Settings {
			a, err := Redact(NewRights("a", false, rules), time.Time{}, &AuthorityConfigQuery{}, answer)
			require.NoError(t, err)
			return a.Value.(*AuthorityConfig).Config
		}
		require.Equal(t, s, seen(acl.Builtins[0].Rules))
		operator := acl.NewRules()
		operator.AddScalar(acl.Operator, acl.MayWrite)
		return string(seen(operator))
	}
	for _, plain := range []Settings{"", `{"LeafCertTTL": 7200000000000}`, `{"token": ""}`} {
		require.EqualValues(t, plain, show(plain))
	}
	require.JSONEq(t, `{"PrivateKey": "<hidden>", "n": 7200000000000}`, show(`{"PrivateKey": "k", "n": 7200000000000}`))
	require.JSONEq(t, `{"auth_method": {"Params": {"secret_id": "<hidden>"}}}`,
		show(`{"auth_method": {"Params": {"secret_id": "k"}}}`))
}

// No command leaves a cluster without an active root, or with two.
func TestOneActiveRoot(t *testing.T) {
	t.Parallel()
	for active, fine := range map[int]bool{0: false, 1: true, 2: false} {
		a := Authority{ID: "a", PrivateKey: "k", RootCert: "c", Config: &AuthorityConfig{}}
		for n := range 3 {
			a.Roots = append(a.Roots, &Root{ID: string(rune('a' + n)), Active: n < active, NotAfter: time.Now()})
		}
		require.Equal(t, fine, Validate(&WriteAuthority{a}) == nil)
	}
	many := slices.Repeat([]*Root{{ID: "a"}}, maxRoots)
	require.ErrorIs(t, Validate(&WriteAuthority{Authority{ID: "a", PrivateKey: "k", RootCert: "c",
		Roots: append(many, &Root{Active: true})}}), ErrRoots)
}
