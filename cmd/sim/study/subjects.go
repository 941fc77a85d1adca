package study

import (
	"concord/examples/multipaxos"
	"concord/protocol"
	"concord/sim/study"
	"concord/sim/study/gossipstudy"
	"concord/sim/study/raftstudy"
)

// Subjects are all that can be studied. cmd/sim adds whole agents, which cmd/workbench must not link.
var Subjects = []*study.Subject{gossipstudy.Subject, raftstudy.With(Protocols...)}

// Protocols are the examples that can run in Raft's place.
var Protocols = []raftstudy.Protocol{multiPaxos("multi-paxos", false), multiPaxos("multi-paxos-step-down", true)}

func multiPaxos(name string, stepDown bool) raftstudy.Protocol {
	return raftstudy.Protocol{Name: name, WithTimeouts: func(t protocol.Timeouts) protocol.Protocol {
		return multipaxos.Config{Timeouts: t, StepDown: stepDown}.Start
	}}
}
