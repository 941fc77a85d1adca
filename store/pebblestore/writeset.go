package pebblestore

import (
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
)

// writeSet has the last write of each key in a batch. The next batch uses its memory again.
type writeSet struct {
	at      map[string]int // places in all
	all     []write
	waiting []int  // those that Pebble's batch lacks
	size    int    // of these
	values  []byte // the newest block of values
}

type write struct {
	key              string
	value            []byte
	deleted, waiting bool
}

// Bounds of the memory that is used again.
const (
	keptWrites = 1 << 13
	keptBytes  = 2 << 20
)

func (ws *writeSet) find(key []byte) *write {
	if i, ok := ws.at[string(key)]; ok {
		return &ws.all[i]
	}
	return nil
}

func (ws *writeSet) put(key, value []byte, deleted bool) {
	i, ok := ws.at[string(key)]
	if !ok {
		i, ws.all = len(ws.all), append(ws.all, write{key: string(key)})
		ws.at[ws.all[i].key] = i
	}
	w := &ws.all[i]
	if !w.waiting {
		ws.waiting = append(ws.waiting, i)
	}
	if ws.values == nil || cap(ws.values)-len(ws.values) < len(value) {
		ws.values = make([]byte, 0, max(len(value), min(2*cap(ws.values), keptBytes)))
	}
	from := len(ws.values)
	ws.values = append(ws.values, value...)
	w.value, w.deleted, w.waiting = ws.values[from:], deleted, true
	ws.size += len(key) + len(value) + 1
}

// pass gives Pebble the writes that wait, in the order of their keys.
func (ws *writeSet) pass(b *pebble.Batch) (err error) {
	slices.SortFunc(ws.waiting, func(i, j int) int { return strings.Compare(ws.all[i].key, ws.all[j].key) })
	var key []byte
	for _, i := range ws.waiting {
		w := &ws.all[i]
		if key, w.waiting = append(key[:0], w.key...), false; w.deleted {
			err = b.Delete(key, nil)
		} else {
			err = b.Set(key, w.value, nil)
		}
		if err != nil {
			return err
		}
	}
	ws.waiting, ws.size = ws.waiting[:0], 0
	return nil
}

// forget removes all writes.
func (ws *writeSet) forget() {
	switch room := cap(ws.all); {
	case room > keptWrites || cap(ws.values) > keptBytes:
		*ws = *newWriteSet()
		return
	case room > 16*len(ws.all): // clearing takes time for all the room
		for i := range ws.all {
			delete(ws.at, ws.all[i].key)
		}
	default:
		clear(ws.at)
	}
	clear(ws.all)
	*ws = writeSet{at: ws.at, all: ws.all[:0], waiting: ws.waiting[:0], values: ws.values[:0]}
}

func newWriteSet() *writeSet { return &writeSet{at: map[string]int{}} }
