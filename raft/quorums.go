package raft

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"concord/raft/quorum"
)

// Quorums says which sets of voters may decide. In both methods, voters has all voters of a configuration and is never
// empty, and set is a subset of voters. Both slices are sorted in ascending order. The methods must depend on nothing
// else, and must not keep or change the slices.
//
// CheckQuorums has the conditions for safety. New and ProposeChange refuse a configuration that breaks them.
type Quorums interface {
	// Elects tells whether the votes, or pre-votes, of the set elect a leader.
	Elects(voters, set []ID) bool
	// Commits tells whether an entry on the disks of the set is committed. Such a set intersects every set that elects.
	// So it also confirms a ReadIndex, grants a lease, and satisfies CheckQuorum.
	Commits(voters, set []ID) bool
}

// Majority is the paper's Quorums, and the default: more than half of the voters elect, and commit.
type Majority struct{}

// Elects tells whether the set is a majority.
func (Majority) Elects(voters, set []ID) bool { return len(set) >= quorum.Size(len(voters)) }

// Commits tells whether the set is a majority.
func (m Majority) Commits(voters, set []ID) bool { return m.Elects(voters, set) }

// Flexible is the Quorums of Flexible Paxos: fewer voters commit, and more must elect. With {4, 2}, five servers commit
// after the response of the nearest follower, but elect a leader only while four are up.
//
// A size of 0 means a majority, and a size above the number of voters means all voters. The number of voters must stay
// below both Election+Commit and 2*Election. As text it is "4/2", or "majority" for the zero value.
type Flexible struct{ Election, Commit int }

// Elects tells whether the set has at least f.Election voters.
func (f Flexible) Elects(voters, set []ID) bool { return atLeast(f.Election, voters, set) }

// Commits tells whether the set has at least f.Commit voters.
func (f Flexible) Commits(voters, set []ID) bool { return atLeast(f.Commit, voters, set) }

func atLeast(size int, voters, set []ID) bool {
	return len(set) >= min(cmp.Or(size, quorum.Size(len(voters))), len(voters))
}

// String returns the sizes as in "4/2", or "majority". UnmarshalText parses that form.
func (f Flexible) String() string {
	if f == (Flexible{}) {
		return "majority"
	}
	size := func(n int) string {
		if n == 0 {
			return "majority"
		}
		return strconv.Itoa(n)
	}
	return size(f.Election) + "/" + size(f.Commit)
}

// MarshalText returns the same text as String.
func (f Flexible) MarshalText() ([]byte, error) { return []byte(f.String()), nil }

// UnmarshalText reads "majority", or the sizes as in "4/2".
func (f *Flexible) UnmarshalText(text []byte) error {
	size := func(s string) (int, bool) {
		s = strings.TrimSpace(s)
		if strings.EqualFold(s, "majority") {
			return 0, true
		}
		n, err := strconv.Atoi(s)
		return n, err == nil && n > 0
	}
	first, second, two := strings.Cut(string(text), "/")
	election, ok := size(first)
	commit, alsoOK := size(second)
	if !ok || two && !alsoOK || !two && election != 0 {
		return fmt.Errorf("raft: quorums %q: use majority, or how many voters elect and how many commit, such as 4/2", text)
	}
	*f = Flexible{election, commit}
	return nil
}

// maxQuorumVoters bounds the voters under other quorums than majorities, because CheckQuorums tries every subset.
const maxQuorumVoters = 15

// isMajority tells whether package quorum may stand in for q. It is faster.
func isMajority(q Quorums) bool {
	switch q := q.(type) {
	case Flexible:
		return q == Flexible{}
	case Majority, nil:
		return true
	default:
		return false
	}
}

