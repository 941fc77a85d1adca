package admission

import (
	"context"
	"errors"
	"net"
	"time"

	"concord/agent/budget"
	"concord/agent/budget/blocking"
	"concord/agent/budget/fair"
	"concord/catalog"
)

const (
	// maxSyncReads and maxSyncWrites are how many are under way. Writes wait for disks, and are committed in batches.
	maxSyncReads, maxSyncWrites = 16, 128
	// syncLease is when a call loses its slot to a waiter. So a blocked call only slows the queue down.
	syncLease = 2 * time.Second
	// syncOverdue is the wait after which calls get every second slot in the order of their arrival, whatever the tickets.
	// If they got all slots, a sync would wait that long for each of its calls.
	syncOverdue = 20 * time.Second
	// syncHeadStart is about how long after a watcher the agents of the same storm may arrive.
	syncHeadStart = 5 * time.Second
	// maxWatcherDelay bounds the wait of a watcher for the syncs of agents.
	maxWatcherDelay = 30 * time.Second

	// protocolMemory bounds what the connections of one protocol buffer. It has to fit several of the largest messages:
	// memberlist reads up to 20 MiB before it checks the key.
	protocolMemory = 64 << 20
	// writerMemory is for the RPC connections of writers. An agent may send 256 KiB of each request in a burst before the
	// rest of any, and yamux has no smaller window. So all these parts have to fit.
	writerMemory = 64 * catalog.MaxCommandSize

	// maxGossipConns is how many connections memberlist serves. Another one waits for up to gossipConnTimeout.
	maxGossipConns, gossipConnTimeout = 128, 5 * time.Second
)

// ConsulAgents are a server's budgets for the protocols of Consul's client agents.
type ConsulAgents struct {
	// These have the bytes that connections buffer: see [ConnMemory]. WriterMemory replaces RPCMemory for a connection on
	// which a write has succeeded.
	RPCMemory, WriterMemory, GRPCMemory, GossipMemory *blocking.Budget
	// These have the calls of anti-entropy, and the first reads of subscriptions. Only tests use them directly.
	SyncReads, SyncWrites *blocking.Budget

	gossipConns *blocking.Budget
	origin      time.Time // of tickets
}

func newConsulAgents() *ConsulAgents {
	return &ConsulAgents{
		RPCMemory:    newConnBudget(protocolMemory),
		WriterMemory: newConnBudget(writerMemory),
		GRPCMemory:   newConnBudget(protocolMemory),
		GossipMemory: newConnBudget(protocolMemory),
		SyncReads:    blocking.New(budget.Config{Limit: maxSyncReads, Overdue: syncOverdue}),
		SyncWrites:   blocking.New(budget.Config{Limit: maxSyncWrites, Overdue: syncOverdue}),
		gossipConns:  blocking.New(budget.Config{Limit: maxGossipConns}),
		origin:       time.Now(),
	}
}

// AdmitSyncRead waits until a stale read may begin, and fails only if ctx ends first. It never waits for a write,
// because stale reads go on without a leader.
//
// The earliest ticket is served first. A ticket is the present time, or when the call's sync began.
func (a *ConsulAgents) AdmitSyncRead(ctx context.Context, ticket time.Time) (release func(), err error) {
	return a.acquireSyncSlot(ctx, a.SyncReads, ticket)
}

// AdmitSyncWrite does the same for a write, which begins after both the reads and the writes with earlier tickets.
func (a *ConsulAgents) AdmitSyncWrite(ctx context.Context, ticket time.Time) (release func(), err error) {
	if release, err = a.AdmitSyncRead(ctx, ticket); err != nil {
		return nil, err
	}
	release()
	return a.acquireSyncSlot(ctx, a.SyncWrites, ticket)
}

// acquireSyncSlot counts all agents as one caller. Equal shares would advance all syncs, and complete none until the end.
func (a *ConsulAgents) acquireSyncSlot(ctx context.Context, b *blocking.Budget, ticket time.Time) (func(), error) {
	return acquireOne(ctx, b, &budget.Claim{Ticket: ticket.Sub(a.origin), Lease: syncLease})
}

// AwaitSyncs waits until a watcher that already has a list may get a new one, and returns the ticket for reading it.
// That is after the agents have synced. An earlier list would lack the changes of the outage, and each sync would
// update it.
func (a *ConsulAgents) AwaitSyncs(ctx context.Context) (ticket time.Time) {
	ctx, cancel := context.WithTimeout(ctx, maxWatcherDelay)
	defer cancel()
	ticket = time.Now().Add(syncHeadStart)
	if release, err := a.AdmitSyncWrite(ctx, ticket); err == nil {
		release()
	}
	if now := time.Now(); now.Before(ticket) {
		return now
	}
	return ticket
}

// SyncDelay is how long the oldest queued read or write has waited; 0: the server keeps up.
func (a *ConsulAgents) SyncDelay() time.Duration {
	return max(a.SyncReads.Delay(), a.SyncWrites.Delay())
}

var errGossipConns = errors.New("too many open connections")

// AdmitGossip waits until memberlist may serve a connection.
func (a *ConsulAgents) AdmitGossip(ctx context.Context, from net.Addr) (release func(), err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, gossipConnTimeout, errGossipConns)
	defer cancel()
	return acquireOne(ctx, a.gossipConns, &budget.Claim{Caller: callerAt(from)})
}

func acquireOne(ctx context.Context, b *blocking.Budget, c *budget.Claim) (release func(), err error) {
	if err := b.Acquire(ctx, c, 1); err != nil {
		return nil, err
	}
	return func() { b.Release(c) }, nil
}

// callerAt makes all connections of a host one caller.
func callerAt(addr net.Addr) fair.Caller {
	host, _, _ := net.SplitHostPort(addr.String()) // addresses without a host are one caller
	return fair.Caller{host}
}
