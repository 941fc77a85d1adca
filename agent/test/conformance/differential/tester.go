package differential

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// A tester runs sequences on both sides.
type tester struct {
	concord, consul *side
	rules           rules
	agents          []string
	shrinkTime      time.Duration

	reported map[string]bool // the kinds of differences
	excused  map[string]int  // by the name of the rule
	// What has been run and compared, without shrinking.
	sequences, operations, disruptions int
}

func newTester(r rules, shrinkTime time.Duration) *tester {
	return &tester{rules: r, shrinkTime: shrinkTime, reported: map[string]bool{}, excused: map[string]int{}}
}

// use gives the tester its two sides.
func (t *tester) use(concord, consul *side) {
	t.concord, t.consul, t.agents = concord, consul, nil
	for _, d := range concord.Datacenters() {
		t.agents = append(t.agents, d.Client.Name, d.Servers[0].Name)
	}
}

// A finding is a sequence whose last operation shows differences that no rule allows.
type finding struct {
	sequence    []operation
	differences []difference
	repeated    bool // whether it showed in two more runs; if not, it comes from timing
}

func (f *finding) last() operation { return f.sequence[len(f.sequence)-1] }

func (f *finding) kind() string { return f.differences[0].kind(f.last()) }

func (f *finding) String() string {
	var lines []string
	for _, o := range f.sequence {
		lines = append(lines, "  "+o.shell())
	}
	lines = append(lines, "on "+f.last().String())
	for _, d := range f.differences {
		lines = append(lines, fmt.Sprintf("  %s: Concord %.400s, Consul %.400s", d.place, d.concord, d.consul))
	}
	return strings.Join(lines, "\n")
}

// both runs f for the two sides at once.
func both[T any](t *tester, f func(*side) T) (concord, consul T) {
	var wg sync.WaitGroup
	wg.Go(func() { consul = f(t.consul) })
	concord = f(t.concord)
	wg.Wait()
	return concord, consul
}

// try runs a sequence and then compares the state. It returns the new differences, each with its shortest sequence.
func (t *tester) try(sequence []operation) (found []*finding, err error) {
	t.sequences++
	all, ran, err := t.play(slices.Concat(sequence, stateReads(t.agents, sequence)))
	t.operations += min(ran, len(sequence))
	if slices.ContainsFunc(sequence[:min(ran, len(sequence))], operation.disrupts) {
		t.disruptions++
	}
	for _, f := range all {
		if err != nil || t.reported[f.kind()] {
			continue
		}
		if f.repeated = true; t.shrinkTime > 0 {
			f, err = t.shrink(f)
		}
		for _, d := range f.differences {
			t.reported[d.kind(f.last())] = f.repeated
		}
		found = append(found, f)
	}
	return found, err
}

// play runs operations, and then resets both sides. It stops early where a difference, even an allowed one, may have
// left the sides in different states.
func (t *tester) play(sequence []operation) (found []*finding, ran int, err error) {
	for i, o := range sequence {
		if t.rules.forbid(o) || t.concord.away && o.verb != resume && strings.HasPrefix(o.at, "dc1") {
			continue
		}
		ran++
		fresh, diverged := t.step(o)
		if len(fresh) > 0 {
			found = append(found, &finding{sequence: slices.Clone(sequence[:i+1]), differences: fresh})
		}
		if diverged || len(found) == maxFindings {
			break
		}
	}
	if t.concord.away {
		t.run(operation{verb: resume, at: t.concord.Primary.Servers[0].Name})
	}
	return found, ran, errors.Join(both(t, (*side).reset))
}

const (
	// maxFindings ends a sequence: further differences probably follow from these.
	maxFindings = 4
	// lag bounds how long a read is repeated while it differs, for the changes that settle cannot await.
	lag = 500 * time.Millisecond
)

// step returns the differences of an operation that are neither allowed nor reported.
func (t *tester) step(o operation) (fresh []difference, diverged bool) {
	var all []difference
	_ = await(lag, func() error {
		if all = t.run(o); len(all) > 0 && all[0].place == settling {
			diverged = true
		}
		fresh = slices.DeleteFunc(slices.Clone(all), func(d difference) bool {
			return t.reported[d.kind(o)] || t.excuse(o, d) != ""
		})
		if len(fresh) > 0 && o.reads() && !diverged {
			return errors.New("they differ")
		}
		return nil
	})
	for _, d := range all {
		if name := t.excuse(o, d); name != "" {
			t.excused[name]++
		}
		outcome := d.place == "body" || d.place == "status" && succeeded(d.concord) != succeeded(d.consul)
		diverged = diverged || outcome && !o.reads()
	}
	return fresh, diverged
}

// excuse returns why a difference is none of Concord's faults, or nothing.
func (t *tester) excuse(o operation, d difference) string {
	if d.place == settling && d.concord == string(missing) {
		return "Consul not settling"
	}
	return slices.DeleteFunc(slices.Clone(t.rules), func(r rule) bool { return r.outage && !t.concord.away }).excuse(o, d)
}

func succeeded(status string) bool { return status == "200" || status == "0" }

// settling is the place of a difference that says that replication or anti-entropy did not finish.
const settling = "settling"

// run runs one operation on both sides.
func (t *tester) run(o operation) []difference {
	do := func(s *side) (r response) {
		err := s.settle(o)
		if err == nil {
			r = s.do(o)
		}
		if err == nil && !s.away && registers.MatchString(o.String()) {
			err = s.synced(o.at)
		}
		if err != nil {
			s.stuck = err
			return response{settling: err.Error()}
		}
		return r
	}
	var concord, consul response
	if o.disrupts() { // it may end the test, which only the test's goroutine can
		concord, consul = do(t.concord), do(t.consul)
	} else {
		concord, consul = both(t, do)
	}
	if concord[settling] != nil || consul[settling] != nil {
		return []difference{{settling, encode(field(concord, settling)), encode(field(consul, settling))}}
	}
	return compare(concord, consul)
}
