package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"concord/agent/api/survey"
	"concord/agent/node"
	"concord/agent/node/archive"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/sys/durable"
	"concord/internal/sys/sleep"
	"concord/raft"
)

// A new cluster begins with the state in a snapshot if its servers find one in their data directories. Their leader
// restores it, which needs no token, and until then they refuse all requests. That refusal also tells a follower that
// its leader has the file. A leader that answers has a cluster in use, and nothing is loaded over that.

// The names of the file say how far it is. Only a server without state gives it the second one.
const (
	initialFile = "initial.snap"
	loadingFile = initialFile + ".loading"
	loadedFile  = initialFile + ".loaded"
)

const (
	// initialPoll is the pause between two looks at the new cluster.
	initialPoll = 20 * time.Millisecond
	// initialRetry is the pause after a restore that failed.
	initialRetry = time.Second
)

// initialSnapshot is the loading of such a file. Its zero value has nothing to load.
type initialSnapshot struct {
	state   *archive.State
	release func() error // frees the state's store
	loading atomic.Bool
	over    chan struct{} // closed when loading is false again
}

// refusal answers a request while the state is not there; nil: it may go on. Callers repeat it after these words.
func (i *initialSnapshot) refusal(req *wire.Request) *wire.Response {
	if !i.loading.Load() {
		return nil
	}
	switch p := req.Procedure.(type) {
	case *wire.BootstrapPromise, *wire.BootstrapRelease:
		return nil
	case *wire.WhoAreYou: // servers authenticate each other with it before they bootstrap
		if len(p.Waiting) == 0 {
			return nil
		}
	}
	return &wire.Response{Code: wire.NoLeader, Err: wire.StillLoading}
}

// awaitState lets a request of this agent wait for the state as it would for a leader; nil: it may go on.
func (a *Agent) awaitState(ctx context.Context, req *wire.Request) *wire.Response {
	if !a.initial.loading.Load() {
		return nil
	}
	select {
	case <-a.initial.over:
	case <-ctx.Done():
	case <-time.After(a.cfg.Node.WithDefaults().HoldTimeout):
	}
	return a.initial.refusal(req)
}

// admit answers a request of another agent in place of the node; nil: it may go on.
func (a *Agent) admit(req *wire.Request) *wire.Response {
	if refused := a.initial.refusal(req); refused != nil {
		return refused
	}
	return a.limits.take(req)
}

// openInitial reads the file before the server can become part of a cluster, so a damaged one leaves no trace.
func (a *Agent) openInitial() error {
	if a.data == nil {
		return nil
	}
	if err := archive.RemoveLoads(a.data.Path()); err != nil {
		a.log.Warn("agent: failed to remove the temporary copy of a snapshot, which contains secrets: remove it",
			"error", err)
	}
	name := loadingFile // of an earlier start
	if _, err := os.Lstat(a.inData(initialFile)); err == nil && a.disk != nil && a.disk.Empty() {
		name = initialFile
	} else if err == nil {
		a.log.Warn("agent: ignored the initial snapshot, because only a server without state loads it: remove the file",
			"file", a.inData(initialFile))
	}
	f, err := os.Open(a.inData(name))
	if name == loadingFile && errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		defer f.Close()
		a.initial.state, err = archive.Load(f, a.data.Path())
	}
	if err != nil {
		return fmt.Errorf("read the initial snapshot %s: %w: replace the file, or remove it to start without its state",
			a.inData(name), err)
	}
	a.initial.release = sync.OnceValue(a.initial.state.Close)
	a.onClose(a.initial.release)
	a.initial.state.Initial = true
	a.initial.over = make(chan struct{})
	a.initial.loading.Store(true)
	a.log.Info("agent: found an initial snapshot: this server refuses requests until the new cluster has loaded it",
		"id", a.initial.state.ID, "index", a.initial.state.Index)
	return a.renameInData(name, loadingFile)
}

func (a *Agent) inData(name string) string { return filepath.Join(a.data.Path(), name) }

