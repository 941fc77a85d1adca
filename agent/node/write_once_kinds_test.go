package node

import (
	"cmp"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/catalogtest"
	"concord/catalog/entry"
	"concord/catalog/level"
	"concord/internal/prng"
	"concord/internal/test/tier"
)

// drawnWrite is the request that becomes a command in the log. Every other one has an idempotency key.
func drawnWrite(cmd catalog.Command, number int) wire.Request {
	req := wire.Request{Trusted: true, Command: wire.AppendCommand(nil, catalogtest.Unguarded(cmd))}
	req.Write.ID = wire.WriteID{1, byte(number), byte(number >> 8)}
	if guarded, ok := cmd.(*catalog.Guarded); ok { // with a key, it would get what its token may see by then
		req.Trusted, req.Token = false, guarded.Client.Token
	} else if number%2 == 0 {
		req.Write.Key = &wire.Key{}
	}
	return req
}

// attempt makes a request. It returns the response, and the number of entries with its ID that were applied meanwhile.
func (h *host) attempt(req wire.Request) (resp *wire.Response, entries int) {
	h.commands = nil
	resp = h.ask(&req)
	return resp, h.entriesWith(string(req.Write.ID[:]))
}

// Each write comes again after the next one, and now and then after a restart.
func TestEveryCommandIsAppliedAtMostOnce(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, 1, 0, func(cfg *Config) { cfg.ACL = ACLConfig{Enabled: true} })
	h := c.boss()
	g := catalogtest.New(prng.New(uint64(level.Newest)).IntN, func(q catalog.Query) catalog.Answer {
		a, _, err := h.machine.Read(q)
		require.NoError(t, err)
		return a
	})
	repeated, repeat := map[string]bool{}, func() {}
	for i := 1; i < tier.Size(500, 5000) || len(catalogtest.Missing(catalog.Commands(), repeated)) > 0; i++ {
		require.Less(t, i, 10_000, "these never succeed: %v", catalogtest.Missing(catalog.Commands(), repeated))
		cmd := g.Command(h.machine.Index() + 1)
		req, inner := drawnWrite(cmd, i), catalogtest.Unguarded(cmd)
		if mayPurge(inner) { // a purged value is withheld from a repeated transaction, too
			repeat()
			repeat = func() {}
		}
		first, entries := h.attempt(req)
		result := cmp.Or(first.Result, &catalog.Result{Err: first.Err})
		if g.Learn(result); entries == 0 { // it was refused before the log
			require.False(t, result.OK, "%T", inner)
			continue
		}
		require.Equal(t, 1, entries, "%T", inner)
		if i%201 == 0 {
			h.restart()
			c.until("the log is replayed", h.server.dedup.ready)
		}
		repeat()
		repeat = func() {
			req.Write.Age = time.Millisecond
			again, entries := h.attempt(req)
			require.Zero(t, entries, "%T", inner)
			require.Equal(t, outcomeOf(first), outcomeOf(again), "%T", inner)
			if result.OK {
				repeated[catalogtest.Kind(cmd)], repeated[catalogtest.Kind(inner)] = true, true
			}
		}
	}
}

func mayPurge(cmd catalog.Command) bool {
	switch cmd := cmd.(type) {
	case *catalog.WriteConfigEntry:
		return cmd.Entry.Kind == entry.KindHistory
	case *catalog.DeleteConfigEntry:
		return cmd.Kind == entry.KindHistory
	}
	_, purges := cmd.(*catalog.PurgeHistory)
	return purges
}

// outcomeOf is what a response tells another agent about a write.
func outcomeOf(resp *wire.Response) string {
	return fmt.Sprintf("%v %s %q", resp.Code, resp.Err, wire.AppendReceipt(nil, &wire.Stamp{}, resp.Result))
}
