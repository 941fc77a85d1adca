package study

import (
	"concord/examples/chain"
	"concord/examples/craq"
	"concord/examples/multipaxos"
	"concord/examples/pigpaxos"
	"concord/protocol"
	"concord/sim/study"
	"concord/sim/study/gossipstudy"
	"concord/sim/study/raftstudy"
)

// Subjects are all that can be studied. cmd/sim adds whole agents, which cmd/workbench must not link.
var Subjects = []*study.Subject{gossipstudy.Subject, raftstudy.With(Protocols...)}

// Protocols are the examples that can run in Raft's place.
var Protocols = []raftstudy.Protocol{
	multiPaxos("multi-paxos", false), multiPaxos("multi-paxos-step-down", true),
	{Name: "paxos", Start: pigpaxos.Config{}.Start, Reads: throughTheLog},
	pigPaxos("pigpaxos", false), pigPaxos("pigpaxos-fixed", true),
	{Name: "chain", Start: chain.Config{}.Start, Reads: atTheTail},
	{Name: "craq", Start: craq.Start, Reads: "at any node, which asks the tail if it has an uncommitted write"},
	{Name: "osdi-chain", Start: chain.Config{Costs: chain.OSDI}.Start, Reads: atTheTail},
	{Name: "osdi-weak", Start: chain.Config{Costs: chain.OSDI, Weak: true}.Start, Reads: "at any node, from its own state"},
	{Name: "osdi-primary-backup", Start: chain.Config{Costs: chain.OSDI}.StartPrimaryBackup,
		Reads: "at the primary, once the backups have all earlier writes"},
}

const atTheTail, throughTheLog = "at the tail, from its own state", "at the leader, through the log"

func pigPaxos(name string, fixed bool) raftstudy.Protocol {
	return raftstudy.Protocol{Name: name, Reads: throughTheLog, WithGroups: func(groups int) protocol.Protocol {
		return pigpaxos.Config{Groups: groups, FixedRelays: fixed}.Start
	}}
}

func multiPaxos(name string, stepDown bool) raftstudy.Protocol {
	return raftstudy.Protocol{Name: name, Reads: throughTheLog, WithTimeouts: func(t protocol.Timeouts) protocol.Protocol {
		return multipaxos.Config{Timeouts: t, StepDown: stepDown}.Start
	}}
}
