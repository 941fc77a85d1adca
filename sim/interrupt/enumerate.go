package interrupt

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// Shape is the past of a cluster before its repair. Its log still has the configurations of that past.
type Shape struct {
	Name string
	// Founders form the cluster. Then servers join, or fail and are removed, until it has Servers.
	Founders, Servers int
}

var (
	// Redundant are the shapes that can do without one server.
	Redundant = []Shape{{"grown", 1, 3}, {"shrunk", 5, 3}}
	// Foundings are the shapes of a bootstrap.
	Foundings = []Shape{{"alone", 1, 1}, {"grown", 1, 3}, {"three", 3, 3}, {"five", 5, 5}}

	usualShapes = append([]Shape{{"alone", 1, 1}}, Redundant...)
)

// Repair is something that a cluster or its operator does in several steps.
type Repair struct {
	Name string
	// Play builds a cluster, repairs it between Run.Begin and Run.End, and checks it. It must be deterministic.
	Play func(*Run) error
	// Shapes are the clusters to repair; nil: one that is alone, one that has grown, and one that has shrunk.
	Shapes []Shape
	// Repeats names a step that must come several times. Otherwise the repair has taken another way than intended.
	Repeats string
}

// Case is one interrupted run.
type Case struct {
	repair Repair
	shape  Shape
	steps  []step // of the run without a fault, up to the one that is interrupted
	fault  *fault
}

func (c Case) String() string {
	return fmt.Sprintf("%s/%s/%d/%s", c.repair.Name, c.shape.Name, len(c.steps), c.fault.name)
}

// Cases runs a repair without a fault, and returns a case for each of its steps and each fault.
func (r Repair) Cases(shape Shape) (cases []Case, err error) {
	run := &Run{Shape: shape, told: map[route]progress{}}
	if err := r.Play(run); err != nil {
		return nil, fmt.Errorf("without a fault: %w", err)
	}
	repeats := 0
	for i, s := range run.steps {
		if r.Repeats == "" || s.what == r.Repeats {
			repeats++
		}
		for j, f := range faults {
			if f.at&s.kind != 0 {
				cases = append(cases, Case{r, shape, run.steps[:i+1], &faults[j]})
			}
		}
	}
	if repeats < 2 {
		return nil, fmt.Errorf("the repair must have several steps %q, and has %d", r.Repeats, repeats)
	}
	return cases, nil
}

// Play runs the case. log may be nil.
func (c Case) Play(log func(format string, args ...any)) error {
	run := &Run{Shape: c.shape, Log: log, fault: c.fault, number: len(c.steps), told: map[route]progress{}}
	last := c.steps[len(c.steps)-1]
	if err := c.repair.Play(run); err != nil {
		return fmt.Errorf("%v (%v): %w", c, last, err)
	}
	if !slices.Equal(run.steps, c.steps) {
		return fmt.Errorf("%v has not reached its step (%v) as recorded: the run is not deterministic", c, last)
	}
	return nil
}

// Usage describes the flag -interrupt, whose value is the selection of Test.
const Usage = "the interrupted repairs to run: all, or REPAIR[/SHAPE[/STEP[/FAULT]]]; a single run prints its log"

// Test runs the selected cases of the package in a folder. Without a selection it runs one for each repair and shape.
func Test(t *testing.T, folder, selection string, repairs []Repair) {
	replay := fmt.Sprintf("replay: go test ./%s -v -run=%s -interrupt=", folder, t.Name())
	var names []string
	for _, r := range repairs {
		if r.Shapes == nil {
			r.Shapes = usualShapes
		}
		for _, shape := range r.Shapes {
			name := r.Name + "/" + shape.Name
			if names = append(names, name); selects(selection, name) {
				t.Run(name, func(t *testing.T) {
					t.Parallel()
					cases, err := r.Cases(shape)
					if err != nil {
						t.Fatalf("%v\n%s%s", err, replay, name)
					}
					testCases(t, cases, selection, replay)
				})
			}
		}
	}
	if !slices.ContainsFunc(names, func(name string) bool { return selects(selection, name) }) {
		t.Fatalf("-interrupt=%s selects nothing: give all, or one of %s", selection, strings.Join(names, ", "))
	}
}

// selects tells whether a selection and a name agree, as far as both go.
func selects(selection, name string) bool {
	return selection == "" || selection == "all" ||
		strings.HasPrefix(name+"/", selection+"/") || strings.HasPrefix(selection, name+"/")
}

// selectCases picks among the cases of one repair and shape.
func selectCases(cases []Case, selection string) (selected []Case, err error) {
	if selection == "" {
		return cases[len(cases)/2:][:1], nil
	}
	var faultsOfStep []string
	for _, c := range cases {
		if name := c.String(); selection == "all" || strings.HasPrefix(name+"/", selection+"/") {
			selected = append(selected, c)
		} else if strings.HasPrefix(selection, strings.TrimSuffix(name, c.fault.name)) {
			faultsOfStep = append(faultsOfStep, c.fault.name)
		}
	}
	switch {
	case len(selected) > 0:
		return selected, nil
	case len(faultsOfStep) > 0:
		return nil, fmt.Errorf("end it with one of the step's faults: %s", strings.Join(faultsOfStep, ", "))
	}
	return nil, fmt.Errorf("give a step from 1 to %d", len(cases[len(cases)-1].steps))
}

func testCases(t *testing.T, cases []Case, selection, replay string) {
	last := cases[len(cases)-1]
	cases, err := selectCases(cases, selection)
	if err != nil {
		t.Fatalf("-interrupt=%s selects nothing: %v", selection, err)
	}
	for _, c := range cases {
		var log func(string, ...any)
		if c.String() == selection {
			log = t.Logf
		}
		if err := c.Play(log); err != nil {
			t.Errorf("%v\n%s%v", err, replay, c)
		}
	}
	t.Logf("%s/%s: %d steps, %d runs", last.repair.Name, last.shape.Name, len(last.steps), len(cases))
}
