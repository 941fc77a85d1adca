package invariants

import (
	"fmt"
	"slices"
)

// Tolerance: whichever voters are stopped, up to the reported failure tolerance, one of the others can still replicate
// to a majority.
type Tolerance struct {
	Voters []string
	// Replicates tells whether a leader could get an entry acknowledged by a voter, which may be itself.
	Replicates func(leader, voter string) bool
}

// Reported checks a failure tolerance. 0 promises nothing.
func (t Tolerance) Reported(tolerance int) error {
	if tolerance > len(t.Voters) {
		return fmt.Errorf("the failure tolerance is %d, but the only voters are %v", tolerance, t.Voters)
	}
	if stopped := t.fatal(nil, t.Voters, tolerance); stopped != nil {
		return fmt.Errorf("the failure tolerance is %d, but %v cannot commit without %v", tolerance, t.Voters, stopped)
	}
	return nil
}

// fatal stops up to so many more of the candidates, and returns the first choice that leaves no quorum.
func (t Tolerance) fatal(stopped, candidates []string, more int) []string {
	if more <= 0 {
		return nil
	}
	for i, voter := range candidates {
		choice := append(slices.Clone(stopped), voter)
		if !t.commitsWithout(choice) {
			return choice
		}
		if found := t.fatal(choice, candidates[i+1:], more-1); found != nil {
			return found
		}
	}
	return nil
}

func (t Tolerance) commitsWithout(stopped []string) bool {
	running := slices.DeleteFunc(slices.Clone(t.Voters), func(v string) bool { return slices.Contains(stopped, v) })
	return slices.ContainsFunc(running, func(leader string) bool {
		reached := slices.DeleteFunc(slices.Clone(running), func(v string) bool { return !t.Replicates(leader, v) })
		return len(reached) > len(t.Voters)/2
	})
}
