package machine

import (
	"cmp"
	"math"
	"slices"
	"sort"
	"strings"
	"sync"

	"concord/catalog"
)

// ranges is a zone map of the KV store: it divides the keys into ranges, each with an upper bound of their ModifyIndex.
// The index of a prefix is then found in the range with the greatest bound, and not in all of its keys
// (catalog/DESIGN.md). Each server has its own, in memory.
//
// A write raises the bound before the store has it. A reader lowers the bounds of what it had to scan.
type ranges struct {
	span  int // about the weight that a range should have
	mu    sync.Mutex
	all   []keyRange // in order. Each ends where the next begins, and the first begins at "".
	bytes int
}

type keyRange struct {
	from   string
	newest uint64 // no key in it has a greater ModifyIndex,
	since  uint64 // in any state from this index on
	writes int    // their weight, since it was last cut
}

// maxRangeBytes bounds the memory of ranges. Beyond it, they get longer.
const maxRangeBytes = 1 << 20

// weightOf is how many small records can be read in the time of a record of some size. The ModifyIndex of a key can
// only be read together with its value, so a range has fewer keys if their values are large.
func weightOf(size int) int { return 1 + size>>11 }

func (r *keyRange) size() int { return 40 + len(r.from) }

// reset forgets everything, because the state of an index came from elsewhere than its log.
func (rs *ranges) reset(index uint64) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.all, rs.bytes = []keyRange{{newest: index, since: index}}, 0
}

// find returns the place of the range that has a key.
func (rs *ranges) find(name string) int {
	return sort.Search(len(rs.all), func(i int) bool { return rs.all[i].from > name }) - 1
}

// cut makes a range begin at a key, and returns its place.
func (rs *ranges) cut(name string) int {
	i := rs.find(name)
	rs.all[i].writes = 0
	if rs.all[i].from == name {
		return i
	}
	upper := rs.all[i]
	upper.from = strings.Clone(name)
	rs.all = slices.Insert(rs.all, i+1, upper)
	rs.bytes += upper.size()
	return i + 1
}

// shrink joins the ranges in pairs while they take too much memory.
func (rs *ranges) shrink() {
	for rs.bytes > maxRangeBytes {
		var joined []keyRange
		rs.bytes = 0
		for pair := range slices.Chunk(rs.all, 2) {
			r, last := pair[0], pair[len(pair)-1]
			r.newest, r.since = max(r.newest, last.newest), max(r.since, last.since)
			joined = append(joined, r)
			rs.bytes += r.size()
		}
		rs.all = joined
	}
}

// touch notes the keys that the command of an index writes. The command has so many bytes.
func (rs *ranges) touch(index uint64, topics []catalog.Topic, size int) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for _, t := range topics {
		if t.Kind != catalog.TopicKV {
			continue
		}
		i := rs.find(t.Name)
		if rs.all[i].writes += weightOf(size / len(topics)); rs.all[i].writes > rs.span {
			i = rs.cut(t.Name)
		}
		rs.all[i].newest = index
	}
	rs.shrink()
}

// bounded is a range with an upper bound of its ModifyIndex.
type bounded struct {
	catalog.KeyRange
	newest uint64
}

// within returns the parts of a range that may have a ModifyIndex above a floor in the state of an index.
func (rs *ranges) within(keys catalog.KeyRange, floor, applied uint64) (parts []bounded) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for i, more := rs.find(keys.From), true; more; i++ {
		r := &rs.all[i]
		part := bounded{catalog.KeyRange{From: max(r.from, keys.From), To: keys.To}, r.newest}
		if more = i+1 < len(rs.all) && (keys.To == "" || rs.all[i+1].from < keys.To); more {
			part.To = rs.all[i+1].from
		}
		if applied < r.since {
			part.newest = math.MaxUint64
		}
		if part.newest > floor {
			parts = append(parts, part)
		}
	}
	return parts
}

// learn takes the greatest ModifyIndex of some keys in the state of an index. A range that was written since keeps its
// bound. If the keys are few, they are not worth a range of their own.
func (rs *ranges) learn(found bounded, few bool, applied uint64) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if !few {
		rs.cut(found.From)
		if found.To != "" {
			rs.cut(found.To)
		}
	}
	for i := rs.find(found.From); i < len(rs.all); i++ {
		r := &rs.all[i]
		if found.To != "" && (i+1 == len(rs.all) || rs.all[i+1].from > found.To) {
			break
		}
		if r.from >= found.From && found.newest < r.newest && max(r.newest, r.since) <= applied {
			r.newest, r.since = found.newest, applied
		}
	}
	rs.shrink()
}

// over returns a view that finds the last change of keys with the help of the ranges. The given one is a snapshot of
// the state of an index.
func (rs *ranges) over(view catalog.View, applied uint64) *rangedView {
	return &rangedView{view, rs, applied}
}

type rangedView struct {
	catalog.View
	ranges  *ranges
	applied uint64
}

func (v *rangedView) ScanKeys(lo, hi []byte, fn func(key []byte) bool) error {
	return catalog.ScanKeys(v.View, lo, hi, fn)
}

// Index implements catalog.Indexed.
func (v *rangedView) Index() uint64 { return v.applied }

// Newest implements catalog.NewestFinder.
func (v *rangedView) Newest(keys catalog.KeyRange, floor uint64) (uint64, error) {
	parts := v.ranges.within(keys, floor, v.applied)
	slices.SortFunc(parts, func(a, b bounded) int { return cmp.Compare(b.newest, a.newest) })
	for _, part := range parts {
		if part.newest <= floor {
			break
		}
		newest, err := v.scan(part.KeyRange)
		if err != nil {
			return 0, err
		}
		floor = max(floor, newest)
	}
	return floor, nil
}

// Newer implements catalog.NewestFinder.
func (v *rangedView) Newer(keys catalog.KeyRange, floor uint64) (parts []catalog.KeyRange) {
	for _, part := range v.ranges.within(keys, floor, v.applied) {
		parts = append(parts, part.KeyRange)
	}
	return parts
}

// scan returns the greatest ModifyIndex in a range, and tells the ranges what it has seen.
func (v *rangedView) scan(keys catalog.KeyRange) (newest uint64, err error) {
	piece, weight, lastCut := bounded{KeyRange: keys}, 0, 0
	err = catalog.EachModifyIndex(v.View, keys, func(name []byte, index uint64, size int) {
		if weight-lastCut >= 2*v.ranges.span {
			piece.To, lastCut = string(name), weight
			v.ranges.learn(piece, false, v.applied)
			piece = bounded{KeyRange: catalog.KeyRange{From: piece.To, To: keys.To}}
		}
		weight += weightOf(size)
		piece.newest, newest = max(piece.newest, index), max(newest, index)
	})
	if err == nil {
		v.ranges.learn(piece, weight < v.ranges.span, v.applied)
	}
	return newest, err
}
