package judges

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"
)

// conflict is what judges do not agree about.
type conflict struct {
	Law     *law
	Request *request
}

// shrink leaves out as much of a conflict as it can within a time, one part after the other.
func shrink(t testing.TB, c conflict, fails func(conflict) error) (conflict, error) {
	why := fails(c)
	if why == nil {
		return c, fmt.Errorf("only after other requests")
	}
	end := time.Now().Add(20 * time.Second)
	text, _ := json.Marshal(c)
	for smaller := true; smaller; {
		smaller = false
		for i := 0; time.Now().Before(end); i++ {
			var parts any
			if err := json.Unmarshal(text, &parts); err != nil {
				t.Fatal(err)
			}
			if n := i; !remove(&parts, &n) {
				break
			}
			var next conflict
			rest, _ := json.Marshal(parts)
			if json.Unmarshal(rest, &next) != nil || next.Law == nil || next.Request == nil {
				continue
			}
			if rest, _ = json.Marshal(next); len(rest) >= len(text) {
				continue // only an empty field was left out
			}
			if err := fails(next); err != nil {
				c, text, why, smaller = next, rest, err, true
				i--
			}
		}
	}
	return c, why
}

// remove takes the part with a number out of a value, and returns false if there are fewer.
func remove(v *any, n *int) bool {
	switch at := (*v).(type) {
	case map[string]any:
		for _, key := range sortedKeys(at) {
			if *n == 0 {
				delete(at, key)
				return true
			}
			*n--
			if inner := at[key]; remove(&inner, n) {
				at[key] = inner
				return true
			}
		}
	case []any:
		for i := range at {
			if *n == 0 {
				*v = slices.Delete(at, i, i+1)
				return true
			}
			*n--
			if remove(&at[i], n) {
				return true
			}
		}
	}
	return false
}

func sortedKeys(m map[string]any) (keys []string) {
	for key := range m {
		keys = append(keys, key)
	}
	slices.Sort(keys)
	return keys
}
