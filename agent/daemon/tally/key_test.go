package tally

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

// An agent asks again and again for a page that a limit holds back. Its client has made one request.
func TestRetriedPagesAreNoRefusals(t *testing.T) {
	t.Parallel()
	var sum wire.Counts
	count := func(from string, code wire.Code) {
		_, c := Describe(&wire.Request{Read: &wire.Read{Query: (&catalog.KVListQuery{}).WithPage("view", from)}})
		sum.Add(Outcome(c, &wire.Response{Code: code}, 0))
	}
	count("", wire.Busy)
	count("", wire.OK)
	for range 10 {
		count("second", wire.Busy)
	}
	count("second", wire.OK)
	require.Equal(t, wire.Counts{Requests: 2, Refusals: 1}, sum)
}
