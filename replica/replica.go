package replica

import (
	"context"
	"errors"
	"fmt"

	"concord/protocol"
	"concord/protocol/runner"
	"concord/replica/internal/gate"
)

var (
	// ErrUnknownOutcome is wrapped by the error for a command that was sent, and may have been or may still be applied.
	ErrUnknownOutcome = errors.New("the command may or may not be applied")
	// ErrTooLarge is the error for a command of more than MaxCommandBytes.
	ErrTooLarge = errors.New("the command is too large")
	// ErrUnknownServer is the error for an address at which the cluster has no server.
	ErrUnknownServer = errors.New("the cluster has no server at this address")
	// ErrStopped is wrapped by the error of each call to a server that was closed, or has stopped itself.
	ErrStopped = runner.ErrStopped
	// ErrNotLeader is the error of ApplyIn for a command that will never be applied. It is also the context.Cause with
	// which Lead cancels a duty when leadership is lost.
	ErrNotLeader = errors.New("this server is not the leader of that term")
	// ErrRemoved is the error with which a server stops that was removed from its cluster: by Remove, or by a recovery
	// from a log that was at least as new as the server's own log.
	ErrRemoved = errors.New("this server was removed from its cluster: to join again, start it with an empty folder, " +
		"and with present members as its Peers" + keepFolder)
	// ErrReplaced is the error with which a server stops if its cluster has no leader, and was recovered from a log
	// that may be older than the server's own log.
	ErrReplaced = errors.New("this server's cluster has no leader, and was replaced by Recover. Keep this folder: it may " +
		"have the only copy of acknowledged commands. To continue the old cluster, stop the recovered servers, and start " +
		"the old ones again; otherwise see \"Old servers after a recovery\" in the documentation of package replica")
	// ErrDiverged is the error with which a server stops whose results differ from the majority's results or, if no
	// majority agrees, from the leader's results.
	ErrDiverged = errors.New("the state machine's results differ from another server's, and either may be wrong: keep " +
		"all folders, and see \"Divergence\" in the documentation of package replica")
)

// Replica is one server of a cluster. It is safe for concurrent use. Do not call it from the state machine, or from a
// function passed to Read: the server would wait for itself.
type Replica struct {
	server protocol.Caller
	runner *runner.Runner // nil: another host runs the server
}

// Start starts a server, and returns without waiting for the others.
func Start(cfg Config) (*Replica, error) {
	host := runner.Config{Dir: cfg.Dir, Transport: cfg.Transport, Peers: cfg.Peers, Log: cfg.Log}
	r, err := runner.Start(host, cfg.Protocol())
	if err != nil {
		return nil, fmt.Errorf("replica: %w", err)
	}
	return &Replica{server: r, runner: r}, nil
}

// Connect returns the Replica for a node of [Protocol] that another host runs, such as the lab. That host stops the
// node, so Close and Wait of this Replica return an error.
func Connect(server protocol.Caller) *Replica { return &Replica{server: server} }

// Request is what a Replica passes to its host for each call. Package lab inspects requests. Other programs need not.
type Request struct {
	// Command is set for Apply and ApplyIn. Read is set for Read and ReadStale, and the Replica calls it when the
	// server has responded.
	Command []byte
	Read    func()

	address addr
	term    uint64 // of ApplyIn, or the last one of Lead
	tenure  *tenure
	loan    *loan
	kind    requestKind
	// The server sets these only while the caller waits.
	sent bool   // the command may be in a log
	why  string // it waits
}

type requestKind uint8

const (
	applyRequest requestKind = iota
	readRequest
	staleRequest
	addRequest
	removeRequest
	transferRequest
	statusRequest
	leadRequest
	backupRequest
)

func (r *Replica) call(ctx context.Context, q *Request) (any, error) {
	response, err := r.server.Call(ctx, q)
	if err != nil {
		return nil, q.Explain(err)
	}
	return response, nil
}

