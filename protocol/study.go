package protocol

import (
	"strconv"
	"time"

	"concord/prng"
)

// This file has the calls by which a node talks to a study (see package concord/cmd/sim/labstudy). Each call is optional
// for a Host, and the runner and the lab implement none of them.

// Charger is a Host with a model of the node's CPU time. See [Env.Charge].
type Charger interface{ Charge(time.Duration) }

// Charge tells a study that the node computes for a time, as it would to verify a signature. The node's later effects
// and inputs wait until that time has passed. The runner and the lab ignore Charge.
func (e *Env) Charge(work time.Duration) {
	if c, ok := e.Host.(Charger); ok {
		c.Charge(work)
	}
}

// Measure describes the values that a protocol's nodes pass to [Env.Measure]. In a study it is a column and a plot.
type Measure struct {
	// Name consists of letters, digits and hyphens. Unit and About are optional texts for the report and the help.
	Name, Unit, About string
	Summary           Summary
}

// Summary says how the values of all nodes in a run become one number.
type Summary int

// The summaries of a Measure. A run without any value has a Sum and a Rate of 0, and neither a Mean nor a Max.
const (
	Sum Summary = iota
	Mean
	Max
	// Rate is the sum for each second.
	Rate
)

// Measurer is a Host that collects a protocol's own measures. See [Env.Measure].
type Measurer interface {
	Measure(name string, value float64)
}

// Measure gives a study one value of a [Measure] that the protocol lists. The study leaves out the values of its warm-up.
// The runner and the lab ignore Measure.
func (e *Env) Measure(name string, value float64) {
	if m, ok := e.Host.(Measurer); ok {
		m.Measure(name, value)
	}
}

// Locator is a Host that knows where the nodes are. See [Env.Region].
type Locator interface{ Region(peer Addr) string }

// Region returns the name of a peer's region in a study's latency matrix. The peer may be Self. Region returns "" for an
// unknown address, in a study without a matrix, in the runner and in the lab.
func (e *Env) Region(peer Addr) string {
	if l, ok := e.Host.(Locator); ok {
		return l.Region(peer)
	}
	return ""
}

// Belief is the state of a peer in the view of a membership protocol's node.
type Belief uint8

// The beliefs about a peer.
const (
	Alive Belief = iota
	Suspect
	Failed
)

// String returns alive, suspect or failed.
func (b Belief) String() string {
	switch b {
	case Alive:
		return "alive"
	case Suspect:
		return "suspect"
	case Failed:
		return "failed"
	}
	return "belief " + strconv.Itoa(int(b))
}

// Believer is a Host that follows the views of a membership protocol. See [Env.Believe].
type Believer interface{ Believe(peer Addr, is Belief) }

// Believe tells a study of membership what the node now believes about a peer. A node begins each life with the belief that
// the pool's first members are Alive. It may repeat a belief. The console prints each change, and other hosts ignore Believe.
func (e *Env) Believe(peer Addr, is Belief) {
	if b, ok := e.Host.(Believer); ok {
		b.Believe(peer, is)
	}
}

// Deliverer is a Host that follows the spread of broadcasts. See [Env.Deliver].
type Deliverer interface{ Deliver(id string) }

// Deliver tells a study that a broadcast has reached the node. The broadcast began at some node with the request
// "broadcast ID". The console prints the ID, and other hosts ignore Deliver.
func (e *Env) Deliver(id string) {
	if d, ok := e.Host.(Deliverer); ok {
		d.Deliver(id)
	}
}

// Sharer is a Host of many nodes that builds their common values only once. See [Common].
type Sharer interface {
	Common(name string, build func(*prng.Rand) any) any
}

// Common returns a value that is the same at all nodes, such as a random overlay. build must depend only on its random
// numbers, on Env.Peers and on settings that all nodes have. A study calls build once for each name and run, with numbers
// from the run's seed, and its nodes share the result: do not change it. Other hosts call build each time, with numbers
// that depend only on the name.
func Common[T any](env *Env, name string, build func(*prng.Rand) T) T {
	if s, ok := env.Host.(Sharer); ok {
		return s.Common(name, func(rng *prng.Rand) any { return build(rng) }).(T)
	}
	return build(prng.New(0).Fork(name))
}
