package stream

import (
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"concord/transport"
)

// An endpoint that is dialled under another name than its own is behind an alias, or has inherited the IP address of
// the endpoint that was meant. DESIGN.md says how the two cases are told apart.

const (
	// exactMark begins the nonce of a hello that only the endpoint with the dialled address may accept. To a release
	// that does not know the mark, it is a nonce like any other.
	exactMark = "exactly!"
	// nameMemory is how long a name is remembered after its last connection. The name may then become an alias.
	nameMemory = time.Minute
	maxNames   = 4096
	// minAliasLife is how long a connection to an alias is used at least, before the alias is looked up again.
	minAliasLife = time.Second
)

var errElsewhere = errors.New("it is meant for another endpoint")

// names are the addresses that recent inbound connections have named in one field of their hellos.
type names struct {
	mu   sync.Mutex
	uses map[transport.Addr]*nameUse
}

type nameUse struct {
	open        int // connections
	first, last time.Time
}

func (u *nameUse) isRecent() bool { return u != nil && (u.open > 0 || time.Since(u.last) < nameMemory) }

func (n *names) has(name transport.Addr) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.uses[name].isRecent()
}

// use counts a connection until done is called, and returns for how long the name has been in use.
func (n *names) use(name transport.Addr) (age time.Duration, done func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	u := n.uses[name]
	if !u.isRecent() {
		u = &nameUse{first: time.Now()}
		if n.uses == nil {
			n.uses = map[transport.Addr]*nameUse{}
		} else if len(n.uses) >= maxNames {
			maps.DeleteFunc(n.uses, func(_ transport.Addr, u *nameUse) bool { return !u.isRecent() })
		}
		if len(n.uses) < maxNames {
			n.uses[name] = u
		}
	}
	u.open++
	return time.Since(u.first), func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		u.open, u.last = u.open-1, time.Now()
	}
}

// misdirected is an error if either side knows that the dialled name is another endpoint's own address.
func (t *Transport) misdirected(h *hello) error {
	if t.cfg.Endpoint && h.to != t.cfg.Advertise && (h.exact || t.endpoints.has(h.to)) {
		return fmt.Errorf("%w: it wants to reach %q, and this is %q", errElsewhere, h.to, t.cfg.Advertise)
	}
	return nil
}

// watchNames notes the names of an accepted connection for as long as it is open. If the dialled name may be an alias,
// it soon asks for another connection, and more rarely the longer the name keeps leading here.
func (t *Transport) watchNames(c *conn, h *hello) {
	_, ended := t.endpoints.use(h.from)
	var again <-chan time.Time
	unused := func() {}
	if h.to != t.cfg.Advertise {
		var age time.Duration
		age, unused = t.aliases.use(h.to)
		again = time.After(max(minAliasLife, age/4))
	}
	t.run(func() {
		defer ended()
		defer unused()
		select {
		case <-again:
			t.askForAnother(c)
			<-c.ended
		case <-c.ended:
		}
	})
}
