package machine

import (
	"sync"

	"concord/catalog"
)

// bases keep the last list of instances of each health query. The next evaluation patches it with its changes, as a
// client agent does, so a change of one check costs little in a service of any size.
type bases struct {
	mu     sync.Mutex
	byKey  map[string]base
	weight int
}

type base struct {
	list   []*catalog.CheckServiceNode
	at     uint64 // the index of the list's state; 0: there is no list
	weight int
}

// maxBases bounds the instances of all bases. The answers in the cache and those of blocking queries share them.
const maxBases = 1 << 17

// reset forgets everything, because the state is replaced.
func (all *bases) reset() {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.byKey, all.weight = map[string]base{}, 0
}

func (all *bases) get(key string) base {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.byKey[key]
}

// put keeps the list of the state at an index. It drops random bases while there are too many, so most still serve if
// a few more are in use than fit.
func (all *bases) put(key string, index uint64, list []*catalog.CheckServiceNode) {
	all.mu.Lock()
	defer all.mu.Unlock()
	b := base{list, index, 1 + len(list) + len(key)>>8} // clients choose how long a query is
	all.weight += b.weight - all.byKey[key].weight
	all.byKey[key] = b
	for key, b := range all.byKey {
		if all.weight <= maxBases {
			return
		}
		all.weight -= b.weight
		delete(all.byKey, key)
	}
}

// refresh evaluates a query, from its base if it can. A list of instances gets the index of its version.
func (m *Machine) refresh(q catalog.Query) (catalog.Answer, uint64, error) {
	if _, ofService := q.(*catalog.HealthServiceQuery); !ofService {
		return m.Evaluate(q)
	}
	key := string(cacheKey(q))
	b := m.bases.get(key)
	a, applied, err := m.evaluateChanges(q, catalog.Held{Index: b.at})
	if changes, known := a.Value.(*catalog.Changes); known {
		a.Value, _ = catalog.Patch(q, b.list, changes)
	} else if err == nil {
		a, applied, err = m.evaluateInstances(q)
	}
	if err == nil {
		m.bases.put(key, applied, a.Value.([]*catalog.CheckServiceNode))
	}
	return a, applied, err
}

// evaluateInstances reads a whole list. After a start or a restore, all services are read at once. That takes seconds,
// so these reads pass a turnstile.
func (m *Machine) evaluateInstances(q catalog.Query) (a catalog.Answer, applied uint64, err error) {
	m.whole.Pass()
	applied, err = m.look(func(view catalog.View, _, floor uint64) error {
		if a, err = catalog.Run(view, q); err == nil {
			a.Index = max(a.Index, floor)
			a.Version.Index, err = catalog.VersionIndex(view, q, a.Index)
		}
		return err
	})
	return a, applied, err
}
