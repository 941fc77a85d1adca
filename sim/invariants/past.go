package invariants

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"
	"time"

	"concord/catalog"
	"concord/catalog/entry"
)

// Past: a read of keys at an earlier index shows what they were then. It is refused only if the history is off, for the
// future, below the horizon or in a gap. The horizon moves only as far as the settings ask for.
//
// It keeps the whole state after each command, where the product goes back from the present one.
type Past struct{ states []*State }

// State is how things are from an index on.
type State struct {
	Index uint64
	// Time is the leader's.
	Time time.Time
	// Keys share their entries with the state before, as far as they have not changed.
	Keys map[string]*catalog.DirEntry
	// Settings are nil while the history is off.
	Settings *entry.History
	// Horizon is the one that the product claims.
	Horizon uint64
	// Restored tells that the state came from an archive.
	Restored bool
	// Limited tells that the leader let the command be recorded without its old values.
	Limited bool
	// Command has led to the state, with Result. It is nil for the steps of a restore.
	Command catalog.Command
	Result  *catalog.Result

	bytes int // at least the size of the records of keys that the command has left
}

// recordBytes is more than a record of a key has, beside its name and value.
const recordBytes = 320

// Newest is the last state.
func (p *Past) Newest() *State { return p.at(^uint64(0)) }

// place is the number of states up to an index.
func (p *Past) place(index uint64) int {
	return sort.Search(len(p.states), func(i int) bool { return p.states[i].Index > index })
}

func (p *Past) at(index uint64) *State {
	if n := p.place(index); n > 0 {
		return p.states[n-1]
	}
	return &State{}
}

// between are the states after one index, up to another.
func (p *Past) between(after, until uint64) []*State {
	return p.states[min(p.place(after), p.place(until)):p.place(until)]
}

// TimeOf is the time of the last command up to an index.
func (p *Past) TimeOf(index uint64) time.Time { return p.at(index).Time }

// Add tells the state after the next command.
func (p *Past) Add(s *State) error {
	before := p.Newest()
	if s.Time.Before(before.Time) {
		s.Time = before.Time
	}
	for _, name := range changed(before, s) {
		if s.bytes += recordBytes + len(name); before.Keys[name] != nil {
			s.bytes += len(before.Keys[name].Value)
		}
	}
	p.states = append(p.states, s)
	return cmp.Or(p.horizon(before, s), p.reverted(before, s), p.announced(before, s))
}

// changed are the names of the keys that differ between two states.
func changed(a, b *State) (differ []string) {
	for name, e := range a.Keys {
		if b.Keys[name] != e {
			differ = append(differ, name)
		}
	}
	for name := range b.Keys {
		if a.Keys[name] == nil {
			differ = append(differ, name)
		}
	}
	slices.Sort(differ)
	return differ
}

