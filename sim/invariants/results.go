package invariants

import (
	"fmt"
	"reflect"

	"concord/catalog"
)

// Results: if an entry changes the result of a query, the result has a greater index, and its watchers are woken. The
// index never goes back, and a command that fails changes no result.
type Results struct {
	Query catalog.Query
	last  *catalog.Answer
}

// Effect is what a state machine reports of an entry.
type Effect struct {
	Wakes  bool // the watchers of the query
	Failed bool
}

// After takes the result after the next entry, and reports whether it has changed.
func (p *Results) After(now catalog.Answer, e Effect) (changed bool, err error) {
	last := p.last
	if p.last = &now; last == nil {
		return false, nil
	}
	changed = !reflect.DeepEqual(last.Value, now.Value)
	var wrong string
	switch {
	case now.Index < last.Index:
		wrong = "its index goes back"
	case !changed:
		return false, nil
	case e.Failed:
		wrong = "a command that failed has changed it"
	case now.Index == last.Index:
		wrong = "it changes, and keeps its index"
	case !e.Wakes:
		wrong = "it changes, and its watchers are not woken"
	default:
		return true, nil
	}
	wrong += fmt.Sprintf(" (index %d, then %d)", last.Index, now.Index)
	if changed {
		wrong += ":" + Difference("the old result", last.Value, "the new result", now.Value)
	}
	return changed, fmt.Errorf("%s: %s", Brief(p.Query), wrong)
}

// SameAsStored compares what a query reads through the caches with what the store alone has.
func SameAsStored(q catalog.Query, read, stored any) error {
	if reflect.DeepEqual(read, stored) {
		return nil
	}
	return fmt.Errorf("%s is not read as it is stored:%s", Brief(q), Difference("the cache", read, "the store", stored))
}
