package tally

import (
	"cmp"
	"maps"
	"slices"

	"concord/agent/wire"
)

// Rows is how many rows a table keeps for a period.
const Rows = 1024

// row has the counts of a key.
type row struct {
	wire.Counts
	key    Key
	hashes [parts]uint64 // of the key's parts
	// credit is what is left of its load in earlier periods. So a quiet, regular client outlasts a flood of new keys.
	credit uint64
}

func (r *row) weight() uint64 { return r.Load() + r.credit }

// group is the same for rows that differ only in some parts.
func (r *row) group(without []int) (sum uint64) {
	for _, h := range &r.hashes {
		sum += h
	}
	for _, i := range without {
		sum -= r.hashes[i]
	}
	return sum
}

type rows map[Key]*row

func (all rows) add(k Key, c wire.Counts) {
	r := all[k]
	if r == nil {
		r = &row{key: k, hashes: k.hashes()}
		all[k] = r
	}
	r.Add(c)
}

// folds are the ways to make room, from the one that loses least. Rows that differ only in the parts are a group, which
// keeps so many of its heaviest rows. So whoever makes many rows loses them first, and stays named by its other parts.
var folds = []struct {
	parts []int
	keep  int
}{
	{[]int{name}, 32},
	{[]int{name, userAgent}, 64},
	{[]int{name, userAgent, token}, 64},
	{[]int{name, userAgent, token, method}, 128},
	{[]int{address}, 512},
	{[]int{name, userAgent, address}, 512},
	{[]int{name, userAgent, token, method, address}, 512},
	{[]int{name, userAgent, token, method, address, agent}, Rows - 1},
}

// shrink leaves at most Rows rows. Their sum stays the same.
func (all rows) shrink() {
	var list []*row
	for _, f := range folds {
		if len(all) <= Rows {
			return
		}
		if list == nil {
			list = slices.AppendSeq(make([]*row, 0, len(all)), maps.Values(all))
		}
		for _, group := range largeGroups(list, f.parts, f.keep) {
			all.fold(group, f.parts, f.keep)
			list = nil
		}
	}
}

// largeGroups returns those with more than keep rows. Mostly there is none, so it counts them roughly first.
func largeGroups(list []*row, parts []int, keep int) map[uint64][]*row {
	var sizes [Rows]int32
	for _, r := range list {
		sizes[r.group(parts)%Rows]++
	}
	groups := map[uint64][]*row{}
	for _, r := range list {
		if g := r.group(parts); int(sizes[g%Rows]) > keep {
			groups[g] = append(groups[g], r)
		}
	}
	maps.DeleteFunc(groups, func(_ uint64, group []*row) bool { return len(group) <= keep })
	return groups
}

// fold adds the light rows of a group to one that has wire.Several in place of the parts.
func (all rows) fold(group []*row, parts []int, keep int) {
	slices.SortFunc(group, func(a, b *row) int { return cmp.Compare(b.weight(), a.weight()) })
	var rest wire.Counts
	for _, r := range group[keep:] {
		rest.Add(r.Counts)
		delete(all, r.key)
	}
	all.add(group[0].key.without(parts), rest)
}
