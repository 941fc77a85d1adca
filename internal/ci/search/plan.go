package main

import (
	"iter"
	"math/rand/v2"
	"regexp"
	"slices"
)

// task is one run of a job.
type task struct {
	kind *kind
	job  job
	size int
	seed uint64
}

// nameOf is what -only matches, and what the report says.
func (k *kind) nameOf(j job) string { return k.name + "/" + j.name }

const (
	// maxDoublings bounds the growth of jobs, so that a long search loses little when its last job is cut off.
	maxDoublings = 5
	// seedsPerSearch keeps the seeds of two searches apart, and away from the small ones that other tests use.
	seedsPerSearch = 1_000_000
)

// arrange keeps the jobs that match, in the order that a seed gives them.
func arrange(all []kind, only *regexp.Regexp, seed uint64) (kinds []kind) {
	random := rand.New(rand.NewPCG(seed, 0))
	for _, k := range all {
		k.jobs = slices.DeleteFunc(slices.Clone(k.jobs), func(j job) bool { return !only.MatchString(k.nameOf(j)) })
		random.Shuffle(len(k.jobs), func(a, b int) { k.jobs[a], k.jobs[b] = k.jobs[b], k.jobs[a] })
		if len(k.jobs) > 0 {
			kinds = append(kinds, k)
		}
	}
	return kinds
}

func firstSeed(seed uint64) uint64 { return (seed + 1) * seedsPerSearch }

// share has the first jobs of each kind.
func share(kinds []kind, seed uint64) iter.Seq[task] {
	var tasks []task
	for _, k := range kinds {
		for _, j := range k.jobs[:min(k.share, len(k.jobs))] {
			tasks = append(tasks, task{&k, j, j.size, firstSeed(seed)})
		}
	}
	return slices.Values(tasks)
}

// rounds has every job once, and then again and again with new seeds and twice the size. The kinds take turns, so a
// short search is wide and a long one is deep.
func rounds(kinds []kind, seed uint64) iter.Seq[task] {
	return func(yield func(task) bool) {
		done := 0 // how many times its first size each job has covered
		for round := 0; ; round++ {
			factor := 1 << min(round, maxDoublings)
			tasks := inTurns(kinds, round == 0)
			if len(tasks) == 0 {
				return
			}
			for _, t := range tasks {
				t.size, t.seed = t.job.size*factor, firstSeed(seed)+uint64(t.job.size*done)
				if !yield(t) {
					return
				}
			}
			done += factor
		}
	}
}

// inTurns has one job of each kind, then the next of each, and so on. Jobs that cannot find anything new when they are
// repeated are only in the first round.
func inTurns(kinds []kind, first bool) (tasks []task) {
	for i, more := 0, true; more; i++ {
		more = false
		for _, k := range kinds {
			if i < len(k.jobs) && (first || k.unit != "") {
				tasks, more = append(tasks, task{kind: &k, job: k.jobs[i]}), true
			}
		}
	}
	return tasks
}
