package sim

import (
	"time"

	"concord/agent/node"
	"concord/catalog"
	"concord/raft"
)

// observers are functions that the engine calls at one kind of event, in the order in which they were added.
type observers[F any] []F

func (o *observers[F]) add(f F) { *o = append(*o, f) }

// hooks let a suite see what happens in a datacenter. A suite fills them when its workloads are made.
type hooks struct {
	// beforeBoot may change the host's settings. afterBoot sees the new node before it joins.
	beforeBoot, afterBoot observers[func(*Host)]
	// onStop sees why a node ends itself.
	onStop observers[func(*Host, error)]
	// afterTurn follows each turn of a loop whose inputs take time.
	afterTurn observers[func(*Host)]
	// onMembersChanged sees that gossip has told an agent of other members.
	onMembersChanged observers[func(*Host)]
	// onForeignTask sees a server's task that concerns Consul's agents.
	onForeignTask observers[func(*Host, node.ForeignTask)]
	// onElected sees each new leader.
	onElected observers[func(h *Host, term uint64)]
	// onSend sees each message of Raft before it leaves.
	onSend observers[func(payload []byte)]
	// onPersist sees the entries that a server is about to write to its log.
	onPersist observers[func([]raft.Entry)]
	// onEntry sees each entry that a server is about to apply, so once for each server. onCommit sees the same for each
	// command.
	onEntry  observers[func(*raft.Entry)]
	onCommit observers[func(index uint64, cmd catalog.Command)]
	// onSpareApplied sees each command once, right after the spare state machine has applied it. An unjudged run
	// has that machine only with commonChecks.keepsSpare.
	onSpareApplied observers[func(term uint64, cmd catalog.Command)]
	// onRead sees each read of a server's state, with its response.
	onRead observers[func(*Host, *node.ReadTask)]

	// The remaining hooks decide something, so only one suite can have each. They may be nil.

	// carriesOut reports whether the suite has taken a task in place of the CA.
	carriesOut func(*Host, node.CertifyTask) bool
	// grace is how much longer than Options.Settle an actor may miss news.
	grace func() time.Duration
}
