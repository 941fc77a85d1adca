package checks

import "context"

// minSlots is how many checks of a sort may run at once, however low the limit of open files is.
const minSlots = 64

// slots bounds how many checks run at once. Checks whose last run timed out get only three quarters of the slots, so
// that they cannot hold up those that respond.
type slots struct{ all, hung chan struct{} }

// divide returns the slots that fit a limit of open files. Package descriptors leaves an eighth of it for checks and
// the agent's own connections. A running program takes two files.
func divide(openFiles int) (connections, programs *slots) {
	return newSlots(max(openFiles/16, minSlots)), newSlots(max(openFiles/48, minSlots))
}

func newSlots(n int) *slots {
	return &slots{all: make(chan struct{}, n), hung: make(chan struct{}, n-n/4)}
}

// take returns when it has a slot, or with false when ctx has ended. It calls delayed before it waits.
func (s *slots) take(ctx context.Context, hung bool, delayed func()) (release func(), ok bool) {
	needed := []chan struct{}{s.all}
	if hung {
		needed = []chan struct{}{s.hung, s.all}
	}
	var held []chan struct{}
	release = func() {
		for _, c := range held {
			<-c
		}
	}
	for _, c := range needed {
		if len(c) == cap(c) {
			delayed()
		}
		select {
		case c <- struct{}{}:
			held = append(held, c)
		case <-ctx.Done():
			release()
			return nil, false
		}
	}
	return release, true
}
