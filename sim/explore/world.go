// Package explore visits every state that a few machines can reach, breadth first, and checks each one. It knows no
// protocol: raftworld and swimworld bring the real nodes, and DESIGN.md says why the search misses nothing.
//
//	world.go        what a protocol brings, and what a scenario says
//	faults.go       what a scenario leaves out
//	stage.go        plays a script on live machines
//	record.go       the events of a stage
//	fingerprint.go  hashes all fields of a machine
//	tables.go       numbers the states of single machines, and remembers their steps
//	mirror.go       machines that may change their names
//	states.go       the states that were met
//	search.go       the search
//	trace.go        the shortest way to a violation
package explore

// Message is on its way from one machine to another.
type Message struct {
	From, To, Type string
	Body           any // never changed

	id uint64 // in the events of a stage that records
}

// Machine is a node with its driver and its clock. Equal inputs in equal order must give equal machines, because the
// search never copies one: it starts another, and repeats the inputs. A machine that breaks a promise panics.
// One that is an io.Closer is closed when the search has used it up.
type Machine interface {
	// Command carries out a line of a script, and returns the messages that this sends.
	Command(line string) []Message
	// Receive takes in a message, and returns the messages that this sends.
	Receive(Message) []Message
	// View returns what World.Check needs to know. It must not change afterwards.
	View() any
}

// World is a protocol with its machines.
type World interface {
	// Names are those of the machines, at most MaxMachines.
	Names() []string
	// Start returns a new machine.
	Start(name string) Machine
	// Check is given the view of each machine, and returns the property that they violate.
	Check(views []any) error
	// Irrelevant are the fields of machines and messages that do not tell two states apart.
	Irrelevant() []Field
	// Trace plays a setup and steps on new machines. It returns them as a golden trace, with what they print. A violation
	// must be a line of it that begins with Violated, and is not the first.
	Trace(setup, steps string) string
}

// Renamer is a World in which machines can be alike. Its views have no names.
type Renamer interface {
	// Rename returns a body as it would be if the machines had other names.
	Rename(body any, rename func(string) string) any
}

// Forgetter is a World that knows messages that can never matter again.
type Forgetter interface {
	// Outdated tells whether the receiver with this view ignores the message now and in future.
	Outdated(m Message, view any) bool
}

// Gauge is a World whose commands need a fact about all machines.
type Gauge interface {
	// Gauge returns the text that takes the place of $ in a command.
	Gauge(views []any) string
}

// Healer is a World that must get well from each state in which no message is on its way.
type Healer interface {
	// Heal runs the machines without faults, and tells what is still wrong in the end. In a Describer it must change
	// them only through Command and Receive, which record the steps, and needs Own to look into one.
	Heal(machines []Machine) error
}

// Scenario bounds a search.
//
// A line of a script is "deliver" or "drop" with any of from=, to=, type=, nth= and keep=1, or "settle", which delivers
// until nothing is left. Any other line is a command for the machine that its second word names, or else for all.
type Scenario struct {
	Name, About string
	World       World
	// Setup is the script that leads to the first state.
	Setup string
	// May is what may happen besides messages, which arrive in any order or never.
	May []Allowance
	// Alike are machines that can take each other's places. The search verifies that.
	Alike []string
}

// Allowance lets some moves happen at any time, so many Times in all.
type Allowance struct {
	Times int
	// Moves are commands for one machine or for all, or Duplicate. A ";" joins commands for the same machine into one
	// move, and a "*" stands for each machine in turn.
	Moves []string
}

// Freely stands for Times without a bound.
const Freely = -1

// Duplicate is the move that delivers any message and also leaves it on its way.
const Duplicate = "duplicate"

// May returns an Allowance.
func May(times int, moves ...string) Allowance { return Allowance{times, moves} }
