package sim

import (
	"errors"
	"fmt"
	"regexp"
	"slices"

	"concord/catalog"
	"concord/node/machine"
	"concord/node/machine/machinetest"
	"concord/sim/invariants"
)

// compareRestored checks that the state right after a restore is the one that was saved, with the records' indexes.
func (p *past) compareRestored(a *machinetest.Archive, m *machine.Machine) error {
	now, err := machinetest.Save(m)
	if err != nil {
		return err
	}
	results, err := restorableResults(m)
	want := append(describeAll(a.Records), p.results[slices.Index(p.archives, a)]...)
	got := append(describeAll(now.Records), results...)
	if err == nil && !slices.Equal(want, got) {
		return fmt.Errorf("only the state at index %d had %.2000s, and only the restored one has %.2000s", a.Index,
			fmt.Sprint(without(want, got)), fmt.Sprint(without(got, want)))
	}
	return err
}

// changeTimes belong to the history, which no archive has.
var changeTimes = regexp.MustCompile(`,"(ModifyTime|StatusSince)":"[^"]*"`)

func describeArchived(v any) string { return changeTimes.ReplaceAllString(invariants.Describe(v), "") }

func describeAll(records []catalog.Portable) (all []string) {
	for _, r := range records {
		all = append(all, describeArchived(r))
	}
	return all
}

// restorableResults describes what clients see of a state. That includes the rows that a restore rebuilds from the
// records, and shows a record that no archive gets.
func restorableResults(m *machine.Machine) (all []string, errs error) {
	for _, q := range allQueries() {
		switch q.(type) {
		case *catalog.ImportedQuery, *catalog.PeerQuery, *catalog.RoutingQuery: // the peer sends these again
		case *catalog.LockDelaysQuery, *catalog.HistoryConfigQuery: // these depend on the state that is replaced
		case *catalog.KeyTTLsQuery: // package archive saves these by a query of its own
		case *catalog.VirtualRangesQuery: // the leader sets these from its configuration
		default:
			answer, _, err := m.Evaluate(q)
			all, errs = append(all, invariants.Describe(q)+" = "+describeArchived(answer.Value)), errors.Join(errs, err)
		}
	}
	return all, errs
}
