package sim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

// A server's response can reach a client agent of another datacenter after that server is gone.
func TestAListOfTheFormerClusterMayArriveAfterARebuild(t *testing.T) {
	t.Parallel()
	w := newWorld(followingLists(1), nil)
	req := &wire.Request{Read: &wire.Read{Query: &catalog.KVKeysQuery{}}}
	sent, madeUp := catalog.Answer{Value: []string{"a"}, Index: 7}, catalog.Answer{Value: []string{"b"}, Index: 7}
	w.wholeLists()[w.listResult(req.Read.Query, req.Token, sent)] = true
	w.rebuilt()
	w.checkCopy(w.hosts[0], req, &wire.Response{Answer: &sent})
	require.NoError(t, failure(w))
	w.checkCopy(w.hosts[0], req, &wire.Response{Answer: &madeUp})
	require.ErrorContains(t, failure(w), "that no server had for that token:\n"+
		"  Value[b]: only in the agent's result\n  Value[a]: only in the servers' result\n")
}
