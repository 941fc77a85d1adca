// Package some has the names that package catalogtest draws from. They are few, so that records often collide. The
// catalog's own tests need them too, and cannot import that package.
package some

import (
	"slices"
	"time"
)

// Names and IDs. An empty one stands for none, and one that is repeated is drawn more often.
var (
	Nodes    = []string{"n1", "n2", "N2", "n", "n\x00"}
	NodeIDs  = []string{"", "", "11111111-aaaa-1111-1111-111111111111", "22222222-2222-2222-2222-222222222222"}
	Sessions = []string{"33333333-3333-3333-3333-333333333333", "44444444-4444-4444-4444-444444444444",
		"55555555-5555-5555-5555-555555555555"}
	QueryIDs = []string{"66666666-6666-6666-6666-66666666666a", "77777777-7777-7777-7777-777777777777",
		"88888888-8888-8888-8888-888888888888"}
	ACLIDs = []string{"aaaaaaaa-1111-4111-8111-111111111111", "bbbbbbbb-1111-4111-8111-111111111111",
		"cccccccc-1111-4111-8111-111111111111"}
	Keys     = []string{"a", "a/", "a/b", "a/b/c", "a/c", "ab", "b", "\x00", "a\xff", "a\xff\xff", "\xff"}
	Prefixes = slices.Concat(Keys, []string{"", "a/b/", "zz"})
)

// Time is when the tokens are created.
var Time = time.Unix(1<<30, 0).UTC()

// Secret is that of the token with an accessor ID.
func Secret(accessor string) string { return "d" + accessor[1:] }
