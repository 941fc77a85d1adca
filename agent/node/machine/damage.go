package machine

import "concord/store"

// setStore replaces the store, also for Damage.
func (m *Machine) setStore(st store.Store) {
	m.st = st
	m.inUse.Store(&st)
}

// Damage says which part of the state is known to be unreadable; nil: none. The rest still works. Any goroutine may
// call it, and it never waits.
func (m *Machine) Damage() error {
	if st, ok := (*m.inUse.Load()).(interface{ Damage() error }); ok {
		return st.Damage()
	}
	return nil
}
