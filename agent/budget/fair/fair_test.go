package fair

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func drain[V any](q *Queue[V]) (all []V) {
	for q.Len() > 0 {
		all = append(all, q.Pop())
	}
	return all
}

func TestABystanderOvertakesAFlood(t *testing.T) {
	t.Parallel()
	for name, flooder := range map[string]func(i int) Caller{
		"another host":                 func(int) Caller { return Caller{"other"} },
		"another token":                func(int) Caller { return Caller{"host", "other"} },
		"another host, with new names": func(i int) Caller { return Caller{"other", fmt.Sprint(i)} },
	} {
		var q Queue[bool]
		for i := range 1000 {
			q.Push(flooder(i), false, 100)
		}
		q.Pop()
		q.Push(Caller{"host", "token"}, true, 100)
		require.Equal(t, 1, slices.Index(drain(&q), true), name)
	}
}

func TestSharesAreByCost(t *testing.T) {
	t.Parallel()
	var q Queue[int]
	for range 1000 {
		q.Push(Caller{"large"}, 50, 50)
		q.Push(Caller{"small"}, 1, 1)
	}
	served := map[int]int{}
	for range 510 {
		cost := q.Pop()
		served[cost] += cost
	}
	require.InDelta(t, served[1], served[50], 50)
}

// A caller that adds its next item only when the last one is served is new each time.
func TestNewcomersStarveNobody(t *testing.T) {
	t.Parallel()
	var q Queue[string]
	for range 100 {
		q.Push(Caller{"old"}, "old", 1)
	}
	for _, name := range []string{"a", "b", "c"} {
		q.Push(Caller{name}, name, 1)
	}
	old := 0
	for range 100 {
		if name := q.Pop(); name == "old" {
			old++
		} else {
			q.Push(Caller{name}, name, 1)
		}
	}
	require.Equal(t, 25, old)
}

func TestShedTakesTheNewestOfTheLargest(t *testing.T) {
	t.Parallel()
	var q Queue[int]
	for i := range 5 {
		q.Push(Caller{"host", "flooder"}, i, 10)
	}
	q.Push(Caller{"host", "bystander"}, 100, 10)
	q.Push(Caller{"other"}, 200, 10)
	require.Equal(t, []int{4, 3}, []int{q.Shed(), q.Shed()})
	require.ElementsMatch(t, []int{0, 1, 2, 100, 200}, drain(&q))
}

func TestEachCallerKeepsItsOrder(t *testing.T) {
	t.Parallel()
	type entry struct {
		from         Caller
		number, cost int
	}
	r := rand.New(rand.NewPCG(1, 2))
	var q Queue[entry]
	model, cost := map[Caller][]entry{}, 0
	for i := range 20_000 {
		switch what := r.IntN(4); {
		case what < 2 || q.Len() == 0:
			e := entry{Caller{fmt.Sprint(r.IntN(3)), "", fmt.Sprint(r.IntN(3))}, i, 1 + r.IntN(100)}
			q.Push(e.from, e, e.cost)
			model[e.from], cost = append(model[e.from], e), cost+e.cost
		case what == 2:
			e := q.Pop()
			require.Equal(t, model[e.from][0], e)
			model[e.from], cost = model[e.from][1:], cost-e.cost
		default:
			e := q.Shed()
			end := len(model[e.from]) - 1
			require.Equal(t, model[e.from][end], e)
			model[e.from], cost = model[e.from][:end], cost-e.cost
		}
		require.Equal(t, cost, q.Cost())
	}
	drain(&q)
	require.Empty(t, q.root.members)
}
