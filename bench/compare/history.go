package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
)

// historyRows is the name for all rows that measure Concord with and without its history.
const historyRows = "history"

// historyWork is a row that shows what the history costs.
func historyWork(name, title string, servers, size int, run func(*trial, context.Context) error) *work {
	return &work{name: historyRows + "-" + name, title: title, size: size, run: run, main: rate, servers: servers,
		history: true, onRequest: true}
}

// setHistory does not rely on the default, so that the two sides of a row differ for certain.
func (t *trial) setHistory(ctx context.Context) error {
	body := fmt.Appendf(nil, `{"Kind": "history", "Enabled": %t}`, t.Role != noHistory)
	if err := t.leader.Call(ctx, "PUT", "/v1/config", body, nil); err != nil {
		return fmt.Errorf("this row needs a Concord that has a history: %w", err)
	}
	return nil
}

// overwrites gives keys that exist a value that they did not have, so that each write has an old value to keep.
func (t *trial) overwrites(ctx context.Context) error {
	keys, err := t.loadedKeys(ctx)
	if err != nil {
		return err
	}
	return t.drive(ctx, t.clients, func() operation {
		h, body := newHTTP(ctx, t.leader.HTTP), slices.Clone(value)
		return func(i int) error {
			binary.BigEndian.PutUint64(body, uint64(i))
			return h.do("PUT", "/v1/kv/"+keys[i*stride%len(keys)], body, yes)
		}
	})
}

// history is the table of the rows that measure the history.
func (r *results) history() string {
	lines := [][]string{{"cost of the history", "unit", "with it", "without it"}}
	for _, w := range r.works() {
		if !w.history {
			continue
		}
		cells := func(title string, m metric) []string {
			return []string{title, string(m), r.cell(w, concord, m), r.cell(w, noHistory, m)}
		}
		lines = append(lines, cells(r.title(w), rate), cells("", serverCPU), cells("", p99))
	}
	return table(lines)
}
