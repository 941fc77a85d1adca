package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/entry"
)

// pastPrefix has the keys that a pastWriter changes. No other actor expects anything of them, so it may revert them.
const pastPrefix = "past/"

// largeValue makes a tree too large for the smallest history.
const largeValue = 9000

var pastUsers = workload{"history", makePastUsers}

// makePastUsers makes an operator who turns the history on and uses it, and a reader of the past. pastModel in
// check_past.go checks what they see.
//
// Half of the seeds have Options.History. Half of these seeds begin with the history on, and in the other half a config
// entry turns it on. The operator reverts keys, purges values, and changes the limits and the excluded prefixes.
// Another actor reports uses of tokens, which must wake no blocking query (actor_tokenuses.go).
func makePastUsers(w *World) []actor {
	if !w.Options.History {
		return nil
	}
	x, r := &pastWriter{}, &pastReader{}
	x.loop = w.newLoop("past writer", "past writer", 10*ms, 300*ms, x.next)
	r.loop = w.newLoop("past reader", "past reader", 50*ms, 800*ms, r.next)
	return []actor{x, r}
}

// pastWriter changes keys, reverts them, purges their old values, and changes the settings of the history.
type pastWriter struct {
	loop
	count   int
	planned []catalog.Command // its next commands
	deleted []uint64          // the indexes of its deletions of trees that it has not tried to undo
}

func (x *pastWriter) next() {
	x.w.askAny(x.rng, commandBy(managementSecret, x.command()), func(resp *wire.Response) {
		if resp.Code == wire.OK && resp.Result.Record != nil {
			if r, ok := resp.Result.Record.Value.(*catalog.Reverted); ok && r.Created+r.Updated+r.Deleted > 0 {
				if x.w.cover("keys reverted"); r.At < x.w.checks.past.Newest().Horizon {
					x.w.cover("a deletion undone below the horizon")
				}
			}
		}
		if resp.Code == wire.OK && resp.Result.Tree != nil && resp.Result.Tree.Recorded > 0 {
			x.deleted = append(x.deleted, resp.Result.Index)
		}
		x.later()
	})
}

func (x *pastWriter) command() catalog.Command {
	r, now := x.rng, x.w.checks.past.Newest()
	folder := pastPrefix + []string{"a/", "b/"}[r.IntN(2)]
	key := fmt.Sprint(folder, r.IntN(3))
	scope := []catalog.KeyScope{{Key: key}, {Key: folder, Prefix: true}, {Key: pastPrefix, Prefix: true}}[r.IntN(3)]
	recent := now.Index - min(now.Index, r.Uint64N(60))
	x.count++
	set := catalog.KVWrite{Op: catalog.KVSet, Key: key, Flags: r.Uint64N(2), Value: fmt.Append(nil, "past.", x.count)}
	if r.Chance(1, 8) && x.w.Options.Liveness == 0 { // that mode sizes the load for its links
		set.Value = append(set.Value, strings.Repeat(".", largeValue)...)
	}
	switch n := r.IntN(40); {
	case len(x.deleted) > 0 && x.deleted[0] <= now.Horizon:
		undo := &catalog.RevertKeys{Scope: catalog.KeyScope{Key: folder, Prefix: true}, Undo: x.deleted[0]}
		x.deleted = x.deleted[1:]
		return undo
	case len(x.planned) > 0:
		next := x.planned[0]
		x.planned = x.planned[1:]
		return next
	case n == 39 && x.w.Options.Liveness == 0: // two large values, and a revert that the smallest history cannot hold
		set.Value = append(set.Value, strings.Repeat(".", largeValue)...)
		other := set
		other.Key, other.Value = folder+"3", append(slices.Clone(set.Value), '.')
		x.planned = []catalog.Command{&other, &catalog.RevertKeys{Scope: catalog.KeyScope{Key: folder, Prefix: true},
			At: catalog.Moment{Index: now.Index}, Force: r.Chance(1, 2)}}
	case n == 0 || n < 6 && now.Settings == nil:
		return x.settings()
	case n < 2:
		return &catalog.PurgeHistory{Kind: "key", Names: scope}
	case n < 6:
		revert := &catalog.RevertKeys{Scope: scope, At: catalog.Moment{Index: max(1, recent)}, Force: r.Chance(1, 4)}
		if r.Chance(1, 3) {
			revert.UnchangedSince = recent + r.Uint64N(now.Index-recent+1)
		}
		return revert
	case n < 9:
		if e := now.Keys[key]; e != nil && r.Chance(3, 4) {
			recent = e.ModifyIndex
		}
		return &catalog.RevertKeys{Scope: scope, Undo: max(2, recent)}
	case n < 12:
		return &catalog.KVWrite{Op: catalog.KVDeleteTree, Key: scope.Key}
	case n < 15:
		return &catalog.KVWrite{Op: catalog.KVDelete, Key: key}
	case n < 18:
		return &catalog.WriteWithTTL{Write: set, TTL: keyTTL}
	}
	return &set
}

