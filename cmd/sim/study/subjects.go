package study

import (
	"concord/examples/chain"
	"concord/examples/craq"
	"concord/examples/epaxos"
	"concord/examples/multipaxos"
	"concord/examples/pigpaxos"
	"concord/examples/plumtree"
	"concord/examples/rapid"
	"concord/protocol"
	"concord/sim/study"
	"concord/sim/study/gossipstudy"
	"concord/sim/study/raftstudy"
)

// Subjects are all that can be studied. cmd/sim adds whole agents, which cmd/workbench must not link.
var Subjects = []*study.Subject{gossipstudy.Subject.With(GossipProtocols...), raftstudy.Subject.With(Protocols...)}

// GossipProtocols are the examples that can run in SWIM's place.
var GossipProtocols = []study.Protocol{
	{Name: "rapid", Config: rapid.Defaults, Measures: rapid.Measures},
	{Name: "plumtree", Config: plumtree.Defaults, Measures: plumtree.Measures},
}

// Protocols are the examples that can run in Raft's place. A variant's name is the same protocol with other defaults.
var Protocols = []study.Protocol{
	{Name: "multi-paxos", Config: multipaxos.Config{}, Reads: throughTheLog, Keys: true},
	{Name: "multi-paxos-step-down", Config: multipaxos.Config{StepDown: true}, Reads: throughTheLog, Keys: true},
	{Name: "epaxos", Start: epaxos.Start, Measures: epaxos.Measures, Keys: true,
		Reads: "at any node, as commands that wait for their execution"},
	{Name: "paxos", Start: pigpaxos.Config{}.Start, Reads: throughTheLog},
	{Name: "pigpaxos", Config: pigpaxos.Config{}, Reads: throughTheLog},
	{Name: "pigpaxos-fixed", Config: pigpaxos.Config{FixedRelays: true}, Reads: throughTheLog},
	{Name: "chain", Config: chainConfig{}},
	{Name: "craq", Start: craq.Start, Reads: "at any node, which asks the tail if it has an uncommitted write"},
	{Name: "osdi-chain", Config: chainConfig{costs: chain.OSDI}},
	{Name: "osdi-weak", Config: chainConfig{costs: chain.OSDI, Weak: true}},
	{Name: "osdi-primary-backup", Start: chain.Config{Costs: chain.OSDI}.StartPrimaryBackup,
		Reads: "at the primary, once the backups have all earlier writes"},
}

const throughTheLog = "at the leader, through the log"

// chainConfig is a chain.Config whose costs are no settings.
type chainConfig struct {
	Weak  bool `about:"each node serves reads from its own state, which is not linearizable"`
	costs chain.Costs
}

func (c chainConfig) Start(env *protocol.Env) (protocol.Node, error) {
	return chain.Config{Costs: c.costs, Weak: c.Weak}.Start(env)
}

func (c chainConfig) Reads() string {
	if c.Weak {
		return "at any node, from its own state"
	}
	return "at the tail, from its own state"
}
