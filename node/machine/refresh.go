package machine

import (
	"maps"
	"slices"
	"sync"

	"concord/catalog"
)

// bases keep the last list of instances of each health query, with the nodes that have changed since. The next
// evaluation reads only those, so a change of one check costs little in a service of any size.
//
// A command is noted before it is committed. So a reader that takes its snapshot first finds all that the snapshot has.
type bases struct {
	mu      sync.Mutex
	noted   uint64 // the index of the last command that was noted
	byKey   map[string]*base
	byID    map[uint64]*base
	watches catalog.Watches
	last    uint64
	weight  int
}

type base struct {
	id      uint64
	key     string
	list    []*catalog.CheckServiceNode // nil: there is none yet
	at      uint64                      // the index of the list's state
	touched map[string]uint64           // by node, the last change; it has all after at
	unread  int                         // commands that were noted since the list was put
}

// maxBases bounds the instances of all bases. The answers in the cache and those of blocking queries share them.
const maxBases = 1 << 17

// spareNodes is how many more nodes or commands than it has instances a base may note. Beyond that it saves nothing,
// and one that nobody reads would slow down each write.
const spareNodes = 4

// weight counts a kilobyte of the query as an instance, because clients choose how long it is.
func (b *base) weight() int { return len(b.list) + spareNodes + len(b.key)>>10 }

// note notes the topics that one command has touched.
func (all *bases) note(index uint64, topics []catalog.Topic) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.noted = index
	for _, id := range all.watches.Touched(topics) {
		b := all.byID[id]
		for _, t := range topics {
			if node := t.Node(); node != "" {
				b.touched[node] = index
			}
		}
		if b.unread++; max(b.unread, len(b.touched)) > len(b.list)+spareNodes {
			all.drop(b)
		}
	}
}

// reset forgets everything, before the state is replaced by one with this index.
func (all *bases) reset(index uint64) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.noted, all.weight, all.watches = index, 0, catalog.Watches{}
	all.byKey, all.byID = map[string]*base{}, map[uint64]*base{}
}

// get returns what the state at an index can be read from. The list is nil if there is none. Then it begins to note.
func (all *bases) get(key string, q catalog.Query, index uint64) (list []*catalog.CheckServiceNode, nodes []string) {
	all.mu.Lock()
	defer all.mu.Unlock()
	b := all.of(key, q)
	if b.at > index {
		return nil, nil
	}
	return b.list, slices.Sorted(maps.Keys(b.touched))
}

// begin begins to note for a query, and tells whether it has a list already. A list is only kept if its state is not
// older than that moment, and a busy server notes far ahead of its state.
func (all *bases) begin(key string, q catalog.Query) bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.of(key, q).list != nil
}

// of returns the base of a query, which may be a new one. mu is held.
func (all *bases) of(key string, q catalog.Query) *base {
	b := all.byKey[key]
	if b == nil {
		all.last++
		b = &base{id: all.last, key: key, at: all.noted, touched: map[string]uint64{}}
		all.byKey[key], all.byID[b.id] = b, b
		all.watches.Add(b.id, catalog.Topics(q))
		all.grow(b.weight())
	}
	return b
}

// put keeps the list of the state at an index, if all later changes are noted.
func (all *bases) put(key string, index uint64, list []*catalog.CheckServiceNode) {
	all.mu.Lock()
	defer all.mu.Unlock()
	b := all.byKey[key]
	if b == nil || b.at > index {
		return
	}
	more := len(list) - len(b.list)
	b.list, b.at, b.unread = list, index, 0
	maps.DeleteFunc(b.touched, func(_ string, at uint64) bool { return at <= index })
	all.grow(more)
}

// grow drops random bases while there are too many. So most still serve if a few more are in use than fit.
func (all *bases) grow(weight int) {
	all.weight += weight
	for _, b := range all.byID {
		if all.weight <= maxBases {
			return
		}
		all.drop(b)
	}
}

func (all *bases) drop(b *base) {
	all.weight -= b.weight()
	all.watches.Remove(b.id)
	delete(all.byKey, b.key)
	delete(all.byID, b.id)
}

// refresh evaluates a query, from its base if it can. After a start or a restore, all services are read whole at once.
// That takes seconds, so those reads pass a turnstile.
func (m *Machine) refresh(q catalog.Query) (a catalog.Answer, applied uint64, err error) {
	if !catalog.Refreshable(q) {
		if _, ofService := q.(*catalog.HealthServiceQuery); ofService {
			m.whole.Pass()
		}
		return m.Evaluate(q)
	}
	key := string(cacheKey(q))
	if !m.bases.begin(key, q) {
		m.whole.Pass()
	}
	applied, err = m.look(func(view catalog.View, index, floor uint64) error {
		if earlier, nodes := m.bases.get(key, q, index); earlier != nil {
			a, err = catalog.Refresh(view, q, earlier, nodes)
		} else {
			a, err = catalog.Run(view, q)
		}
		if a.Index = max(a.Index, floor); err == nil {
			m.bases.put(key, index, a.Value.([]*catalog.CheckServiceNode))
		}
		return err
	})
	return a, applied, err
}
