// Package rexec runs commands that an operator sends to agents by `exec`. The event _rexec names the job. The KV store
// has the job, and takes the results. Keys and their contents are Consul's, so Consul's command line can read them:
//
//	PREFIX/SESSION/job            what to run, as JSON
//	PREFIX/SESSION/NODE/ack       this node has begun
//	PREFIX/SESSION/NODE/out/00000 pieces of output in order; an empty one says that it still runs
//	PREFIX/SESSION/NODE/exit      the exit code
//
// Once the job is gone the operator no longer waits, and the agent writes nothing more, but the command runs to its
// end. The operator's session holds all these keys, so they vanish with it.
package rexec

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/hashicorp/go-hclog"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/sys/sleep"
)

// Bounds of an agent's work for clients that may fire events.
const (
	// MaxJobs is how many jobs run at once. Further ones end with an exit code of 255.
	MaxJobs = 8
	// maxAbandoned is how many jobs that no longer report run besides those. They cost no buffer and no writes.
	maxAbandoned = 256
	// MaxTime is how long a job may run, MaxOutput how many bytes of its output are reported.
	MaxTime   = time.Hour
	MaxOutput = 1 << 20
	// leastWait is the least time between two signs of life, because each is a write of the whole cluster.
	leastWait = 100 * time.Millisecond
	// A write of a result is retried after retryWait, for up to retryTime, which outlasts a failover.
	retryWait = 500 * time.Millisecond
	retryTime = time.Minute
	// maxName is how long the names of prefix and session may be.
	maxName = 256
)

// Event is the payload of the event.
type Event struct {
	Prefix  string
	Session string
}

// Spec is a job: one of Command (for the shell), Args (for no shell) and Script.
type Spec struct {
	Command string `json:",omitempty"`
	Args    []string
	Script  []byte `json:",omitempty"`
	// Wait is how long the operator waits for a sign of life.
	Wait time.Duration
}

// Servers sends requests to the servers that answer them.
type Servers interface {
	Do(ctx context.Context, req *wire.Request) *wire.Response
}

// Executor runs the jobs of an agent.
type Executor struct {
	node      string
	servers   Servers
	log       hclog.Logger
	slots     chan struct{}
	abandoned chan struct{}   // holds the jobs that have given up their slots
	refused   chan struct{}   // holds the jobs without a slot whose operators are being told
	ctx       context.Context // ends with the agent
	cancel    context.CancelFunc
	wg        sync.WaitGroup
	closing   sync.Mutex
}

// New returns an Executor of the named node.
func New(node string, servers Servers, log hclog.Logger) *Executor {
	x := &Executor{node: node, servers: servers, log: log, slots: make(chan struct{}, MaxJobs), refused: make(chan struct{}, MaxJobs),
		abandoned: make(chan struct{}, maxAbandoned)}
	x.ctx, x.cancel = context.WithCancel(context.Background())
	return x
}

// Close ends the jobs and waits for them.
func (x *Executor) Close() {
	x.closing.Lock()
	x.cancel()
	x.closing.Unlock()
	x.wg.Wait()
}

// Start begins the job of an event. It does not block.
func (x *Executor) Start(payload []byte) {
	e, err := readEvent(payload)
	if err != nil {
		x.log.Warn("agent: dropped a malformed remote exec event", "error", err)
		return
	}
	x.closing.Lock()
	defer x.closing.Unlock()
	if x.ctx.Err() != nil {
		return
	}
	j := &job{x: x, base: path.Join(e.Prefix, e.Session), place: x.slots}
	select {
	case x.slots <- struct{}{}:
		x.wg.Go(func() { defer func() { <-j.place }(); j.run() })
		return
	default:
	}
	select {
	case x.refused <- struct{}{}:
		x.wg.Go(func() { defer func() { <-x.refused }(); j.refuse() })
	default: // a flood: the operator hears nothing, as from a node that is down
	}
}

// readEvent reads what the event says.
func readEvent(payload []byte) (e Event, err error) {
	if err := json.Unmarshal(payload, &e); err != nil {
		return e, err
	}
	for _, name := range []string{e.Prefix, e.Session} {
		if name == "" || len(name) > maxName || strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) }) {
			return e, errors.New("its prefix or session is missing or invalid")
		}
	}
	return e, nil
}

// job is a job that runs here.
type job struct {
	x       *Executor
	base    string        // PREFIX/SESSION
	session string        // holds the job; empty: none does
	place   chan struct{} // counts the job while it runs
}

// errGone tells that the operator no longer waits.
var errGone = errors.New("the job is gone")

var errTooLong = fmt.Errorf("it ran for longer than %v", MaxTime)

