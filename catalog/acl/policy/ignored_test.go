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