// CheckQuorums returns an error that wraps ErrQuorums unless q is safe for configurations that follow each other:
//
//   - Any two sets that elect intersect, so a term has one leader. Flexible Paxos does not need that, because each of
//     its ballots has one owner.
//   - Every set that elects intersects every set that commits, so a leader has all committed entries.
//   - These two conditions also hold between a configuration and the next, because both configurations are in use
//     during a change.
//   - All voters together are a quorum, and every superset of a quorum is a quorum.
//
// CheckQuorums skips configurations without voters, and accepts majority quorums without checking them.
func CheckQuorums(q Quorums, configurations ...Configuration) error {
	if isMajority(q) {
		return nil
	}
	var before []ID
	for _, c := range configurations {
		voters := c.VoterIDs()
		if len(voters) == 0 {
			continue
		}
		if len(voters) > maxQuorumVoters {
			return fmt.Errorf("%w: only majorities work with more than %d voters", ErrQuorums, maxQuorumVoters)
		}
		if err := cmp.Or(intersect(q, voters, voters), intersect(q, before, voters), intersect(q, voters, before),
			monotone(q.Elects, voters), monotone(q.Commits, voters)); err != nil {
			return err
		}
		before = voters
	}
	return nil
}

// intersect checks that no set elects among the voters a while other servers elect or commit among the voters b.
func intersect(q Quorums, a, b []ID) error {
	if len(a) == 0 || len(b) == 0 {
		return nil
	}
	for bits := range 1 << len(a) {
		set := subset(a, bits)
		rest := slices.DeleteFunc(slices.Clone(b), func(id ID) bool { return slices.Contains(set, id) })
		if commits := q.Commits(b, rest); q.Elects(a, set) && (commits || q.Elects(b, rest)) {
			verb := "elect another"
			if commits {
				verb = "commit"
			}
			return fmt.Errorf("%w: %v of %d voters elect a leader while %v of %d %s; make the quorums larger",
				ErrQuorums, set, len(a), rest, len(b), verb)
		}
	}
	return nil
}

func monotone(isQuorum func(voters, set []ID) bool, voters []ID) error {
	if !isQuorum(voters, voters) {
		return fmt.Errorf("%w: all voters %v together must be a quorum", ErrQuorums, voters)
	}
	is := make([]bool, 1<<len(voters))
	for bits := range is {
		is[bits] = isQuorum(voters, subset(voters, bits))
		for i := range voters {
			if fewer := bits &^ (1 << i); is[fewer] && !is[bits] {
				return fmt.Errorf("%w: %v is a quorum, so %v must be one", ErrQuorums, subset(voters, fewer),
					subset(voters, bits))
			}
		}
	}
	return nil
}

func subset(voters []ID, bits int) (set []ID) {
	for i, id := range voters {
		if bits&(1<<i) != 0 {
			set = append(set, id)
		}
	}
	return set
}

// reachedBy is reached for other quorums than majorities.
func reachedBy[T cmp.Ordered](l *leadership, self T, of func(*follower) T) (best T) {
	values := make([]T, len(l.voters))
	for i, id := range l.voters {
		values[i] = self
		if f := find(l.followers, id); f != nil {
			values[i] = of(f)
		}
	}
	set := make([]ID, 0, len(values))
	best = slices.Min(values) // all voters are a quorum
	for _, value := range values {
		set = set[:0]
		for i, id := range l.voters {
			if values[i] >= value {
				set = append(set, id)
			}
		}
		if value > best && l.quorums.Commits(l.voters, set) {
			best = value
		}
	}
	return best
}

// electionResult decides the election that this server holds.
func (n *Node) electionResult() quorum.Result {
	q := n.cfg.Quorums
	if q == nil {
		return quorum.Count(n.config().Voters(), n.votes.granted, n.votes.rejected)
	}
	voters := n.config().VoterIDs()
	var granted, possible []ID
	for _, id := range voters {
		grants, voted := n.votes.from[id]
		if grants {
			granted = append(granted, id)
		}
		if grants || !voted {
			possible = append(possible, id)
		}
	}
	switch {
	case q.Elects(voters, granted):
		return quorum.Won
	case q.Elects(voters, possible):
		return quorum.Pending
	default:
		return quorum.Lost
	}
}
