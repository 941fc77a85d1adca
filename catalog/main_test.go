package catalog

import (
	"flag"
	"testing"

	"concord/internal/test/tier"
)

// TestMain draws fewer cases outside the search tier, because one takes up to a sixth of a second. With -short, rapid
// draws a fifth of those. The flag -rapid.checks is parsed later, and wins.
func TestMain(m *testing.M) {
	if err := flag.Set("rapid.checks", tier.Size("25", "100")); err != nil {
		panic(err)
	}
	m.Run()
}
