package sim

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"reflect"
	"slices"
	"time"

	"concord/agent/node/machine"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/entry"
	"concord/raft"
	"concord/sim/invariants"
	"concord/store"
)

// pastModel checks this invariant: on each server, a read of keys at an index or a time equals the state at that
// moment, or is refused for a reason.
//
// The model (invariants/past.go) keeps the present keys of the spare state machine after each entry, so it knows every
// state without the history's records. It checks reads and reverts against these states.
//
// Refusals must not hide a bug. The horizon may move only to a restore, or past records that are too old or too many.
// Above the horizon, only an exclusion, a purge or a very large deletion excuses a refusal. The coverage table counts
// each kind of response.
//
// This file also compares the history's rows in the servers' stores, their size with MaxBytes, and their times with the
// times in the log. A simulated wall clock is wrong only at a leader that is cut off, so no leader's time is behind the
// previous leader's time.
type pastModel struct {
	invariants.Past
	machine *machine.Machine
	rows    invariants.SameState
	// postponedBytes is the largest size of the history after a command for which damage has postponed the expiry.
	postponedBytes uint64
}

// addPast gives the model the state after a command.
func (c *checkers) addPast(e *raft.Entry, out *machine.Outcome) {
	p := &c.past
	origin, data := wire.CutOrigin(e.Data)
	if origin.NoExpiry {
		c.notePostponedExpiry()
	}
	before := p.Newest()
	s := &invariants.State{Index: e.Index + out.Applied.Offset, Time: origin.Time, Keys: before.Keys,
		Settings: before.Settings, Restored: out.Restored, Result: &out.Results[0],
		Limited: origin.Limited && out.Results[0].TooLarge}
	s.Command, _ = wire.DecodeCommand(data)
	if g, ok := s.Command.(*catalog.Guarded); ok {
		s.Command = g.Command
	}
	if out.Restored || slices.ContainsFunc(out.Topics, func(t catalog.Topic) bool {
		return t.Kind == catalog.TopicKV || t.Kind == catalog.TopicKVTree
	}) {
		s.Keys = p.keys(before.Keys)
	}
	switch s.Command.(type) {
	case nil, *catalog.TendHistory, *catalog.WriteConfigEntry, *catalog.DeleteConfigEntry, *catalog.CopyConfigEntries:
		s.Settings = p.settings()
	}
	status := readNow[*catalog.HistoryStatus](p.machine, &catalog.HistoryStatusQuery{})
	if s.Horizon = status.Horizon.Index; status.Enabled != (s.Settings != nil) {
		c.w.fail("history", "at index %d the history is on: %v, and its settings are %+v", s.Index, status.Enabled, s.Settings)
	}
	if s.Settings != nil && origin.Time.IsZero() {
		c.w.fail("history", "the history is on at index %d, but the leader has given that entry no time", s.Index)
	}
	c.usesAreQuiet(s.Command, s.Index, out.Topics, s.Result.OK, s.Settings != nil)
	c.verify("history", p.Add(s))
}

// readNow answers a query from a state in memory.
func readNow[T any](m *machine.Machine, q catalog.Query) T {
	answer, _, err := m.Read(q)
	if err != nil {
		panic(err)
	}
	return answer.Value.(T)
}

// keys are the present ones. They share the entries that have not changed with those before.
func (p *pastModel) keys(before map[string]*catalog.DirEntry) map[string]*catalog.DirEntry {
	keys := map[string]*catalog.DirEntry{}
	for _, e := range readNow[[]*catalog.DirEntry](p.machine, &catalog.KVListQuery{}) {
		if keys[e.Key] = e; reflect.DeepEqual(e, before[e.Key]) {
			keys[e.Key] = before[e.Key]
		}
	}
	return keys
}

// settings are those that the config entry or the founding of the cluster asks for, nil for no history.
func (p *pastModel) settings() *entry.History {
	var h *entry.History
	written := readNow[[]*catalog.ConfigEntry](p.machine, &catalog.ConfigEntriesQuery{Kind: entry.KindHistory})
	if len(written) > 0 {
		h = written[0].Entry().(*entry.History)
	} else if readNow[*catalog.HistoryConfig](p.machine, &catalog.HistoryConfigQuery{}).Founded {
		h = entry.DefaultHistory()
	}
	if h == nil || !*h.Enabled {
		return nil
	}
	return h
}

// pastRead checks the answer to a read of the past, from the state at an index.
func (c *checkers) pastRead(who string, q *catalog.PastQuery, answer *catalog.Answer, now uint64) {
	kind, err := c.past.Read(q, now, answer.Value.(*catalog.PastKeys))
	if err != nil {
		c.w.fail("history", "%s: %v", who, err)
		return
	}
	c.w.cover("a read of the past: " + kind)
}

func (c *checkers) notePostponedExpiry() {
	status, _, err := c.past.machine.Read(&catalog.HistoryStatusQuery{})
	if c.verify("storage", err); err == nil {
		c.past.postponedBytes = max(c.past.postponedBytes, countedBytes(status.Value.(*catalog.HistoryStatus)))
	}
}

func countedBytes(s *catalog.HistoryStatus) (sum uint64) {
	for _, b := range s.Budgets {
		sum += b.Bytes
	}
	return sum
}

// historyRows is the table of the history's rows in a store.
const historyRows = 0x0c

// records compares the rows in a server's store with those of the others, and with MaxBytes.
func (c *checkers) records(h *Host) {
	status, index, err := h.disk.machine.Read(&catalog.HistoryStatusQuery{})
	size, sum, err2 := measureRows(h.disk.state.open)
	if err = cmp.Or(err, err2); err != nil {
		c.verify("storage", err)
		return
	}
	s := status.Value.(*catalog.HistoryStatus)
	counted, bound := countedBytes(s), max(s.MaxBytes, c.past.postponedBytes)
	if size > counted || counted > bound || size == 0 && counted > 0 { // a purge leaves less than is counted
		c.w.fail("history", "at index %d %s has %d bytes of records, and counts %d of %d", index, h.name, size, counted, s.MaxBytes)
	}
	digest := map[string]string{"bytes of the rows": fmt.Sprint(size), "their checksum": fmt.Sprint(sum), "status": fmt.Sprint(s)}
	c.verify("history", c.past.rows.At(h.name, index, digest))
}

func measureRows(r store.Reader) (size uint64, sum uint32, err error) {
	err = r.Scan([]byte{historyRows}, []byte{historyRows + 1}, func(k, value []byte) bool {
		size += uint64(len(k) + len(value))
		sum = crc32.Update(crc32.Update(sum, crc32.IEEETable, k), crc32.IEEETable, value)
		return true
	})
	return size, sum, err
}

// recordTimes checks that a server's last records have the times of their commands, which never go back.
func (c *checkers) recordTimes(h *Host, limit int) {
	answer, _, err := h.disk.machine.Read(&catalog.HistoryQuery{Limit: limit})
	if c.verify("storage", err); err != nil {
		return
	}
	var last time.Time
	for _, r := range answer.Value.(*catalog.HistoryPage).Records {
		if want := c.past.TimeOf(r.Index); r.Time.Before(last) || !r.Time.Equal(want) {
			c.w.fail("history", "%s has %+v after a record of %v, and its command is of %v", h.name, r, last, want)
		}
		last = r.Time
	}
}
