// Package labstudy compares your own protocol with Raft or with SWIM, on the same network, and with the same events
// and measures. It provides the main function of a program that works like the command "sim study", with your protocol added:
//
//	func main() { labstudy.Main(labstudy.Protocol{Name: "mine", Start: start}) }
//
//	go run . study raft -vary protocol=raft,mine -events='0s crash leader'
//	go run . study gossip -vary protocol=swim,mine -events='0s crash n0-n9'
//
// This package is separate from package concord/sim/lab, so that tests do not depend on the modules that draw plots.
// docs/protocols.md and docs/membership.md have examples.
package labstudy

import (
	"errors"
	"os"
	"path"
	"runtime/debug"
	"slices"
	"strings"

	"concord/cmd/sim/arguments"
	command "concord/cmd/sim/study"
	"concord/protocol"
	"concord/sim/study"
	"concord/sim/study/gossipstudy"
	"concord/sim/study/raftstudy"
)

// Protocol describes a protocol. For the subject raft, it is one that the lab can test as lab.Protocol(start,
// lab.Register). If it has leaders, its nodes implement [protocol.Leader]. If the nodes have roles, they implement
// [protocol.Specialist]. For the subject gossip, its nodes call Env.Believe, Env.Deliver, or both. Runs are concurrent, so
// nodes must share no variables, except through [protocol.Common].
type Protocol struct {
	// Name selects the protocol in the study's setting "protocol", as in -vary protocol=raft,mine.
	Name string
	// Start starts a node that has its own timeouts, or none.
	Start protocol.Protocol
	// WithTimeouts replaces Start, for a protocol that takes the study's timeouts.
	WithTimeouts func(protocol.Timeouts) protocol.Protocol
	// Config replaces both, for a protocol with settings of its own. It has their defaults.
	Config Config
	// Measures lists what the nodes pass to Env.Measure. Protocols that list the same name share its column.
	Measures []protocol.Measure
	// Reads tells the report how the protocol serves reads, such as "at the tail, from its own state". The report shows
	// it because a ranking of throughputs depends on how reads are served. If that depends on a setting, give the Config
	// a method Reads() string instead.
	Reads string
	// Keys tells that the protocol also implements lab.Keys. The settings keys, zipf and conflicts then give it the
	// requests "write KEY VALUE" and "read KEY", which protocol.ParseAccess reads. Otherwise all requests are for one key.
	Keys bool
}

// Config is a struct, or a pointer to a struct, whose exported fields are settings of a study: the field FastQuorum is
// -fast-quorum=3 and -vary fast-quorum=2..4. A setting may be a bool, a number that is not negative, a time.Duration, a
// string, or an encoding.TextUnmarshaler with a String method. The tag about:"..." describes it in the help, and the tag
// options:"a,b" limits a string. A field of the type protocol.Timeouts gets the study's timeouts. Other fields keep their
// values.
type Config interface {
	// Start is a protocol.Protocol. It is called on a shallow copy of the Config for each node, with the run's settings.
	Start(*protocol.Env) (protocol.Node, error)
}

// Main runs the command line, and exits. With -sockets it starts the program again for each node, so what the program does
// before Main must not depend on its arguments, and must print nothing to standard output.
func Main(protocols ...Protocol) {
	arguments.Program, arguments.Package = "labstudy", "."
	if info, ok := debug.ReadBuildInfo(); ok && info.Path != "command-line-arguments" {
		arguments.Program, arguments.Package = path.Base(info.Path), info.Path
	}
	if len(os.Args) < 2 || os.Args[1] != "study" {
		os.Exit(arguments.Complain(errors.New(
			arguments.Named("the only command is study: try 'go run ./cmd/{program} study -help'"))))
	}
	command.Subjects = subjects(protocols)
	os.Exit(command.Main(os.Args[2:]))
}

// subjects returns all that the program can study. A protocol does not say which subject it is for, so both get it, and
// the command checks its names only against the subject that is studied.
func subjects(protocols []Protocol) []*study.Subject {
	return []*study.Subject{gossipstudy.Subject.With(beside(command.GossipProtocols, protocols)...),
		raftstudy.Subject.With(beside(command.Protocols, protocols)...)}
}

// beside adds the user's protocols to the examples.
func beside(examples []study.Protocol, protocols []Protocol) []study.Protocol {
	// A program may be older than an example of the same name, so only Multi-Paxos has always been taken.
	all := slices.DeleteFunc(slices.Clone(examples), func(example study.Protocol) bool {
		return !strings.HasPrefix(example.Name, "multi-paxos") &&
			slices.ContainsFunc(protocols, func(p Protocol) bool { return p.Name == example.Name })
	})
	for _, p := range protocols {
		all = append(all, study.Protocol{Name: p.Name, Start: p.Start, WithTimeouts: p.WithTimeouts, Config: p.Config,
			Measures: p.Measures, Reads: p.Reads, Keys: p.Keys})
	}
	return all
}