func (a *Agent) renameInData(from, to string) error {
	if err := os.Rename(a.inData(from), a.inData(to)); err != nil {
		return err
	}
	return durable.SyncDir(a.data.Path())
}

// startInitial loads the file in the background. Close waits for that.
func (a *Agent) startInitial() error {
	if a.initial.state == nil {
		return nil
	}
	ended := make(chan struct{})
	a.onClose(func() error { <-ended; return nil })
	go func() {
		defer close(ended)
		defer a.initial.release() // whose error Close reports
		for sleep.For(a.ctx, initialPoll) {
			if restore, decided := a.tryInitial(); decided {
				a.endInitial(restore)
				return
			}
		}
	}()
	return nil
}

// tryInitial restores the state if this server leads a cluster that has none. Once the cluster serves requests it
// returns the index of its last restore, or 0.
func (a *Agent) tryInitial() (restore uint64, decided bool) {
	term := a.ledTerm()
	ask := func(req *wire.Request) *wire.Response { return a.runner.Do(a.ctx, req) }
	read := func(level wire.Consistency) *catalog.Answer {
		return ask(&wire.Request{Trusted: true, Read: &wire.Read{Query: &catalog.AutopilotQuery{}, Consistency: level}}).Answer
	}
	if own := read(wire.Stale); own != nil && own.Epoch.Restore != 0 {
		return own.Epoch.Restore, true
	}
	if term == 0 && ask(&wire.Request{Procedure: &wire.ReplicationStatus{}}).Code != wire.OK {
		return 0, false
	}
	now := read(wire.Consistent)
	switch {
	case now == nil || now.Epoch.Restore != 0 || a.ledTerm() != term: // its own state has to show the restore
		return 0, false
	case term == 0:
		return 0, true
	}
	a.log.Info("agent: loading the initial snapshot", "id", a.initial.state.ID)
	if err := a.initial.state.Restore(a.ctx, inTerm{a, term}); err != nil && a.ctx.Err() == nil {
		a.log.Warn("agent: failed to load the initial snapshot, will retry", "error", err)
		sleep.For(a.ctx, initialRetry)
	}
	return 0, false
}

// endInitial renames the file before it lets requests pass, so that no later start loads it over their writes.
func (a *Agent) endInitial(restore uint64) {
	state, name := a.initial.state, loadedFile
	loaded := restore == state.FirstIndex()
	if !loaded {
		name = initialFile
	}
	if err := a.renameInData(loadingFile, name); err != nil {
		a.diskFailed(err)
		return
	}
	a.initial.loading.Store(false)
	close(a.initial.over)
	if !loaded {
		a.log.Error("agent: the initial snapshot was not loaded, because the cluster is in use, or its leader did not "+
			"have this file. If the cluster is new, stop all servers, remove the directory 'server' of each, and give "+
			"each the same file. Otherwise remove the file", "file", a.inData(name))
		return
	}
	a.log.Info("agent: the cluster has loaded the initial snapshot: the file contains secrets, so remove it "+
		"when you no longer need it", "file", a.inData(name), "index", restore)
	survey.Of(state).Log(a.log, "agent")
}

// ledTerm is the term in which this server leads; 0: it does not.
func (a *Agent) ledTerm() (led uint64) {
	a.runner.Call(a.ctx, func(n *node.Node) { // it fails only if the agent ends
		if role, term := n.Role(); role == raft.Leader {
			led = term
		}
	})
	return led
}

// inTerm is the cluster while this server leads it in one term. In a later one, another server may have loaded the
// state, and clients may have changed it.
type inTerm struct {
	agent *Agent
	term  uint64
}

func (c inTerm) Do(ctx context.Context, req *wire.Request) *wire.Response {
	if c.agent.ledTerm() != c.term {
		return &wire.Response{Code: wire.Refused, Err: "this server no longer leads"}
	}
	req.Trusted = true
	return c.agent.runner.Do(ctx, req)
}
