package node

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

// smallHistory is a cluster whose history has room for nine values of fileSize.
type smallHistory struct {
	*cluster
	before uint64 // the index before all files
}

const fileSize = 4 << 10

func withSmallHistory(of *cluster, files int) *smallHistory {
	c := &smallHistory{cluster: of}
	settings := &catalog.WriteConfigEntry{Entry: catalog.ConfigEntry{Kind: "history", Name: "global",
		Text: `{"Kind":"history","MaxBytes":65536}`}}
	require.NoError(c.t, catalog.Prepare(settings))
	c.before = c.boss().writes(settings).Result.Index
	for i := range files {
		c.boss().writes(file(i))
	}
	return c
}

func file(i int) *catalog.KVWrite {
	return &catalog.KVWrite{Op: catalog.KVSet, Key: fmt.Sprint("files/", i), Value: make([]byte, fileSize)}
}

func (c *smallHistory) revert(force bool) *catalog.RevertKeys {
	return &catalog.RevertKeys{Scope: catalog.KeyScope{Key: "files/", Prefix: true}, At: catalog.Moment{Index: c.before},
		Force: force}
}

func (h *host) writes(cmd catalog.Command) *wire.Response { return h.together(cmd)[0] }

// together makes requests in one drain, and waits for their responses.
func (h *host) together(cmds ...catalog.Command) (responses []*wire.Response) {
	first := h.token + 1
	for _, cmd := range cmds {
		h.token++
		h.OnRequest(h.token, &wire.Request{Command: wire.AppendCommand(nil, cmd)})
	}
	h.Drain()
	for i := range uint64(len(cmds)) {
		h.c.until("there is an answer", func() bool { return h.answers[first+i] != nil })
		responses = append(responses, h.answers[first+i])
	}
	return responses
}

func (c *cluster) aFollower() *host {
	return c.hosts[slices.IndexFunc(c.hosts, func(h *host) bool { return h != c.boss() })]
}

func revertOf(resp *wire.Response) *catalog.Reverted {
	return resp.Result.Record.Value.(*catalog.Reverted)
}

func TestWritesThatOvertakeARevertCannotMakeItIrreversible(t *testing.T) {
	t.Parallel()
	c := withSmallHistory(newCluster(t, 1, 0), 1)
	done := revertOf(c.boss().together(c.revert(false), file(1))[0])
	require.EqualValues(t, 2, done.Deleted, "a revert of busy keys succeeds while it is sure to fit")

	cmds := []catalog.Command{c.revert(false)}
	for i := range 12 {
		cmds = append(cmds, file(i))
	}
	require.Equal(t, catalog.HistoryChanged, revertOf(c.boss().together(cmds...)[0]).Error.Reason)
	require.Equal(t, irreversible, c.boss().writes(c.revert(false)).Err)
}

func TestAWriteThatIsTooLargeForTheHistoryKeepsTheOlderRecords(t *testing.T) {
	t.Parallel()
	c := withSmallHistory(newCluster(t, 1, 0), 12)
	leader, warning := c.boss(), "a write is too large for the history, and is recorded without old values"
	deletes := func(from, to int) *catalog.Result {
		txn := &catalog.TxnWrite{}
		for i := from; i < to; i++ {
			txn.Ops = append(txn.Ops, catalog.TxnOp{Verb: catalog.TxnDelete, KV: &catalog.DirEntry{Key: file(i).Key}})
		}
		return leader.writes(txn).Result
	}
	small := deletes(0, 1)
	require.Nil(t, small.Tree)
	require.False(t, leader.said(warning))
	require.Equal(t, &catalog.TreeDeletion{}, deletes(1, 12).Tree)
	require.True(t, leader.said(warning))
	undo := &catalog.RevertKeys{Scope: catalog.KeyScope{Key: file(0).Key}, Undo: small.Index}
	require.Nil(t, revertOf(leader.writes(undo)).Error)
}

func TestAWriteDoesNotWaitForAFloodOfReverts(t *testing.T) {
	t.Parallel()
	c := withSmallHistory(newCluster(t, 1, 0), 0)
	responses := c.boss().together(append(slices.Repeat([]catalog.Command{c.revert(false)}, 32), &catalog.KVWrite{
		Op: catalog.KVSet, Key: "other"})...)
	for _, revert := range responses[:32] {
		require.True(t, revert.Result.OK)
		require.Less(t, responses[32].Result.Index, revert.Result.Index)
	}
	last, _ := wire.CutOrigin(c.boss().commands[len(c.boss().commands)-1])
	require.NotEmpty(t, last.Rows, "or each would scan the history while it is applied")
}
