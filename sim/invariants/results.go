package invariants

import (
	"encoding/json"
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
	return changed, fmt.Errorf("%s: %s. It was %s at index %d, and is %s at index %d", Describe(p.Query), wrong,
		Describe(last.Value), last.Index, Describe(now.Value), now.Index)
}

// Describe shows a query, a command or a record in a message, with all that its pointers lead to.
func Describe(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		return fmt.Sprintf("%#v", v)
	}
	return fmt.Sprintf("%T%s", v, text)
}
