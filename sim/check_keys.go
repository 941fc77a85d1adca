package sim

import (
	"errors"
	"fmt"

	"concord/agent/node"
	"concord/agent/node/machine"
	"concord/catalog"
	"concord/sim/invariants"
)

// keyCaches compares what a server remembers of the last keys that changed with what its store has. A wrong entry
// lasts, so it is enough to look now and then.
func (c *checkers) keyCaches(h *Host, d *node.ApplyDone) {
	const keys, every = 3, 8
	for _, t := range d.Outcome.Topics {
		if t.Kind == catalog.TopicKV && t.Name != "" {
			c.w.lastKeys = append(c.w.lastKeys[max(0, len(c.w.lastKeys)+1-keys):], t.Name)
		}
	}
	if m := h.disk.machine; m.Index()%every == 0 || d.Outcome.Restored {
		for _, key := range c.w.lastKeys {
			c.verify("same state", sameAsStored(m, key))
		}
	}
}

// sameAsStored reads a key, and the index of the names that begin with it. A list of entries uses no cache.
func sameAsStored(m *machine.Machine, key string) error {
	list, _, err1 := m.Read(&catalog.KVListQuery{Prefix: key})
	names, _, err2 := m.Read(&catalog.KVKeysQuery{Prefix: key})
	one, _, err3 := m.Read(&catalog.KVGetQuery{Key: key})
	if err := errors.Join(err1, err2, err3); err != nil {
		return err
	}
	var stored *catalog.DirEntry
	if all := list.Value.([]*catalog.DirEntry); len(all) > 0 && all[0].Key == key {
		stored = all[0]
	}
	if err := invariants.SameAsStored(&catalog.KVGetQuery{Key: key}, one.Value, stored); err != nil {
		return err
	}
	if names.Index != list.Index {
		return fmt.Errorf("the names under %q have index %d, and their entries %d", key, names.Index, list.Index)
	}
	return nil
}
