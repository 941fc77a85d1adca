package epaxos

import (
	"cmp"
	"slices"
)

// key is what a replica knows of the commands of one key. Each slice has an element for each replica.
type key struct {
	latest []int // the highest number in any phase
	seq    int   // the highest in any phase

	committed [][]instance        // from number 1 on, without a gap
	early     map[[2]int]instance // committed behind a gap, by owner and number
	executed  []int
}

func newKey(replicas int) *key {
	return &key{latest: make([]int, replicas), committed: make([][]instance, replicas), early: map[[2]int]instance{},
		executed: make([]int, replicas)}
}

func union(a, b []int) []int {
	both := slices.Clone(a)
	for i := range both {
		both[i] = max(a[i], b[i])
	}
	return both
}

// extend makes a command follow all commands that this replica knows, except the later commands of its owner.
func (k *key) extend(i instance) instance {
	i.Deps, i.Seq = union(i.Deps, k.latest), max(i.Seq, k.seq+1)
	i.Deps[i.Owner] = i.Number - 1
	return i
}

func (k *key) note(i instance) {
	k.latest[i.Owner], k.seq = max(k.latest[i.Owner], i.Number), max(k.seq, i.Seq)
}

// commit adds the dependencies of the owner's earlier commands to a command. They are its indirect dependencies anyway.
func (k *key) commit(i instance) {
	log := k.committed[i.Owner]
	if k.note(i); i.Number > len(log) {
		k.early[[2]int{i.Owner, i.Number}] = i
	}
	for {
		place := [2]int{i.Owner, len(log) + 1}
		next, ok := k.early[place]
		if !ok {
			break
		}
		if delete(k.early, place); len(log) > 0 {
			next.Deps = union(next.Deps, log[len(log)-1].Deps)
		}
		log = append(log, next)
	}
	k.committed[i.Owner] = log
}

// next returns the strongly connected component of the dependency graph that is to be executed now, in its order, or nil.
// Of any two commands, one depends on the other. So that component is the smallest closure of a command.
func (k *key) next() []instance {
	var first []int
	for owner := range k.executed {
		if upTo := k.closure(owner); upTo != nil && (first == nil || slices.Compare(upTo, first) < 0) {
			first = upTo
		}
	}
	var ready []instance
	for owner, number := range first {
		ready, k.executed[owner] = append(ready, k.committed[owner][k.executed[owner]:number]...), number
	}
	slices.SortStableFunc(ready, func(a, b instance) int { return cmp.Compare(a.Seq, b.Seq) })
	return ready
}

// closure returns the numbers up to which an owner's next command needs commands, or nil if one of those has not committed.
func (k *key) closure(owner int) []int {
	upTo := slices.Clone(k.executed)
	upTo[owner]++
	for before := []int(nil); !slices.Equal(before, upTo); {
		before = upTo
		for owner, number := range before {
			if number > len(k.committed[owner]) {
				return nil
			} else if number > 0 {
				upTo = union(upTo, k.committed[owner][number-1].Deps)
			}
		}
	}
	return upTo
}
