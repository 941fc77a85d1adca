package busy

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
)

// floodWriters each overwrite a key of their own, up to floodWrites times beside one operation.
const floodWriters, floodWrites = 4, 2000

// Flood is Rush with further writers, so that commits fall even into a read that takes a millisecond. It is for real
// time: in virtual time a read takes none.
func (l *Load) Flood() (end func()) {
	if l == nil {
		return func() {}
	}
	endRush := l.Rush()
	flooding, stop := context.WithCancel(context.Background())
	var writers sync.WaitGroup
	for n := range floodWriters {
		writers.Go(func() { l.flood(flooding, n) })
	}
	return func() {
		stop()
		writers.Wait()
		endRush()
	}
}

// flood counts in a key until ctx ends or a request fails. The key must then have the last count, unless a restore has
// interfered. Each flood has new keys, because a failed write of an earlier one may still come.
func (l *Load) flood(ctx context.Context, writer int) {
	a := &api{agents: l.api.agents, at: writer % len(l.api.agents), token: l.api.token}
	l.mu.Lock()
	l.floods++
	path, ended := fmt.Sprint("kv/", l.api.name, "/flood/", l.floods), l.restores-l.running
	l.mu.Unlock()
	count, uncancelled := 0, context.WithoutCancel(ctx)
	for count == 0 || count < floodWrites && ctx.Err() == nil {
		if count++; a.put(uncancelled, path, count) != nil {
			return
		}
	}
	var found []pair
	if a.get(uncancelled, path+"?consistent", &found) != nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.restores == ended && (len(found) != 1 || string(found[0].Value) != strconv.Itoa(count)) {
		l.floodErr = errors.Join(l.floodErr, fmt.Errorf("%w: %s is %s, want %d", ErrLost, path, found, count))
	}
}
