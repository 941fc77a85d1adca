package policy

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestIgnored(t *testing.T) {
	t.Parallel()
	for text, want := range map[string][]string{
		``: nil,
		`ACL = "read", Service_Prefix "" { Policy = "read", intentions = "deny" }`: nil,
		`{"key": [{"policy": [{"policy": "read"}], "b": [{"policy": "read"}]}]}`:   nil,
		`keys_prefix "a" { policy = "deny" }`:                                      {`rule "keys_prefix"`},
		`{"services": {"a": {"policy": "deny"}, "b": {"policy": "deny"}}}`:         {`rule "services"`},
		`acl_prefix "" { policy = "deny" }, operators = "deny"`:                    {`"acl_prefix"`, `"operators"`},
		`service "a" { policy = "read", intention = "deny" }`:                      {`field "intention"`},
		`{"node": [{"a": [{"policy": "read", "intentions": "deny"}]}]}`:            {`field "intentions"`},
		`key "a" { policy = "read", key "b" { policy = "deny" } }`:                 {`field "key"`},
		`"k\u00e9y\n" = 1`:                         {`"k\u00e9y\n"`},
		`a = 1, b = 1, c = 1, d = 1, e = 1, f = 1`: {`"a"`, `"b"`, `"c"`, `"d"`, `"e"`},
		strings.Repeat("x", 999) + " = 1":          {`"` + strings.Repeat("x", 32) + `"`},
	} {
		_, err := Parse(text)
		require.NoError(t, err, text)
		got := Ignored(text)
		require.Len(t, got, len(want), text)
		for i, part := range want {
			require.Contains(t, got[i].Message, part)
		}
	}
}

func TestCheckIgnored(t *testing.T) {
	t.Parallel()
	const harmless = `a = 1, b = 1, c = 1, d = 99999999999999999999, e = "\777", f { "\777" = 1 }, `
	for text, want := range map[string]string{
		`key-prefix "secret/" { policy = "deny" }`:                                                    `rule "key-prefix" has no effect: write "key_prefix"`,
		`KeyPrefix "a" { policy = "read" }`:                                                           `write "key_prefix"`,
		`{"services": {"a": {"policy": "read"}}}`:                                                     `write "service"`,
		`opertaor = "read"`:                                                                           `write "operator"`,
		`service "a" { policy = "write", intention = "read" }`:                                        `field "intention" has no effect: write "intentions"`,
		`{"key": [{"a": [{"policy": "write", "polcy": "read"}]}]}`:                                    `write "policy"`,
		`kv "a" { policy = "DENY" }`:                                                                  `"kv" has a deny that denies nothing: remove it, or write one of agent, agent_prefix,`,
		`acl_prefix "" { policy = "deny" }`:                                                           `"acl_prefix" has a deny`,
		`deny "secret/" {}`:                                                                           `"deny" has a deny`,
		`node "a" { policy = "read", intentions = "deny" }`:                                           `field "intentions" has a deny`,
		`key_prefix "" { policy = "read", key "b" { policy = "deny" } }`:                              `field "key" has a deny`,
		`{"kv": [{"a": [{"policy": "deny"}]}]}`:                                                       `"kv" has a deny`,
		`namespace "default" { key "a" { policy = "deny" } }`:                                         `only Consul Enterprise has namespaces`,
		`partition_prefix "" { namespace "a" { acl = "deny" } }`:                                      `only Consul Enterprise has partitions`,
		harmless + `kv = "deny"`:                                                                      `"kv" has a deny`,
		`{"key_prefix": {"": {"policy": "read"}} "key": {"a": {"policy": "deny"}}}`:                   `missing comma`,
		`{"acl": "deny", "key_prefix": {"": {"policy": "read"}}}, "key": {"a": {"policy" : "deny"}}}`: `extra brace`,

		``:       ``,
		harmless: ``,
		`ACL = "deny", Service_Prefix "" { Policy = "deny", intentions = "deny" }`:                          ``,
		`{"key": {"deny": {"policy": "deny"},}, "acl": "deny",}`:                                            ``,
		`acl = "read" # {"acl": "deny"}`:                                                                    ``,
		`identity "deny" { policy = "read" }, identity_prefix "" { policy = "write", intentions = "read" }`: ``,
		`key "a" { policy = "write", intentions = "read", sentinel { code = "deny = rule { true }" } }`:     ``,
		`partition "a" { mesh = "write", namespace_prefix "" { policy = "write", acl = "write" } }`:         ``,
	} {
		_, err := Parse(text)
		require.NoError(t, err, text)
		if err := CheckIgnored(text); want == "" {
			require.NoError(t, err, text)
		} else {
			require.ErrorContains(t, err, want, text)
		}
	}
}