// refuse tells the operator that too many jobs are running.
func (j *job) refuse() {
	j.x.log.Warn("agent: refused a remote exec job: too many are running", "job", j.base, "most", MaxJobs)
	ctx := j.x.ctx
	if _, err := j.spec(ctx); err != nil {
		return
	}
	_ = errors.Join(j.put(ctx, "ack", nil), j.put(ctx, "out/00000", fmt.Appendf(nil, "%d jobs are running on this node already, try again later\n", MaxJobs)),
		j.put(ctx, "exit", []byte("255"))) // only the requester is told, and only if it can be reached
}

func (j *job) run() {
	ctx := j.x.ctx
	spec, err := j.spec(ctx)
	if err != nil {
		j.x.log.Error("agent: failed to get a remote exec job", "job", j.base, "error", err)
		return
	}
	if err := j.put(ctx, "ack", nil); err != nil {
		j.x.log.Error("agent: failed to ack a remote exec job", "job", j.base, "error", err)
		return
	}
	j.x.log.Info("agent: remote exec", "job", j.base, "command", spec.what())
	out, exited, code := new(output), make(chan struct{}), 0
	go func() {
		defer close(exited)
		code = j.execute(spec, out)
	}()
	if err = j.report(ctx, out, spec.Wait, exited); err == nil {
		err = j.deliver(ctx, "exit", strconv.AppendInt(nil, int64(code), 10))
	}
	if err != nil {
		out.close("")
		out.take()
		j.makeRoom(exited)
		<-exited
		j.x.log.Warn("agent: failed to report the result of a remote exec job", "job", j.base, "exit_code", code, "error", err)
	}
}

// makeRoom gives up the job's slot, so that endless commands do not keep out the one that would end them.
func (j *job) makeRoom(exited <-chan struct{}) {
	select {
	case j.x.abandoned <- struct{}{}:
		<-j.place
		j.place = j.x.abandoned
	case <-exited:
	}
}

// what describes a job for the log; empty: there is nothing to run.
func (s *Spec) what() string {
	switch {
	case s.Command != "":
		return s.Command
	case len(s.Args) > 0:
		return strings.Join(s.Args, " ")
	case len(s.Script) > 0:
		return "script"
	}
	return ""
}

// spec gets the job.
func (j *job) spec(ctx context.Context) (*Spec, error) {
	resp := j.x.servers.Do(ctx, &wire.Request{Read: &wire.Read{Query: &catalog.KVGetQuery{Key: j.base + "/job"}}})
	if resp.Code != wire.OK {
		return nil, errors.New(resp.Err)
	}
	entry, _ := resp.Answer.Value.(*catalog.DirEntry)
	if entry == nil {
		return nil, errGone
	}
	j.session = entry.Session
	return readSpec(entry.Value)
}

// readSpec reads a job's description.
func readSpec(text []byte) (*Spec, error) {
	var s Spec
	if err := json.Unmarshal(text, &s); err != nil {
		return nil, err
	}
	if s.what() == "" {
		return nil, errors.New("there is nothing to run")
	}
	if s.Wait <= 0 {
		s.Wait = time.Second
	}
	s.Wait = min(max(s.Wait, leastWait), MaxTime)
	return &s, nil
}

// deliver is put with retries. They are safe, because each writes the same value to the same key.
func (j *job) deliver(ctx context.Context, name string, value []byte) error {
	ctx, cancel := context.WithTimeout(ctx, retryTime)
	defer cancel()
	for {
		if err := j.put(ctx, name, value); err == nil || errors.Is(err, errGone) || !sleep.For(ctx, retryWait) {
			return err
		}
	}
}

// put writes a key of this node's, as long as the job is there.
func (j *job) put(ctx context.Context, name string, value []byte) error {
	verb := catalog.TxnSet
	if j.session != "" {
		verb = catalog.TxnLock
	}
	ops := []catalog.TxnOp{
		{Verb: catalog.TxnGet, KV: &catalog.DirEntry{Key: j.base + "/job"}},
		{Verb: verb, KV: &catalog.DirEntry{Key: path.Join(j.base, j.x.node, name), Value: value, Session: j.session}},
	}
	resp := j.x.servers.Do(ctx, &wire.Request{Command: wire.AppendCommand(nil, &catalog.TxnWrite{Ops: ops})})
	switch {
	case resp.Code != wire.OK:
		return errors.New(resp.Err)
	case resp.Result == nil || resp.Result.Txn == nil || resp.Result.Err != "":
		return errors.New("the servers run a different version")
	case len(resp.Result.Txn.Errors) > 0:
		return errGone
	}
	return nil
}
