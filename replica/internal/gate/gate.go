// Package gate is the lock between a state machine and the reads that callers run in their own goroutines.
//
// Unlike a sync.RWMutex, it lets a reader give up, admits in the order of arrival, and does not stop the virtual time
// of testing/synctest while a holder sleeps.
package gate

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
)

// ErrShut refuses a read of a machine that has failed or was closed.
var ErrShut = errors.New("the state machine is closed")

// Gate admits one writer, or readers.
type Gate struct {
	shared  bool
	turn    chan struct{} // has a token while somebody holds the gate alone, or passes through it
	readers sync.WaitGroup
	sharing atomic.Int64 // how many those are
	shut    chan struct{}
	once    sync.Once
}

// New returns a gate. Unless it is shared, readers also exclude each other.
func New(shared bool) *Gate {
	return &Gate{shared: shared, turn: make(chan struct{}, 1), shut: make(chan struct{})}
}

// Lock waits until the readers that came earlier have finished, and keeps out later ones. It tells whether there were any.
func (g *Gate) Lock() (waited bool) {
	waited = len(g.turn) > 0 || g.sharing.Load() > 0
	g.turn <- struct{}{}
	g.readers.Wait()
	return waited
}

// Unlock admits the next in line.
func (g *Gate) Unlock() { <-g.turn }

// Shut refuses all reads that have not begun.
func (g *Gate) Shut() { g.once.Do(func() { close(g.shut) }) }

// Read calls f while no writer holds the gate. After an error f has not run.
func (g *Gate) Read(ctx context.Context, f func()) error {
	if err := g.enter(ctx); err != nil {
		return err
	}
	if g.shared {
		g.readers.Add(1)
		g.sharing.Add(1)
		g.Unlock()
		defer g.readers.Done()
		defer g.sharing.Add(-1)
	} else {
		defer g.Unlock()
	}
	select {
	case <-g.shut:
		return ErrShut
	default:
		f()
		return nil
	}
}

func (g *Gate) enter(ctx context.Context) error {
	select { // a free gate is the usual case, and cheaper
	case g.turn <- struct{}{}:
		return nil
	default:
	}
	select {
	case g.turn <- struct{}{}:
		return nil
	case <-g.shut:
		return ErrShut
	case <-ctx.Done():
		return ctx.Err()
	}
}