func names(states ...*State) (all []string) {
	for _, s := range states {
		all = slices.AppendSeq(all, maps.Keys(s.Keys))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// horizon checks that a command has moved the horizon no further than it had a reason to. Writes have more than a
// quarter of MaxBytes, also beside what deletions have reserved and just after an expiry.
func (p *Past) horizon(before, s *State) error {
	if s.Settings == nil || s.Horizon == before.Horizon || s.Horizon == s.Index && (s.Restored || before.Settings == nil) {
		return nil
	}
	bytes := 0
	for _, later := range p.between(s.Horizon-1, s.Index) {
		bytes += later.bytes
	}
	age := s.Time.Sub(p.TimeOf(s.Horizon))
	if s.Horizon < before.Horizon || age < time.Duration(s.Settings.MaxAge) && bytes < s.Settings.MaxBytes/4 {
		return fmt.Errorf("at index %d the horizon moves from %d to %d, which is %v old, with at most %d bytes since",
			s.Index, before.Horizon, s.Horizon, age, bytes)
	}
	return nil
}

func has(scope catalog.KeyScope, name string) bool {
	return name == scope.Key || scope.Prefix && strings.HasPrefix(name, scope.Key)
}

func overlaps(scope catalog.KeyScope, prefix string) bool {
	return has(scope, prefix) || strings.HasPrefix(scope.Key, prefix)
}

func under(prefixes []string, name string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// excluded are the prefixes that were not recorded at some time from one index to another.
func (p *Past) excluded(from, to uint64) (prefixes []string) {
	var seen *entry.History
	for _, s := range append([]*State{p.at(from)}, p.between(from, to)...) {
		if s.Settings != nil && s.Settings != seen {
			prefixes, seen = append(prefixes, s.Settings.ExcludePrefixes...), s.Settings
		}
	}
	return prefixes
}

// excuse is why the state at now may not know a scope at an index, "" if it must.
func (p *Past) excuse(scope catalog.KeyScope, index, now uint64) string {
	switch s := p.at(now); {
	case s.Settings == nil:
		return "the history is off"
	case index > now:
		return "in the future"
	case index < s.Horizon:
		return "below the horizon"
	case under(p.excluded(index, now), scope.Key):
		return "excluded"
	}
	for _, s := range p.between(index, now) {
		if c := treeDeletion(s); c != nil && overlaps(scope, c.Key) &&
			s.Settings != nil && s.bytes > s.Settings.MaxBytes*2/5 {
			return "too large a deletion"
		}
		if s.Limited && s.bytes > 0 {
			return "too large a change"
		}
	}
	if !scope.Prefix && p.purged(scope.Key, index, now) {
		return "purged"
	}
	return ""
}

func treeDeletion(s *State) *catalog.KVWrite {
	if c, ok := s.Command.(*catalog.KVWrite); ok && c.Op == catalog.KVDeleteTree {
		return c
	}
	return nil
}

// purged tells whether the value that a key had at an index was purged, or its prefix excluded, up to now.
func (p *Past) purged(name string, index, now uint64) bool {
	then := p.at(index).Keys[name]
	return then != nil && (under(p.excluded(index, now), name) || slices.ContainsFunc(p.between(index, now), func(s *State) bool {
		c, ok := s.Command.(*catalog.PurgeHistory)
		return (s.Limited || ok && has(c.Names, name)) && s.Keys[name] != then
	}))
}

// reserved tells whether the command at an index has deleted a tree that no other write may have pushed out of the
// history up to now. Deleted trees have more than a fifth of MaxBytes.
func (p *Past) reserved(scope catalog.KeyScope, index, now uint64) bool {
	deleted, bytes := p.at(index), 0
	if deleted.Index != index || treeDeletion(deleted) == nil || deleted.bytes == 0 {
		return false
	}
	for _, prefix := range p.excluded(index-1, now) {
		if overlaps(scope, prefix) || overlaps(catalog.KeyScope{Key: treeDeletion(deleted).Key, Prefix: true}, prefix) {
			return false
		}
	}
	for _, s := range p.between(index-1, now) {
		if c, ok := s.Command.(*catalog.KVWrite); ok && (c.Op == catalog.KVDelete || c.Op == catalog.KVDeleteTree) {
			bytes += recordBytes + s.bytes // a large single key may push out trees, too
		}
		if s.Settings == nil || s.Limited || bytes > s.Settings.MaxBytes/5 ||
			s.Time.Sub(deleted.Time) >= time.Duration(s.Settings.MaxAge) {
			return false
		}
	}
	return true
}

// indexAt is the greatest index, up to now, that no command after a time precedes.
func (p *Past) indexAt(t time.Time, now uint64) uint64 {
	later := sort.Search(len(p.states), func(i int) bool { return p.states[i].Time.After(t) })
	if later == len(p.states) {
		return now
	}
	return min(now, p.states[later].Index-1)
}

// Read tells the answer of a server that has applied everything up to now. It returns what kind of answer that is.
func (p *Past) Read(q *catalog.PastQuery, now uint64, got *catalog.PastKeys) (kind string, err error) {
	index := q.At.Index
	if !q.At.Time.IsZero() {
		index = p.indexAt(q.At.Time, now)
	}
	what := fmt.Sprintf("a read of %+v at index %d (%+v), from the state at %d,", q.Scope, index, q.At, now)
	excuse := p.excuse(q.Scope, index, now)
	switch {
	case got.Error != nil && excuse == "":
		return "", fmt.Errorf("%s is refused: %w", what, got.Error)
	case got.Error != nil:
		return "refused: " + excuse, nil
	case index > now || p.at(now).Settings == nil:
		return "", fmt.Errorf("%s is answered: %s", what, excuse)
	}
	if err := p.mayOmit(got.Excluded, got.Purged, index, now); err != nil {
		return "", fmt.Errorf("%s %w", what, err)
	}
	then := p.at(index)
	var want []*catalog.DirEntry
	for _, name := range names(then) {
		if has(q.Scope, name) && !under(got.Excluded, name) && (q.NamesOnly || !slices.Contains(got.Purged, name)) {
			want = append(want, then.Keys[name])
		}
	}
	if a, b := shown(got.Entries, q.NamesOnly), shown(want, q.NamesOnly); !slices.Equal(a, b) {
		return "", fmt.Errorf("%s does not show what there was:%s", what, Difference("the answer", a, "that state", b))
	}
	if slices.ContainsFunc(changed(then, p.at(now)), func(name string) bool { return has(q.Scope, name) }) {
		return "compared, and changed since", nil
	}
	return "compared, and the same since", nil
}

// mayOmit checks the prefixes and the purged values that an answer says it lacks.
func (p *Past) mayOmit(prefixes, purged []string, index, now uint64) error {
	for _, name := range purged {
		if !p.purged(name, index, now) {
			return fmt.Errorf("leaves out %q, which was not purged", name)
		}
	}
	for _, prefix := range prefixes {
		if !slices.Contains(p.excluded(index, now), prefix) {
			return fmt.Errorf("leaves out %q, which was recorded", prefix)
		}
	}
	return nil
}

func shown(entries []*catalog.DirEntry, namesOnly bool) []string {
	lines := []string{}
	for _, e := range entries {
		line := e.Key
		if !namesOnly {
			line += fmt.Sprint(" ", e.CreateIndex, e.ModifyIndex, e.LockIndex, e.Flags, e.ModifyTime.UnixNano(), " ",
				e.Session, " ") + string(e.Value)
		}
		lines = append(lines, line)
	}
	return lines
}

// reverted checks that a revert has given its keys their old values and flags, and has changed no others.
func (p *Past) reverted(before, s *State) error {
	c, ok := s.Command.(*catalog.RevertKeys)
	if !ok || s.Result.Record == nil {
		return nil
	}
	out, index := s.Result.Record.Value.(*catalog.Reverted), cmp.Or(c.At.Index, c.Undo-1)
	what := fmt.Sprintf("the revert %+v at index %d", *c, s.Index)
	excuse := p.excuse(c.Scope, index, s.Index-1)
	if c.Undo != 0 && c.Scope.Prefix && p.reserved(c.Scope, c.Undo, s.Index-1) {
		excuse = ""
	}
	if out.Error != nil && out.Error.Reason == catalog.HistoryGone && excuse == "" {
		return fmt.Errorf("%s is refused: %w", what, out.Error)
	}
	var purged []string
	for _, k := range out.Keys {
		if k.Op == "purged" {
			purged = append(purged, k.Key)
		}
	}
	if err := p.mayOmit(out.Excluded, purged, index, s.Index); err != nil {
		return fmt.Errorf("%s %w", what, err)
	}
	for _, name := range names(p.at(index), before, s) {
		want, got := before.Keys[name], s.Keys[name]
		reverts := out.Error == nil && has(c.Scope, name) && !slices.Contains(purged, name)
		if c.Scope.Prefix && want == nil && out.Ended > 0 && p.endedWithSession(name, index, before) {
			reverts = reverts && !slices.Contains(out.Keys, catalog.RevertedKey{Key: name, Op: "skip"})
		}
		known := !under(out.Excluded, name) && p.stillAt(name, c.Undo, before)
		if index < before.Horizon && want == nil && (!known || under(p.excluded(index, s.Index), name)) {
			known = got != nil // below the horizon, the history has forgotten what else became of a missing key
		}
		if reverts && known {
			want = p.at(index).Keys[name]
			if c.Undo == 0 && !p.stillAt(name, c.UnchangedSince, before) {
				return fmt.Errorf("%s is not refused, although %s has changed", what, name)
			}
		}
		if (want == nil) != (got == nil) || want != nil && (want.Flags != got.Flags || !slices.Equal(want.Value, got.Value)) {
			return fmt.Errorf("%s leaves %s as %+v, not as %+v", what, name, got, want)
		}
	}
	return nil
}

// endedWithSession tells whether a key that a session held has vanished since an index, and not by a write of keys.
func (p *Past) endedWithSession(name string, index uint64, now *State) bool {
	was := p.at(index).Keys[name]
	for _, s := range p.between(index, now.Index) {
		if _, written := s.Command.(*catalog.KVWrite); !written && was != nil && was.Session != "" && s.Keys[name] == nil {
			return true
		}
		was = s.Keys[name]
	}
	return false
}

// announced checks that a revert says so if it destroys more than the keys' budget. The leader cannot know of settings
// that are written at the same time, so the largest budget of late counts.
func (p *Past) announced(before, s *State) error {
	if _, ok := s.Command.(*catalog.RevertKeys); !ok || s.Result.Record == nil {
		return nil
	}
	destroyed, budget := 0, 0
	for _, name := range changed(before, s) {
		if e := before.Keys[name]; e != nil {
			destroyed += len(e.Value)
		}
	}
	for _, earlier := range p.states[max(0, len(p.states)-50):] {
		if earlier.Settings != nil {
			budget = max(budget, earlier.Settings.MaxBytes/8*5)
		}
	}
	if destroyed > budget && !s.Result.Record.Value.(*catalog.Reverted).Irreversible {
		return fmt.Errorf("the revert at index %d destroys %d bytes, and does not say that it cannot be undone",
			s.Index, destroyed)
	}
	return nil
}

// stillAt tells whether no command after an index, such as the one to undo, has changed a key. 0 is no index.
func (p *Past) stillAt(name string, undo uint64, now *State) bool {
	then := p.at(undo).Keys[name]
	return undo == 0 || !slices.ContainsFunc(p.between(undo, now.Index), func(s *State) bool { return s.Keys[name] != then })
}