// settings are mostly so small that records expire within a run.
func (x *pastWriter) settings() catalog.Command {
	r := x.rng
	if r.Chance(1, 10) {
		return &catalog.DeleteConfigEntry{Kind: entry.KindHistory, Name: entry.HistoryName}
	}
	cmd := &catalog.WriteConfigEntry{Entry: catalog.ConfigEntry{Kind: entry.KindHistory, Name: entry.HistoryName}}
	cmd.Entry.Text = fmt.Sprintf(`{"Kind":%q,"Name":%q,"Enabled":%v,"MaxAge":%q,"MaxBytes":%d,"ExcludePrefixes":[%s]}`,
		entry.KindHistory, entry.HistoryName, r.Chance(9, 10), []string{"2s", "6s", "1h"}[r.IntN(3)],
		16<<10<<(2*r.IntN(3)), []string{"", "", `"past/a/"`, `"k1"`}[r.IntN(4)])
	if err := catalog.Prepare(cmd); err != nil {
		panic(err)
	}
	return cmd
}

// pastReader reads the past of all actors' keys. It looks into each server's state, and asks as a client does.
type pastReader struct{ loop }

func (x *pastReader) next() {
	x.look(4, 10)
	q, asked := x.query(x.w.checks.past.Newest().Index), x.w.Now()
	read := &wire.Read{Query: q, Consistency: wire.Consistency(x.rng.IntN(3))}
	x.w.askAny(x.rng, &wire.Request{Token: catalog.Fingerprint(managementSecret), Read: read}, func(resp *wire.Response) {
		if resp.Code == wire.OK && !x.w.rebuiltSince(asked) {
			x.w.checks.pastRead("a client", q, resp.Answer, resp.Applied)
		}
		x.later()
	})
}

func (x *pastReader) rest() { x.look(20, catalog.MaxHistoryLimit) }

// look makes so many reads at each server that runs, and checks so many of its last records.
func (x *pastReader) look(reads, records int) {
	c := &x.w.checks
	for _, h := range x.w.hosts {
		if h.disk.machine == nil {
			continue
		}
		now := h.disk.machine.Index() + h.disk.machine.Applied().Offset
		for range reads {
			q := x.query(now)
			answer, _, err := h.disk.machine.Read(q)
			if c.verify("storage", err); err == nil {
				c.pastRead(h.name, q, &answer, now)
			}
		}
		c.records(h)
		c.recordTimes(h, records)
	}
}

// query mostly asks for a moment between the horizon and now, and else for one around either, or for any.
func (x *pastReader) query(now uint64) *catalog.PastQuery {
	r, past := x.rng, &x.w.checks.past
	horizon := min(past.Newest().Horizon, now)
	near := func(index uint64) uint64 { return index + 2 - min(index+2, r.Uint64N(5)) }
	index := horizon + r.Uint64N(now-horizon+1)
	if r.Chance(1, 3) {
		index = []uint64{near(horizon), near(now), r.Uint64N(now + 1)}[r.IntN(3)]
	}
	q := &catalog.PastQuery{At: catalog.Moment{Index: max(1, index)}, NamesOnly: r.Chance(1, 8)}
	if t := past.TimeOf(index); !t.IsZero() && r.Chance(1, 4) {
		q.At = catalog.Moment{Time: t.Add(time.Duration(r.IntN(3) - 1))}
	}
	q.Scope = catalog.KeyScope{Key: []string{"", "k", pastPrefix, pastPrefix + "a/"}[r.IntN(4)], Prefix: true}
	if r.Chance(1, 2) {
		keys := append(slices.Sorted(maps.Keys(past.Newest().Keys)), "k0", pastPrefix+"a/0", pastPrefix+"b/0")
		q.Scope = catalog.KeyScope{Key: keys[r.IntN(len(keys))]}
	}
	return q
}