// Explain returns the error that the caller gets when the host has failed the request with err. The result wraps err,
// and also ErrUnknownOutcome if the command was sent.
func (q *Request) Explain(err error) error {
	if q.why != "" && (errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)) {
		err = fmt.Errorf("%w: %s", err, q.why)
	}
	if q.sent {
		err = fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	}
	return fmt.Errorf("replica: %w", err)
}

// Apply replicates a command, and returns its result once this server has applied it. An empty result is nil.
func (r *Replica) Apply(ctx context.Context, command []byte) (result []byte, err error) {
	return r.apply(ctx, 0, command)
}

func (r *Replica) apply(ctx context.Context, term uint64, command []byte) (result []byte, err error) {
	if len(command) > MaxCommandBytes {
		return nil, fmt.Errorf("replica: %w: it has %d bytes, and may have %d", ErrTooLarge, len(command), MaxCommandBytes)
	}
	command = append([]byte{}, command...) // the server may still read it when ctx has ended
	response, err := r.call(ctx, &Request{kind: applyRequest, Command: command, term: term})
	result, _ = response.([]byte)
	return result, err
}

// Read calls f in the caller's goroutine, when this server has applied every command that was acknowledged before the
// call. This server applies no command while f runs, so copy what you need, and return. After an error f has not run.
func (r *Replica) Read(ctx context.Context, f func()) error {
	return r.read(ctx, &Request{kind: readRequest, Read: f})
}

// ReadStale is like Read, but does not ask the leader. It works without a quorum, but the state may be arbitrarily old:
// Status.Staleness tells how old.
func (r *Replica) ReadStale(ctx context.Context, f func()) error {
	return r.read(ctx, &Request{kind: staleRequest, Read: f})
}

func (r *Replica) read(ctx context.Context, q *Request) error {
	response, err := r.call(ctx, q)
	machine, granted := response.(*gate.Gate)
	if !granted || q.Read == nil {
		return err
	}
	switch err := machine.Read(ctx, q.Read); {
	case errors.Is(err, gate.ErrShut):
		return q.Explain(ErrStopped)
	case err != nil:
		q.why = "the state machine is busy with a command, a snapshot or another read"
		return q.Explain(err)
	}
	return nil
}

// Add invites the server at an address into the cluster. That server must be running with an empty folder. Add returns
// when the server is a voter or, if it has Config.Nonvoter set, a member. A server with Peers joins by itself, and Add
// then only waits until it has joined. Add also returns for a server that is a voter already, even if it does not
// respond.
func (r *Replica) Add(ctx context.Context, server string) error {
	_, err := r.call(ctx, &Request{kind: addRequest, address: addr(server)})
	return err
}

// Remove takes the server at an address out of the cluster, whether it runs or not. It may be this server, or the
// leader. Where two members have one address, pass the ID from Status.Raft.Config instead.
//
// Remove waits while the voters that remain and respond would be no quorum. It removes a running voter only after the
// promotions that are under way. If ctx is done first, the server may still be removed.
func (r *Replica) Remove(ctx context.Context, server string) error {
	_, err := r.call(ctx, &Request{kind: removeRequest, address: addr(server)})
	return err
}

// Transfer makes the voter at an address the leader, as soon as it has caught up. If server is "", any other voter
// takes over.
func (r *Replica) Transfer(ctx context.Context, server string) error {
	_, err := r.call(ctx, &Request{kind: transferRequest, address: addr(server)})
	return err
}

var errOtherHost = errors.New("replica: this server was not started by Start, so only its host can stop it")

// Close stops the server, which stays a member. Close waits for running reads, and for a running method of the state
// machine. It cuts a snapshot or a backup short. If the WriteTo of a backup's snapshot still runs after three seconds,
// Close returns an error, and leaves a Durable machine open.
//
// At the leader, call Transfer first to spare the other servers an election.
func (r *Replica) Close() error {
	if r.runner == nil {
		return errOtherHost
	}
	return r.runner.Close()
}

// Wait waits until the server has stopped. It returns nil after Close, and otherwise the reason: ErrRemoved, ErrReplaced,
// ErrDiverged, or the failure of the disk or of the state machine.
func (r *Replica) Wait() error {
	if r.runner == nil {
		return errOtherHost
	}
	return r.runner.Wait()
}
