package invariants

import (
	"fmt"
	"sort"
	"time"
)

// Commits has the times at which entries were first known to be committed. It may have all entries of a log, or those
// that change one record. The invariant: a state that passes for current at some time has all commits until then.
type Commits struct{ list []commit }

type commit struct {
	index uint64
	at    time.Duration
}

// Add takes an entry that a server is about to apply. Only the first server counts.
func (c *Commits) Add(index uint64, at time.Duration) {
	if n := len(c.list); n == 0 || index > c.list[n-1].index {
		c.list = append(c.list, commit{index, at})
	}
}

// Complete checks that the state at an index has all that was committed before a time.
func (c *Commits) Complete(index uint64, until time.Duration) error {
	i := sort.Search(len(c.list), func(i int) bool { return c.list[i].index > index })
	if i < len(c.list) && c.list[i].at < until {
		return fmt.Errorf("lacks entry %d, which was committed at %v", c.list[i].index, c.list[i].at)
	}
	return nil
}
