package sim

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"concord/catalog"
	"concord/node/machine"
	"concord/node/machine/machinetest"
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
		if !showsAny(saved, amended) {
			want, got = append(want, saved), append(got, results[i])
		}
	}
	if err == nil && !slices.Equal(want, got) {
		return fmt.Errorf("only the state at index %d had %.2000s, and only the restored one has %.2000s", a.Index,
			fmt.Sprint(without(want, got)), fmt.Sprint(without(got, want)))
	}
	return err
}

// changeTimes belong to the history, which no archive has.
var changeTimes = regexp.MustCompile(`,"(ModifyTime|StatusSince)":"[^"]*"`)

func describeArchived(v any) string { return changeTimes.ReplaceAllString(invariants.Describe(v), "") }

func describeAll(records []catalog.Portable, except map[string]bool) (all []string) {
	for _, r := range records {
		e, _ := r.(*catalog.DirEntry)
		t, _ := r.(*catalog.KeyTTL)
		if (e == nil || !except[e.Key]) && (t == nil || !except[t.Key]) {
			all = append(all, describeArchived(r))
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
func restorableResults(m *machine.Machine) (all []string, errs error) {
	for _, q := range allQueries() {
		switch q.(type) {
		case *catalog.ImportedQuery, *catalog.PeerQuery, *catalog.RoutingQuery: // the peer sends these again
		case *catalog.LockDelaysQuery, *catalog.HistoryConfigQuery: // these depend on the state that is replaced
		case *catalog.VirtualRangesQuery: // the leader sets these from its configuration
		default:
			answer, _, err := m.Evaluate(q)
			all, errs = append(all, invariants.Describe(q)+" = "+describeArchived(answer.Value)), errors.Join(errs, err)
		}
	}
	return all, errs
}
