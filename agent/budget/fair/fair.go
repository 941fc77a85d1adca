// Package fair is a queue in which callers get equal shares, however much each of them adds.
//
// It uses self-clocked fair queuing (Golestani, 1994) at each level of a tree of callers. So a host gains nothing over
// other hosts by using many tokens, and the tokens of one host share that host's part.
package fair

import (
	"container/heap"
	"slices"
	"sort"
)

// Caller names who an item is from, from the widest group to the narrowest.
type Caller [4]string

// Queue keeps the order of each caller's items. Its zero value is empty.
type Queue[V any] struct {
	root group[V]
	len  int
}

// group is all callers whose names begin alike. It exists only while it has items.
type group[V any] struct {
	name  string
	cost  int // of its items
	turn  turn
	place int // in the parent's order

	items []item[V] // only a single caller has them

	members map[string]*group[V]
	order   order[V]
	largest *group[V] // the member whose items cost most, as of the last additions; nil: unknown
	last    turn      // that was served; its number counts all turns that were given
}

// turn says when a group is served: at a virtual time, which counts cost, and among equals in the order of numbers.
type turn struct{ at, number uint64 }

type item[V any] struct {
	value V
	cost  int
}

// Len is the number of items.
func (q *Queue[V]) Len() int { return q.len }

// Cost is the sum of their costs.
func (q *Queue[V]) Cost() int { return q.root.cost }

// CostOf is that sum for one of the widest groups of callers.
func (q *Queue[V]) CostOf(group string) int {
	if g := q.root.members[group]; g != nil {
		return g.cost
	}
	return 0
}

// Push adds an item, whose cost must be positive.
func (q *Queue[V]) Push(from Caller, value V, cost int) {
	g := q.charge(from, cost)
	g.items = append(g.items, item[V]{value, cost})
}

// Insert is Push for callers whose items are sorted. The new one goes before those that are later.
func (q *Queue[V]) Insert(from Caller, value V, cost int, later func(V) bool) {
	g := q.charge(from, cost)
	at := sort.Search(len(g.items), func(i int) bool { return later(g.items[i].value) })
	g.items = slices.Insert(g.items, at, item[V]{value, cost})
}

// charge counts a new item, and returns the group of its caller alone.
func (q *Queue[V]) charge(from Caller, cost int) *group[V] {
	q.len++
	g := &q.root
	g.cost += cost
	for _, name := range from {
		m := g.member(name, cost)
		if m.cost += cost; g.largest == nil || m.cost > g.largest.cost {
			g.largest = m
		}
		g = m
	}
	return g
}

// member returns a member of the group. A new one gets its turn when the others have had as much as it asks for.
func (g *group[V]) member(name string, cost int) *group[V] {
	m := g.members[name]
	if m != nil {
		return m
	}
	if g.members == nil {
		g.members = map[string]*group[V]{}
	}
	m = &group[V]{name: name, turn: g.turnAfter(cost)}
	g.members[name] = m
	heap.Push(&g.order, m)
	return m
}

func (g *group[V]) turnAfter(cost int) turn {
	g.last.number++
	return turn{g.last.at + uint64(cost), g.last.number}
}

// Peek returns the item whose turn it is. The queue must not be empty.
func (q *Queue[V]) Peek() V {
	g := &q.root
	for g.members != nil {
		g = g.order[0]
	}
	return g.items[0].value
}

// Remove removes a caller's first item that matches. There must be one.
func (q *Queue[V]) Remove(from Caller, matches func(V) bool) {
	q.len--
	q.root.remove(from[:], matches)
}

func (g *group[V]) remove(names []string, matches func(V) bool) (cost int) {
	if len(names) > 0 {
		m := g.members[names[0]]
		cost = m.remove(names[1:], matches)
		g.removed(m, cost)
		return cost
	}
	at := slices.IndexFunc(g.items, func(it item[V]) bool { return matches(it.value) })
	found := g.items[at]
	copy(g.items[1:], g.items[:at]) // old items are removed most often, so this moves few
	g.items[0] = found
	return g.pop().cost
}

// Pop removes the item whose turn it is. The queue must not be empty.
func (q *Queue[V]) Pop() V {
	q.len--
	return q.root.pop().value
}

func (g *group[V]) pop() (first item[V]) {
	if g.members == nil {
		first, g.items[0] = g.items[0], first
		g.items, g.cost = g.items[1:], g.cost-first.cost
		return first
	}
	m := g.order[0]
	first, g.last.at = m.pop(), m.turn.at
	m.turn = g.turnAfter(first.cost)
	heap.Fix(&g.order, 0)
	g.removed(m, first.cost)
	return first
}

// Shed removes the newest item of a caller that has much in the queue. After a Push, that caller's group has at least
// as much as the group that pushed. The queue must not be empty.
func (q *Queue[V]) Shed() V {
	q.len--
	return q.root.shed().value
}

func (g *group[V]) shed() (newest item[V]) {
	if g.members == nil {
		end := len(g.items) - 1
		newest, g.items[end] = g.items[end], newest
		g.items, g.cost = g.items[:end], g.cost-newest.cost
		return newest
	}
	m := g.largest
	if m == nil {
		m = g.order[len(g.order)-1]
	}
	newest = m.shed()
	g.removed(m, newest.cost)
	return newest
}

// removed notes that a member has lost an item.
func (g *group[V]) removed(m *group[V], cost int) {
	if g.cost -= cost; m.cost > 0 {
		return
	}
	heap.Remove(&g.order, m.place)
	if delete(g.members, m.name); g.largest == m {
		g.largest = nil
	}
}

// order is a heap of groups by their turns.
type order[V any] []*group[V]

func (o order[V]) Len() int { return len(o) }

func (o order[V]) Less(i, j int) bool {
	a, b := o[i].turn, o[j].turn
	return a.at < b.at || a.at == b.at && a.number < b.number
}

func (o order[V]) Swap(i, j int) {
	o[i], o[j] = o[j], o[i]
	o[i].place, o[j].place = i, j
}

func (o *order[V]) Push(x any) {
	g := x.(*group[V])
	g.place, *o = len(*o), append(*o, g)
}

func (o *order[V]) Pop() any {
	end := len(*o) - 1
	g := (*o)[end]
	(*o)[end], *o = nil, (*o)[:end]
	return g
}
