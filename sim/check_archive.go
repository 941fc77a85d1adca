package sim

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"concord/agent/node/machine"
	"concord/agent/node/machine/machinetest"
	"concord/catalog"
	"concord/sim/invariants"
)

// restored checks the spare's state right after a restore.
func (c *checkers) restored(a *machinetest.Archive) {
	fates, err := c.holders.Restored(c.spare.read, a.Records, c.w.Now())
	c.verify("locks", err)
	amended := map[string]bool{}
	for key, fate := range fates {
		if c.w.cover(restoredLock + fate); fate != invariants.LockKept {
			amended[key] = true
		}
	}
	c.verify("restore", c.w.past.compareRestored(a, c.spare.machine, amended))
}

// restoredLock comes before the fate of a lock in the coverage table.
const restoredLock = "a restored lock is "

// compareRestored checks that the state right after a restore is the one that was saved, with the records' indexes.
// It leaves out the keys whose locks the restore has amended, which invariants.Holders checks.
func (p *past) compareRestored(a *machinetest.Archive, m *machine.Machine, amended map[string]bool) error {
	now, err := machinetest.Save(m)
	if err != nil {
		return err
	}
	results, err := restorableResults(m)
	want, got := describeAll(a.Records, amended), describeAll(now.Records, amended)
	for i, saved := range p.results[slices.Index(p.archives, a)] {
		if !showsAny(saved.kind+saved.text, amended) {
			want, got = append(want, saved), append(got, results[i])
		}
	}
	if err == nil && !slices.Equal(want, got) {
		return fmt.Errorf("the restored state is not that of index %d:%s", a.Index,
			invariants.Difference("the saved state", byKind(want), "the restored state", byKind(got)))
	}
	return err
}

// changeTimes belong to the history, which no archive has.
var changeTimes = regexp.MustCompile(`,"(ModifyTime|StatusSince)":"[^"]*"`)

// archived is a record or a result in JSON. Its kind is the record's type, or the query.
type archived struct{ kind, text string }

func describeArchived(kind string, v any) archived {
	text, err := json.Marshal(v)
	if err != nil {
		text, _ = json.Marshal(fmt.Sprintf("%#v", v)) // a string always has a JSON form
	}
	return archived{kind, changeTimes.ReplaceAllString(string(text), "")}
}

func byKind(all []archived) map[string][]json.RawMessage {
	kinds := map[string][]json.RawMessage{}
	for _, a := range all {
		var elements []json.RawMessage
		if json.Unmarshal([]byte(a.text), &elements) != nil { // it is no list
			elements = append(elements, json.RawMessage(a.text))
		}
		kinds[a.kind] = append(kinds[a.kind], elements...)
	}
	return kinds
}

func describeAll(records []catalog.Portable, except map[string]bool) (all []archived) {
	for _, r := range records {
		e, _ := r.(*catalog.DirEntry)
		t, _ := r.(*catalog.KeyTTL)
		if (e == nil || !except[e.Key]) && (t == nil || !except[t.Key]) {
			all = append(all, describeArchived(fmt.Sprintf("%T", r), r))
		}
	}
	return all
}

// showsAny tells whether a described result names one of the keys, or a folder that it is in.
func showsAny(result string, keys map[string]bool) bool {
	for key := range keys {
		name := ""
		for part := range strings.SplitAfterSeq(key, "/") {
			if name += part; strings.Contains(result, strconv.Quote(name)) {
				return true
			}
		}
	}
	return false
}

// restorableResults describes what clients see of a state. That includes the rows that a restore rebuilds from the
// records, and shows a record that no archive gets.
func restorableResults(m *machine.Machine) (all []archived, errs error) {
	for _, q := range allQueries() {
		switch q.(type) {
		case *catalog.ImportedQuery, *catalog.PeerQuery, *catalog.RoutingQuery: // the peer sends these again
		case *catalog.LockDelaysQuery, *catalog.HistoryConfigQuery: // these depend on the state that is replaced
		case *catalog.VirtualRangesQuery: // the leader sets these from its configuration
		default:
			answer, _, err := m.Evaluate(q)
			all, errs = append(all, describeArchived(invariants.Brief(q), answer.Value)), errors.Join(errs, err)
		}
	}
	return all, errs
}
