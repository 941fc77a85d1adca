package linearizability

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// Observed checks the guarantees of ModifyIndex and X-Consul-Index, for a history whose reads have these indexes, as
// with Consul's HTTP API. It returns a copy of ops in which each Put or CAS whose value a read has shown has that
// value's ModifyIndex as its Index. Such a write did take effect at that index, so Gated, which gets the result, need
// not guess the write's place. Every other Put or CAS gets the Index 0.
//
// These are the guarantees. A value has the same ModifyIndex in every response. Writes that followed each other in time
// have increasing indexes. No response shows a later change than its X-Consul-Index. For the same query, X-Consul-Index
// never decreases over time, and two responses with the same X-Consul-Index show the same data.
func Observed(ops []Op) ([]Op, error) {
	index, err := shown(ops)
	if err != nil {
		return nil, err
	}
	out := slices.Clone(ops)
	var placed []Op
	for i := range out {
		op := &out[i]
		if op.Kind != Put && op.Kind != CAS {
			continue
		}
		if op.Index = index[version{op.Key, op.Value}]; op.Index != 0 {
			placed = append(placed, *op)
		}
	}
	if v := realTime("observed: ModifyIndex goes back", placed); v != nil {
		return nil, v
	}
	return out, questions(ops)
}

// version is a value that a key had.
type version struct{ key, value string }

// shown is the index of each value that a read has shown.
func shown(ops []Op) (map[version]uint64, error) {
	index := map[version]uint64{}
	for i := range ops {
		op := &ops[i]
		for _, key := range slices.Sorted(maps.Keys(op.Modified)) {
			at, v := op.Modified[key], version{key, op.Got[key]}
			if was, ok := index[v]; ok && was != at {
				return nil, contradiction("observed", []Op{*op}, "%s shows ModifyIndex %d, but another read showed %d for the same value of %s", op.describe(), at, was, key)
			}
			if op.QueryIndex != 0 && at > op.QueryIndex {
				return nil, contradiction("observed", []Op{*op}, "%s shows ModifyIndex %d, but X-Consul-Index %d", op.describe(), at, op.QueryIndex)
			}
			index[v] = at
		}
	}
	return index, nil
}

// questions checks X-Consul-Index among the reads with the same question.
func questions(ops []Op) error {
	type question struct {
		kind Kind
		key  string
	}
	asked := map[question][]Op{}
	var order []question
	for _, op := range ops {
		if op.QueryIndex == 0 {
			continue
		}
		q := question{op.Kind, op.Key}
		if asked[q] == nil {
			order = append(order, q)
		}
		asked[q] = append(asked[q], op)
	}
	slices.SortFunc(order, func(a, b question) int { return cmp.Or(strings.Compare(a.key, b.key), cmp.Compare(a.kind, b.kind)) })
	for _, q := range order {
		if err := sameIndexSameAnswer(asked[q]); err != nil {
			return err
		}
		if err := indexGoesOn(asked[q]); err != nil {
			return err
		}
	}
	return nil
}

func sameIndexSameAnswer(reads []Op) error {
	first := map[uint64]*Op{}
	for i := range reads {
		r := &reads[i]
		f := first[r.QueryIndex]
		if f == nil {
			first[r.QueryIndex] = r
			continue
		}
		if !maps.Equal(f.Got, r.Got) || !maps.Equal(f.Modified, r.Modified) {
			return contradiction("observed", []Op{*f, *r}, "both with X-Consul-Index %d: %s and %s", r.QueryIndex, f.describe(), r.describe())
		}
	}
	return nil
}

func indexGoesOn(reads []Op) error {
	placed := slices.Clone(reads)
	for i := range placed {
		placed[i].Index = placed[i].QueryIndex
	}
	if v := realTime("observed: X-Consul-Index goes back", placed); v != nil {
		return v
	}
	return nil
}

// Group is the part of a history about keys with one prefix.
type Group struct {
	Prefix string
	Ops    []Op
}

// Groups splits a history at the first slash of its keys. No operation may touch more than one prefix. If each group is
// linearizable, the whole history is.
func Groups(ops []Op) []Group {
	at := map[string]int{}
	var out []Group
	for _, op := range ops {
		prefix := op.Key[:strings.IndexByte(op.Key, '/')+1]
		i, ok := at[prefix]
		if !ok {
			i = len(out)
			at[prefix] = i
			out = append(out, Group{Prefix: prefix})
		}
		out[i].Ops = append(out[i].Ops, op)
	}
	return out
}
