package policy

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog/acl"
	"concord/internal/test/cost"
)

// conversation is a recorded one with a server. The policies and tokens that it makes say what the answers of
// /v1/internal/acl/authorize should be.
type conversation struct {
	Steps []struct {
		ID, Do  string
		Headers map[string]string
		Body    json.RawMessage
		Answer  struct {
			Status int
			JSON   json.RawMessage
		}
	}
}

type grants struct {
	Policies, Roles   []struct{ Name string }
	ServiceIdentities []struct{ ServiceName string }
}

// TestRecordedDecisions asks what Consul was asked. The answers are in agent/test/conformance/recorded.
func TestRecordedDecisions(t *testing.T) {
	t.Parallel()
	decisions := 0
	for _, name := range []string{"precedence-kinds", "authorize"} {
		text, err := os.ReadFile(filepath.Join("..", "..", "..", "agent", "test", "conformance", "recorded", "acl", name+".json"))
		require.NoError(t, err)
		var c conversation
		require.NoError(t, json.Unmarshal(text, &c))
		policies, roles, tokens := map[string]*acl.Rules{}, map[string]grants{}, map[string]grants{}
		for _, step := range c.Steps {
			var named struct{ Name, SecretID, Rules string }
			var given grants
			_ = json.Unmarshal(step.Body, &named)
			_ = json.Unmarshal(step.Body, &given)
			switch {
			case step.Answer.Status != 200:
			case step.Do == "PUT /v1/acl/policy":
				policies[named.Name], err = Parse(named.Rules)
				require.NoError(t, err, step.ID)
			case step.Do == "PUT /v1/acl/role":
				roles[named.Name] = given
			case strings.HasPrefix(step.Do, "PUT /v1/acl/token"):
				tokens[named.SecretID] = given
			case step.Do == "POST /v1/internal/acl/authorize":
				g, known := tokens[step.Headers["X-Consul-Token"]]
				if !known && step.Headers != nil {
					continue // the management token
				}
				a := acl.NewAuthorizer(false, all(g, policies, roles)...)
				decisions += checkDecisions(t, name+"/"+step.ID, a, step.Answer.JSON)
			}
		}
	}
	require.Greater(t, decisions, 200)
}

func all(g grants, policies map[string]*acl.Rules, roles map[string]grants) (rules []*acl.Rules) {
	for _, p := range g.Policies {
		rules = append(rules, policies[p.Name])
	}
	for _, s := range g.ServiceIdentities {
		r, _ := Parse(`service "` + s.ServiceName + `" { policy = "write" } service "` + s.ServiceName + `-sidecar-proxy" {
			policy = "write" } service_prefix "" { policy = "read" } node_prefix "" { policy = "read" }`)
		rules = append(rules, r)
	}
	for _, r := range g.Roles {
		rules = append(rules, all(roles[r.Name], policies, roles)...)
	}
	return rules
}

func checkDecisions(t *testing.T, step string, a *acl.Authorizer, answer json.RawMessage) int {
	var want []struct {
		Resource, Access, Segment string
		Allow                     bool
	}
	require.NoError(t, json.Unmarshal(answer, &want))
	for _, w := range want {
		kind := acl.Resource(w.Resource)
		if kind == "intention" {
			kind = acl.Intentions
		}
		need := acl.Need{Resource: kind, Access: acl.Access(strings.ToLower(w.Access))}
		require.Equal(t, w.Allow, a.Allows(need, w.Segment), "%s: %v on %q", step, need, w.Segment)
	}
	return len(want)
}

func TestParseRefuses(t *testing.T) {
	t.Parallel()
	tooLong := `key "a" { policy = "read" }` + strings.Repeat(" ", MaxRules)
	for rules, want := range map[string]string{
		tooLong: "bytes, and 524288 are allowed",

		`key "a" { policy = "look" }`:                         `"a" has the policy "look", which must be read, list, write or deny`,
		`key "a" { }`:                                         `Invalid key policy: "a" has the policy ""`,
		`key "a" "b" { policy = "read" }`:                     `write key "name" { policy = "read" }`,
		`node_prefix "a" { policy = "list" }`:                 `"a" has the policy "list", which must be read, write or deny`,
		`service "a" { policy = "read" intentions = "list" }`: "Invalid service intentions policy",
		`service "a" { intentions = "read" }`:                 "Invalid service policy",
		`acl = "list"`:                                        `Invalid acl policy: "list"`,
		`operator { policy = "read" }`:                        "Failed to parse ACL rules: At 1:10: operator must be a string",
		`key "a" { policy = ["read"] }`:                       "Failed to parse ACL rules: At 1:20: policy must be a string",
		`key "a" { policy = "read" policy = "write" }`:        `The argument "policy" at 1:27 was already set`,
		`key "a" { policy = "read"`:                           "object expected closing RBRACE got: EOF",
		`hello`:                                               "Failed to parse ACL rules: At 1:7: key 'hello' expected start of object",
		`{"key": {"a": {"policy": "look"}}}`:                  `Invalid key policy: "a"`,
		// Consul takes the word "policy" for the name of the key here.
		`key_prefix { policy = "write" }`: `write key_prefix "name" { policy = "read" }`,
		`key = "a"`:                       `write key "name"`,
		`{"key": {"a": []}}`:              `write key "name"`,
		`{"key": {"a": [{}]}}`:            `"a" has the policy ""`,
	} {
		_, err := Parse(rules)
		require.ErrorContains(t, err, want, rules[:min(80, len(rules))])
	}
}

