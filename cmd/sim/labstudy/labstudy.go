// Package labstudy compares your own protocol with Raft, on the same network and disks, with the same clients and
// events. It provides the main function of a program that works like the command "sim study", with your protocol added:
//
//	func main() { labstudy.Main(labstudy.Protocol{Name: "mine", Start: start}) }
//
//	go run . study raft -vary protocol=raft,mine -events='0s crash leader'
//
// This package is separate from package concord/sim/lab, so that tests do not depend on the modules that draw plots.
// docs/protocols.md has an example.
package labstudy

import (
	"errors"
	"fmt"
	"os"
	"path"
	"regexp"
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

// Protocol describes a protocol that the lab can test as lab.Protocol(start, lab.Register). If it has leaders, its
// nodes implement [protocol.Leader]. If the nodes have roles, they implement [protocol.Specialist]. Runs are
// concurrent, so nodes must share no variables.
type Protocol struct {
	// Name selects the protocol in the study's setting "protocol", as in -vary protocol=raft,mine.
	Name string
	// Start starts a node that has its own timeouts, or none.
	Start protocol.Protocol
	// WithTimeouts replaces Start, for a protocol that takes the study's timeouts.
	WithTimeouts func(protocol.Timeouts) protocol.Protocol
	// Reads tells the report how the protocol serves reads, such as "at the tail, from its own state". The report shows
	// it because a ranking of throughputs depends on how reads are served.
	Reads string
}

// Main runs the command line, and exits. With -sockets it starts the program again for each node, so what the program does
// before Main must not depend on its arguments, and must print nothing to standard output.
func Main(protocols ...Protocol) {
	arguments.Program, arguments.Package = "labstudy", "."
	if info, ok := debug.ReadBuildInfo(); ok && info.Path != "command-line-arguments" {
		arguments.Program, arguments.Package = path.Base(info.Path), info.Path
	}
	all, err := withExamples(protocols)
	if err == nil && (len(os.Args) < 2 || os.Args[1] != "study") {
		err = errors.New(arguments.Named("the only command is study: try 'go run ./cmd/{program} study raft -help'"))
	}
	if err != nil {
		os.Exit(arguments.Complain(err))
	}
	command.Subjects = []*study.Subject{gossipstudy.Subject, raftstudy.With(all...)}
	os.Exit(command.Main(os.Args[2:]))
}

var validName = regexp.MustCompile(`^[A-Za-z][\w-]*$`)

func withExamples(protocols []Protocol) ([]raftstudy.Protocol, error) {
	// A program may be older than an example of the same name, so only Multi-Paxos has always been taken.
	all := slices.DeleteFunc(slices.Clone(command.Protocols), func(example raftstudy.Protocol) bool {
		return !strings.HasPrefix(example.Name, "multi-paxos") &&
			slices.ContainsFunc(protocols, func(p Protocol) bool { return p.Name == example.Name })
	})
	for _, p := range protocols {
		switch {
		case !validName.MatchString(p.Name):
			return nil, fmt.Errorf("the protocol %q needs a Name of letters, digits and hyphens, such as epaxos-2", p.Name)
		case p.Name == "raft" || slices.ContainsFunc(all, func(other raftstudy.Protocol) bool { return other.Name == p.Name }):
			return nil, fmt.Errorf("there is already a protocol %q: choose another Name", p.Name)
		case (p.Start == nil) == (p.WithTimeouts == nil):
			return nil, fmt.Errorf("the protocol %q needs either Start or WithTimeouts", p.Name)
		}
		all = append(all, raftstudy.Protocol{Name: p.Name, Start: p.Start, WithTimeouts: p.WithTimeouts, Reads: p.Reads})
	}
	return all, nil
}
