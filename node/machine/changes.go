package machine

import (
	"time"

	"concord/catalog"
)

// ReadChanges is ReadFor for a catalog.Followable query of an agent that has a version of the list, or the zero one.
// The value is the whole list, or the *catalog.Changes since that version. A nil client may see everything.
func (m *Machine) ReadChanges(c *catalog.Client, now time.Time, q catalog.Query,
	have catalog.ListVersion) (catalog.Answer, uint64, error) {
	if c == nil {
		return m.Read(q)
	}
	return m.ReadFor(*c, now, q)
}
