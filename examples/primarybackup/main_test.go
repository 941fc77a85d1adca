package main

import (
	"testing"

	"concord/examples/internal/exampletest"
	"concord/sim/lab"
)

var (
	system = lab.Protocol(start, lab.Register)
	bounds = lab.Bounds{Clients: [][]lab.Request{{{At: "b", Text: "write x"}, {At: "c", Text: "read"}}},
		Timers: 2, Crashes: 1}
)

func TestSeeds(t *testing.T) {
	s := *system
	s.Tolerates = 1
	lab.Test(t, &s)
}

func TestEveryOrder(t *testing.T) { lab.Explore(t, system, bounds) }

func TestBugIsFound(t *testing.T) { exampletest.FindsTheBug(t, bug, system, bounds) }
