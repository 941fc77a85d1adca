package daemon

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"concord/agent/node"
	"concord/agent/node/runner"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/sys/sleep"
)

// A server that has just returned may count as failed until its next checkup, so a refusal waits for that.
const (
	mayLeavePause = 250 * time.Millisecond
	mayLeaveTime  = 3 * time.Second
)

// Leave takes the node out of the cluster; the process then ends. A server whose vote the others need fails with
// node.ErrVoteNeeded, and keeps running.
func (a *Agent) Leave(ctx context.Context) error {
	if err := a.mayLeave(ctx); err != nil {
		return err
	}
	a.leaving.Store(true)
	a.foreign.with(foreignAgents.Leave)
	result := make(chan error, 2) // an overdue departure may still succeed
	err := a.runner.Call(ctx, func(n *node.Node) {
		n.Leave(func() {
			go func() {
				a.finishLeave()
				result <- nil
			}()
		})
		n.OnLeaveOverdue(func(err error) { result <- err })
	})
	if err != nil {
		return err
	}
	select {
	case err := <-result:
		return err
	case <-a.runner.Stopped():
		a.finishLeave()
		return nil
	case <-ctx.Done():
		return fmt.Errorf("leave: %w", ctx.Err())
	}
}

func (a *Agent) mayLeave(ctx context.Context) (refusal error) {
	checking, checked := context.WithTimeout(ctx, mayLeaveTime)
	defer checked()
	if err := a.runner.Call(ctx, func(n *node.Node) { n.RecheckServers(checked) }); err != nil {
		return err
	}
	<-checking.Done()
	for range mayLeaveTime / mayLeavePause {
		var found error
		if err := a.runner.Call(ctx, func(n *node.Node) { found = n.MayLeave() }); err != nil {
			return err
		}
		if refusal = found; refusal == nil || !sleep.For(ctx, mayLeavePause) {
			break
		}
	}
	return refusal
}

// finishLeave ends an agent that has left.
func (a *Agent) finishLeave() {
	if a.files != nil && !a.cfg.Rejoin {
		if err := errors.Join(a.files.Write(node.SavedPeers, nil), a.files.Write(node.SavedRemotePeers, nil)); err != nil {
			a.log.Warn("agent: failed to remove the saved member list", "error", err)
		}
	}
	a.log.Info("agent: left the cluster")
	// Let the answer reach the caller before this process ends.
	time.AfterFunc(100*time.Millisecond, a.cancel)
}

// departureHold bounds how long a watcher waits for the end of an agent that leaves. If it failed sooner, it could ask
// again without an index.
const departureHold = 5 * time.Second

// hideDeparture fails a watch of services at a client agent that leaves, as a crash would. The response may lack the
// agent's own instances, and its watcher would keep that list for as long as the agent is away. Watches of keys and
// sessions go on, because the holder of a lock must learn that it has lost it. A server also serves other hosts.
func (a *Agent) hideDeparture(ctx context.Context, req *wire.Request, resp *wire.Response) *wire.Response {
	if !a.leaving.Load() || a.cfg.Node.Server || resp.Code != wire.OK || req.Read == nil || req.Read.Query == nil ||
		!slices.ContainsFunc(catalog.Topics(req.Read.Query), listsInstances) {
		return resp
	}
	if req.Read.MinIndex == 0 && a.ctx.Err() == nil { // At its end, the HTTP server repeats watches without their index.
		return resp
	}
	select {
	case <-a.ctx.Done():
	case <-ctx.Done():
	case <-time.After(departureHold):
	}
	return &wire.Response{Code: wire.Failed, Err: runner.ErrStopped.Error()}
}

func listsInstances(t catalog.Topic) bool {
	switch t.Kind {
	case catalog.TopicService, catalog.TopicServiceChecks, catalog.TopicInstances, catalog.TopicMesh, catalog.TopicNode:
		return true
	}
	return false
}
