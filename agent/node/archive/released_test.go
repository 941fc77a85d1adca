package archive

import (
	"bytes"
	"context"
	"errors"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/catalog/acl"
	"concord/catalog/acl/policy"
)

// stored are the records of an archive in the form of the catalog.
func stored(t *testing.T, archive []byte) (all []catalog.Portable) {
	for _, records := range recordsOf(t, bytes.NewReader(archive)) {
		for _, r := range records {
			list, err := r.take()
			for _, record := range list {
				p, isPolicy := record.(*catalog.Policy)
				if isPolicy {
					p.Compiled, err = policy.ParseStored(p.Rules, "")
					p.Rules, p.Hash = "", nil // the same rules may have another text
				}
				if token, ok := record.(*catalog.Token); ok {
					token.Hash = nil // it covers fields that came later
				}
				switch record.(type) {
				case *catalog.VirtualAddresses, *catalog.Authority: // the released program writes fewer of them
				default:
					all = append(all, record)
				}
			}
			require.NoError(t, err, r.title())
		}
	}
	return all
}

// An earlier release saved testdata/released.snap. It has records of all kinds that clients could write there. Today's
// servers refuse some of them, such as headers that no proxy takes. All go on.
func TestReleasedRecordsStay(t *testing.T) {
	t.Parallel()
	before, err := os.ReadFile("testdata/released.snap")
	require.NoError(t, err)
	records := recordsOf(t, bytes.NewReader(before))
	for _, kind := range []byte{kindRegister, kindKV, kindSession, kindCoordinates, kindQuery, kindAutopilot, kindRoot,
		kindAuthority, kindCAConfig, kindToken, kindPolicy, kindRole, kindBindingRule, kindConfigEntry, kindAuthMethod,
		kindPeering} {
		require.NotEmpty(t, records[kind], kinds[kind].name)
	}
	c := newCluster(t)
	done, err := restoreFrom(context.Background(), c, bytes.NewReader(before), "")
	require.NoError(t, err)
	require.Empty(t, done.Missing)
	require.ElementsMatch(t, stored(t, before), stored(t, save(t, c, "")))
}

// A block without a name counts for all names in Concord, and for the name "policy" in Consul.
func TestNamelessRules(t *testing.T) {
	t.Parallel()
	for _, of := range []struct {
		path, policy string
		all          bool
	}{{"testdata/released.snap", "nameless", true}, {"testdata/consul-1.8-policies.snap", "p1", false}} {
		c := newCluster(t)
		require.Empty(t, restoreFile(t, c, of.path).Missing)
		for range 2 {
			p := read[[]*catalog.Policy](t, c, &catalog.PoliciesQuery{Name: of.policy})[0]
			rights := catalog.NewRights("", false, p.Compiled)
			require.Equal(t, of.all, rights.Allows(acl.Key, acl.Write, "app"), of.path)
			require.True(t, rights.Allows(acl.Key, acl.Write, "policy"), of.path)
			_, err := policy.Parse(p.Rules)
			require.NoError(t, err, "clients can write it again")
			_, err = restoreFrom(context.Background(), c, bytes.NewReader(save(t, c, "")), "")
			require.NoError(t, err)
		}
	}
}

// An archive has a text of the rules that Consul reads in the same way.
func TestRulesAreSpelledOut(t *testing.T) {
	t.Parallel()
	rules, err := policy.ParseStored(`key_prefix { policy = "write" }`, "")
	require.NoError(t, err)
	p := spellOut(&catalog.Policy{Rules: `key_prefix { policy = "write" }`, Compiled: rules})
	require.Equal(t, `key_prefix "" { policy = "write" }`+"\n", p.Rules)
}

// What is left out is named, without secrets, and within bounds.
func TestMissingRecordsAreNamed(t *testing.T) {
	t.Parallel()
	entry := catalog.ConfigEntry{Kind: "service-defaults", Name: "web", Text: `{"Kind":"service-defaults","Name":"web"}`}
	defaults := catalog.ConfigEntry{Kind: proxyDefaults, Name: "global", Text: `{"Kind":"proxy-defaults","Name":"global"}`}
	of := func(p catalog.Portable) Record {
		v := &translator{}
		var got Record
		v.each = func(r Record) error { got = Record{r.Type, slices.Clone(r.Value)}; return nil }
		kind, value := v.portable(p)
		require.NoError(t, v.emit(kind, value))
		return got
	}
	l := &load{}
	for _, c := range []struct {
		r    Record
		want string
	}{
		{of(&catalog.Policy{Name: "app", ID: "1-2"}), `"app" (1-2)`},
		{of(&catalog.Token{AccessorID: "a", SecretID: "s"}), `a`},
		{of(&catalog.DirEntry{Key: "x/../y"}), `"x/../y"`},
		{of(&catalog.Instance{Node: "n", NodeService: catalog.NodeService{ID: "web-1"}}), `"n/web-1"`},
		{of(&catalog.HealthCheck{Node: "n", CheckID: "c"}), `"n/c"`},
		{of(&catalog.Coordinate{Node: "n"}), `"n"`},
		{Record{kindConfigEntry, appendConfigEntry(nil, &entry)}, `"service-defaults/web"`},
		{Record{kindConfigEntry, appendConfigEntry(nil, &defaults)}, `"proxy-defaults/global"`},
		{Record{kindOldToken, of(&catalog.Session{ID: "secret", Name: "old"}).Value}, `"old"`},
		{Record{kindConfigEntry, []byte{0xc1}}, `""`},
	} {
		require.Equal(t, c.want, c.r.title())
		l.miss(c.r.Type, c.r.title(), errors.New("why"))
	}
	require.Equal(t, "1 ACLPolicy:\n  \"app\" (1-2): why", l.missing[0].String())
	for range maxNamed {
		l.miss(kindPolicy, "p", errors.New("why"))
	}
	require.Len(t, l.missing[0].Records, maxNamed)
	require.Contains(t, l.missing[0].String(), "\n  and 1 more")
}
