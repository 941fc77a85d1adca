package mutants

import (
	"fmt"
	"strings"
)

// Find returns the mutant with the given name.
func Find(name string) (Mutant, error) {
	for _, m := range All() {
		if m.Name == name {
			return m, nil
		}
	}
	return Mutant{}, fmt.Errorf("there is no mutant %q", name)
}

// All returns every mutant.
func All() []Mutant {
	var all []Mutant
	for _, group := range [][]Mutant{elections, replication, reads, membership, snapshots, storage, proposals, data, watching, gossip, duties, events, connections, datacenters, poolsOnly, secrets, identity, permissions, exactlyOnce, foreign, restores, history, syncTokens} {
		all = append(all, group...)
	}
	return all
}

// notFound stands in a record in place of the checker.
const notFound = "not found"

// Record has a line for each mutant: its name, how many runs it took, and the checker that fired.
func Record(results []Result) string {
	var b strings.Builder
	for _, r := range results {
		checker := r.Checker
		if !r.Found {
			checker = notFound
		}
		fmt.Fprintf(&b, "%-32s %4d  %s\n", r.Mutant.Name, r.Seeds, checker)
	}
	return b.String()
}

// ReadCheckers reads from a record which checker found each mutant: it has to find it again.
func ReadCheckers(record string) map[string]string {
	checkers := map[string]string{}
	for line := range strings.Lines(record) {
		words := strings.Fields(line)
		if len(words) < 3 {
			continue
		}
		if checker := strings.Join(words[2:], " "); checker != notFound {
			checkers[words[0]] = checker
		}
	}
	return checkers
}
