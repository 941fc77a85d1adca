package main

import (
	"testing"

	"concord/examples/internal/exampletest"
	"concord/sim/lab"
)

var (
	system      = lab.Protocol(start, lab.Register)
	write, read = lab.Request{At: "a", Text: "write x"}, lab.Request{At: "b", Text: "read"}
)

func TestSeeds(t *testing.T) {
	s := *system
	s.Tolerates = 1
	lab.Test(t, &s)
}

// With a second read, as below, the whole search has some 700,000 states.
func TestEveryOrder(t *testing.T) {
	lab.Explore(t, system, lab.Bounds{Clients: [][]lab.Request{{write}, {read}}})
}

func TestBugIsFound(t *testing.T) {
	exampletest.FindsTheBug(t, bug, system, lab.Bounds{Clients: [][]lab.Request{{write}, {read, read}}})
}
