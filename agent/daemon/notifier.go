package daemon

import "sync"

// notifier wakes everyone who waits for a change. Its zero value is ready for use.
type notifier struct {
	mu   sync.Mutex
	next chan struct{} // closed at the next change; nil: nobody waits
}

// changed is closed at the next change.
func (b *notifier) changed() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.next == nil {
		b.next = make(chan struct{})
	}
	return b.next
}

func (b *notifier) notify() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.next != nil {
		close(b.next)
		b.next = nil
	}
}
