package duty

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

var (
	withInitialToken    = Config{ACLs: true, InitialManagement: "root"}
	initialTokenChanged = catalog.Topic{Kind: catalog.TopicToken, Name: catalog.Fingerprint("root")}
)

// initialToken tells what a StartACL does with the initial management token.
func initialToken(cmd catalog.Command) string {
	switch all := cmd.(*catalog.StartACL).Tokens; {
	case len(all) == 1:
		return "left out"
	case all[1].AccessorID == catalog.AnonymousID:
		return "recorded"
	}
	return "created"
}

func TestInitialACLsStartOverAfterEachFailure(t *testing.T) {
	t.Parallel()
	f, l := newFake(withInitialToken)
	a := f.InitialACLs
	a.Lead(l)
	f.decide(busy)
	f.tick(a)
	f.decide(applied)
	f.answer(busy)
	f.tick(a)
	f.decide(applied)
	f.answer([]string{})
	require.Equal(t, "created", initialToken(f.decide(applied)))
	require.Equal(t, never, a.Deadline())
}

func TestDeletedInitialTokenReturnsOnlyInAClosedCluster(t *testing.T) {
	t.Parallel()
	for closed, want := range map[bool][2]string{false: {"recorded", "left out"}, true: {"created", "created"}} {
		f, l := newFake(withInitialToken)
		f.Config.Closed = closed
		f.publish(initialTokenChanged, catalog.Topic{Kind: catalog.TopicToken, Name: "another"})
		f.answer(tokens{{}})
		require.Zero(t, len(f.proposals)+len(f.reads), "it is still there")
		f.publish(initialTokenChanged)
		f.answer(tokens{})
		f.InitialACLs.Lead(l)
		require.Equal(t, want, [2]string{initialToken(f.decide(applied)), initialToken(f.decide(applied))})
	}
}

// A server without that record would create the token again when it leads.
func TestRecordOfADeletedInitialTokenIsRetried(t *testing.T) {
	t.Parallel()
	f, _ := newFake(withInitialToken)
	f.publish(initialTokenChanged)
	f.answer(busy)
	for _, resp := range []*wire.Response{busy, applied} {
		require.Equal(t, f.now+RetryDelay, f.InitialACLs.Deadline())
		f.tick(f.InitialACLs, tokens{})
		require.Equal(t, "left out", initialToken(f.decide(applied)))
		f.answer([]string{initialTokenChanged.Name})
		require.Equal(t, "recorded", initialToken(f.decide(resp)))
	}
	require.Equal(t, never, f.InitialACLs.Deadline())
}

func TestSecondaryCreatesNoInitialACLs(t *testing.T) {
	t.Parallel()
	f, l := newFake(withInitialToken)
	f.Config.ReplicatesACLs = true
	f.InitialACLs.Lead(l)
	f.publish(initialTokenChanged)
	require.Equal(t, &catalog.StartACL{Tokens: []catalog.Token{AnonymousToken(f.Wall())}}, f.decide(applied))
	require.Empty(t, f.reads)
}

func TestRestoreBringsTheInitialTokenUnlessItWasDeleted(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		cfg    Config
		stored []any
		want   string
	}{
		"ACLs are off":     {Config{InitialManagement: "root"}, nil, "left out"},
		"a closed cluster": {Config{ACLs: true, InitialManagement: "root", Closed: true}, nil, "created"},
		"it never existed": {withInitialToken, []any{[]string{}, tokens{}}, "created"},
		"it was deleted":   {withInitialToken, []any{[]string{initialTokenChanged.Name}, tokens{}}, "recorded"},
	} {
		f, _ := newFake(x.cfg)
		var got string
		f.InitialACLs.AfterRestore(f.ReadApplied, func(cmd *catalog.StartACL) { got = initialToken(cmd) })
		f.answer(x.stored...)
		require.Equal(t, x.want, got, name)
	}
}
