package main

import (
	"fmt"
	"testing"

	"concord/examples/internal/exampletest"
	"concord/sim/lab"
)

var (
	system = lab.Machine(newStore, lab.Operations[*store]{
		"put": func(c lab.Client[*store]) (any, error) {
			return nil, put(c, c.Replica, anyKey(c), fmt.Append(nil, c.Rand.IntN(1000)))
		},
		"delete": func(c lab.Client[*store]) (any, error) { return nil, remove(c, c.Replica, anyKey(c)) },
		"get": func(c lab.Client[*store]) (any, error) {
			value, _, err := c.Machine.get(c, c.Replica, anyKey(c))
			return value, err
		},
	})
	bounds = lab.Bounds{Clients: [][]lab.Request{{{At: "a", Text: "put"}, {At: "b", Text: "get"}}}}
)

func anyKey(c lab.Client[*store]) string { return [...]string{"x", "x", "x", "a b"}[c.Rand.IntN(4)] }

func TestSeeds(t *testing.T)      { lab.Test(t, system) }
func TestEveryOrder(t *testing.T) { lab.Explore(t, system, bounds) }
func TestBugIsFound(t *testing.T) { exampletest.FindsTheBug(t, bug, system, bounds) }
