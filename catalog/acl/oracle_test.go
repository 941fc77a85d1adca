package acl_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"concord/catalog/acl"
	"concord/internal/field"
)

// rule is one as people read it, for the oracle. Rules of resources without names have the prefix "".
type rule struct {
	kind               acl.Resource
	name               string
	prefix             bool
	policy, intentions acl.Level
}

// alone is a policy with nothing but this rule.
func (r rule) alone() *acl.Rules {
	out, levels := acl.NewRules(), acl.Rule{Policy: r.policy, Intentions: r.intentions}
	switch {
	case slices.Contains(acl.Scalars, r.kind):
		out.AddScalar(r.kind, r.policy)
	case r.prefix:
		out.AddPrefix(r.kind, r.name, levels)
	default:
		out.Add(r.kind, r.name, levels)
	}
	return out
}

var someNames = []string{"", "a", "ab", "abc", "b", "ba"}

func drawRule(t *rapid.T) rule {
	levels := rapid.SampledFrom([]acl.Level{acl.MayRead, acl.MayWrite, acl.Denied})
	if rapid.IntRange(0, 2).Draw(t, "named") == 0 {
		return rule{kind: rapid.SampledFrom(acl.Scalars).Draw(t, "kind"), prefix: true, policy: levels.Draw(t, "policy")}
	}
	// Half of the rules are about keys and services, which have more to them, so that their rules meet.
	kinds := append([]acl.Resource{acl.Key, acl.Key, acl.Service, acl.Service, acl.Service}, acl.Named...)
	r := rule{kind: rapid.SampledFrom(kinds).Draw(t, "kind"), name: rapid.SampledFrom(someNames).Draw(t, "name"),
		prefix: rapid.Bool().Draw(t, "prefix"), policy: levels.Draw(t, "policy")}
	if r.kind == acl.Service && rapid.Bool().Draw(t, "own") {
		r.intentions = levels.Draw(t, "intentions")
	}
	if r.kind == acl.Key && rapid.Bool().Draw(t, "list") {
		r.policy = acl.MayList
	}
	return r
}

// nearest goes through all rules for the levels of a name.
func nearest(rules []rule, kind acl.Resource, name string) (policy, intentions acl.Level) {
	longest := -1
	var policies, own []acl.Level
	for _, r := range rules {
		if r.kind != kind || r.name != name && !(r.prefix && strings.HasPrefix(name, r.name)) {
			continue
		}
		length := len(r.name)
		if !r.prefix {
			length = 100 // exactly this name
		}
		if length > longest {
			longest, policies, own = length, nil, nil
		}
		if length == longest {
			policies, own = append(policies, r.policy), append(own, r.intentions)
		}
	}
	return strongest(policies), strongest(own)
}

func strongest(all []acl.Level) acl.Level {
	for _, l := range []acl.Level{acl.Denied, acl.MayWrite, acl.MayList, acl.MayRead} {
		if slices.Contains(all, l) {
			return l
		}
	}
	return acl.Unset
}

var includes = map[acl.Level][]acl.Access{acl.MayRead: {acl.Read}, acl.MayList: {acl.Read, acl.List},
	acl.MayWrite: {acl.Read, acl.List, acl.Write}}

// decide is the oracle for a thing with a name.
func decide(rules []rule, open bool, need acl.Need, name string) bool {
	kind := need.Resource
	if kind == acl.Intentions {
		kind = acl.Service
	}
	level, intentions := nearest(rules, kind, name)
	switch {
	case need.Resource == acl.Intentions && intentions != acl.Unset:
		level = intentions
	case need.Resource == acl.Intentions && level == acl.MayWrite:
		level = acl.MayRead
	case level == acl.Unset && (kind == acl.Mesh || kind == acl.Peering):
		level, _ = nearest(rules, acl.Operator, "")
	}
	if level == acl.Unset {
		return open && kind != acl.ACL
	}
	return slices.Contains(includes[level], need.Access)
}

// names are all that the rules can tell apart: those that they mention, and one more behind each.
func names() (all []string) {
	for _, name := range someNames {
		all = append(all, name, name+"~")
	}
	return all
}

func TestAuthorizerAgainstOracle(t *testing.T) {
	t.Parallel()
	kinds := slices.Concat(acl.Named, acl.Scalars, []acl.Resource{acl.Intentions})
	rapid.Check(t, func(t *rapid.T) {
		rules := rapid.SliceOfN(rapid.Custom(drawRule), 0, 8).Draw(t, "rules")
		open := rapid.Bool().Draw(t, "open")
		var policies []*acl.Rules
		for _, r := range rules {
			policies = append(policies, r.alone())
		}
		a := acl.NewAuthorizer(open, policies...)
		for _, kind := range kinds {
			for _, access := range []acl.Access{acl.Read, acl.List, acl.Write} {
				need := acl.Need{Resource: kind, Access: access}
				if access == acl.List && kind != acl.Key {
					continue
				}
				allowed := map[bool]int{}
				for _, name := range names() {
					want := decide(rules, open, need, name)
					require.Equal(t, want, a.Allows(need, name), "%v on %q", need, name)
					allowed[want]++
				}
				switch {
				case kind == acl.Intentions && access == acl.Read: // one service is enough
					require.Equal(t, allowed[true] > 0, a.Allows(need, "*"), need)
				case kind == acl.Intentions:
					require.Equal(t, allowed[false] == 0, a.Allows(need, "*"), need)
				case access != acl.List && slices.Contains(acl.Named, kind):
					require.Equal(t, allowed[false] == 0, a.AllowsAll(need), need)
				}
			}
		}
		for _, tree := range names() {
			want := decide(rules, open, acl.Need{Resource: acl.Key, Access: acl.Write}, tree+"~")
			for _, name := range names() {
				want = want && (!strings.HasPrefix(name, tree) ||
					decide(rules, open, acl.Need{Resource: acl.Key, Access: acl.Write}, name))
			}
			require.Equal(t, want, a.AllowsTree(tree), "%q", tree)
		}
	})
}

func written(r *acl.Rules, f field.Form) []byte {
	c := field.Writer(f, nil)
	r.Fields(c)
	return c.Written()
}

// Rules are the same after they were written, and equal ones are equal bytes, whatever the order of their parts.
func TestRulesAreWritten(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var policies []*acl.Rules
		for _, r := range rapid.SliceOfN(rapid.Custom(drawRule), 0, 8).Draw(t, "rules") {
			policies = append(policies, r.alone())
		}
		all := acl.Merge(policies...)
		slices.Reverse(policies)
		for _, f := range []field.Form{field.Wire, field.Disk} {
			p := written(all, f)
			require.Equal(t, p, written(acl.Merge(policies...), f))
			var again acl.Rules
			c := field.Reader(f, p)
			again.Fields(c)
			require.NoError(t, c.End())
			require.Equal(t, *all, again)
		}
	})
}
