package descriptors

import "sync"

// Pool has the descriptors for connections that others open. Each listener is a Part of it with a guaranteed share. It
// may borrow what the others do not use, and closes connections when they need it back. Parts that all want to borrow
// get equally much.
type Pool struct {
	mu         sync.Mutex
	size, used int
	parts      []*Part
}

// NewPool returns a pool of so many descriptors. The shares of its parts must not add up to more.
func NewPool(size int) *Pool { return &Pool{size: size} }

// Part counts the connections of a listener. Its methods but Settle may be called while the listener holds a lock.
type Part struct {
	of          *Pool
	share, used int
	shed        func()
}

// Part adds a listener. shed must close one of its connections, and call Give for it. Of a nil pool, the part has just
// its share.
func (p *Pool) Part(share int, shed func()) *Part {
	if p == nil {
		p = NewPool(share)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	part := &Part{of: p, share: share, shed: shed}
	p.parts = append(p.parts, part)
	return part
}

// Limit is how many connections the part may have now. It is never less than its share.
func (p *Part) Limit() int {
	pool := p.of
	pool.mu.Lock()
	defer pool.mu.Unlock()
	spare, borrowers := pool.size-p.share, 1
	for _, other := range pool.parts {
		if other == p {
			continue
		}
		if spare -= min(other.used, other.share); other.loan() > 0 {
			borrowers++
		}
	}
	return max(p.share, p.share+spare/borrowers, p.used+pool.size-pool.used)
}

func (p *Part) loan() int { return p.used - p.share }

// Take counts a new connection. Settle must follow.
func (p *Part) Take() { p.add(1) }

// Give counts the end of a connection.
func (p *Part) Give() { p.add(-1) }

func (p *Part) add(n int) {
	p.of.mu.Lock()
	defer p.of.mu.Unlock()
	p.used += n
	p.of.used += n
}

// Settle takes a descriptor back from the part that has borrowed most, if the pool is overdrawn.
func (p *Part) Settle() {
	if debtor := p.of.debtor(); debtor != nil {
		debtor.shed()
	}
}

func (p *Pool) debtor() (most *Part) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.used <= p.size {
		return nil
	}
	for _, part := range p.parts {
		if part.loan() > 0 && (most == nil || part.loan() > most.loan()) {
			most = part
		}
	}
	return most
}