func TestParseAccepts(t *testing.T) {
	t.Parallel()
	for rules, allowed := range map[string]bool{
		"": false, "  \n ": false, "{}": false,
		`# a comment` + "\n" + `key "a" { policy = "READ" extra = 1 }`: true,
		`KEY "a" { policy = "read" }`:                                  true,
		`{"key_prefix": {"": {"policy": "read"}}}`:                     true,
		`key_prefix = { "a" = { policy = "read" } }`:                   true,
		`key { "b" { policy = "deny" } "a" = { policy = "read" } }`:    true,
		`{"key_prefix": {"": [{"policy": "read"}]}}`:                   true,
		`{"key": [{"a": [{"policy": "read"}, {"policy": "deny"}]}]}`:   false,
		`key = {} key_prefix = []`:                                     false,
		`kv "a" { policy = "read" } namespace "b" { acl = "write" }`:   false,
		`key "a" { policy = "read" } key "a" { policy = "deny" }`:      false,
	} {
		r, err := Parse(rules + strings.Repeat(" ", MaxRules-len(rules))) // as long as they may be
		require.NoError(t, err, rules)
		readsKeys := acl.Need{Resource: acl.Key, Access: acl.Read}
		require.Equal(t, allowed, acl.NewAuthorizer(false, r).Allows(readsKeys, "a"), rules)
	}
}

// What rules say as a text is read as the same rules.
func TestParseReadsItsOwnTexts(t *testing.T) {
	t.Parallel()
	for _, l := range []acl.Level{acl.MayRead, acl.MayWrite, acl.Denied} {
		r := acl.NewRules()
		for _, kind := range acl.Scalars {
			r.AddScalar(kind, l)
		}
		for _, kind := range acl.Named {
			r.Add(kind, "a", acl.Rule{Policy: l})
			r.AddPrefix(kind, "b", acl.Rule{Policy: l})
		}
		r.Add(acl.Key, "list", acl.Rule{Policy: acl.MayList})
		r.AddPrefix(acl.Service, "c", acl.Rule{Policy: acl.MayRead, Intentions: l})
		again, err := Parse(r.String())
		require.NoError(t, err)
		require.Equal(t, r, again)
	}
}

func FuzzParse(f *testing.F) {
	f.Add(`key "a" { policy = "read" }`)
	f.Add(`{"service_prefix": {"": {"policy": "write", "intentions": "deny"}}}`)
	f.Add(`operator = "read" mesh = <<E` + "\nread\nE\n")
	f.Fuzz(func(t *testing.T, text string) {
		cost.Below(t, func() {
			if r, err := Parse(text); err == nil {
				acl.NewAuthorizer(false, r).Allows(acl.Need{Resource: acl.Key, Access: acl.Read}, "a")
			}
		})
	})
}

// Rules that an earlier release accepted are restored from archives, though nobody can write them any more.
func TestStoredRulesMayBeDeeper(t *testing.T) {
	t.Parallel()
	nested := func(n int) string {
		return `acl = "read" other = ` + strings.Repeat("[", n) + strings.Repeat("]", n)
	}
	_, err := Parse(nested(500))
	require.ErrorContains(t, err, "nested more than 64 levels")
	r, err := ParseStored(nested(500), "")
	require.NoError(t, err)
	require.True(t, acl.NewAuthorizer(false, r).Allows(acl.Need{Resource: acl.ACL, Access: acl.Read}, ""))
	_, err = ParseStored(nested(200_000), "")
	require.ErrorContains(t, err, "nested more than 1024 levels")
	_, err = Parse(`other { "\777" = 99999999999999999999999 }`)
	require.NoError(t, err, "literals that nothing reads")
}

// In JSON, all objects of a list share its key.
func TestALongKeyOfManyBlocksIsCheap(t *testing.T) {
	text := `{"` + strings.Repeat(`\t`, 50_000) + `": [` + strings.Repeat("{},", 20_000) + "{}]}"
	allocated := cost.Allocated(func() {
		_, err := Parse(text)
		require.NoError(t, err)
	})
	require.Less(t, allocated, 100<<20, "a copy of the key for each block would take 1 GB")
}
