package scale

import (
	"context"
	"runtime"
	"sync"
	"time"

	"concord/agent/node"
	"concord/agent/wire"
	"concord/catalog"
	"concord/transport"
	"concord/transport/tcp"
)

// Real agents have their own machines. If thousands retry in one process, that lags by seconds. Then all their timeouts
// fire, which makes more work, and they never recover although the servers have time for them.

const (
	// agentsOfCore is how many agents one core can play through an outage.
	agentsOfCore = 500
	// connectionsOfAgent is the most that an agent opens: an ordinary and an urgent one to each server.
	connectionsOfAgent = 2 * serverCount
	// longestTurn keeps an agent that pauses after a failure from holding up the others.
	longestTurn = 5 * time.Second
)

// crowded tells that the process has too few cores or files for Concord's agents. Each then has one connection to one
// server, and is suspended during the restart.
func (e Estate) crowded(files int) bool {
	return e.Agents > agentsOfCore*runtime.NumCPU() || files-spareFiles < connectionsOfAgent*e.Agents
}

// oneLane sends all requests over the same connection.
type oneLane struct{ *tcp.Transport }

func (t oneLane) Send(e transport.Envelope) {
	e.Lane = transport.Ordinary
	t.Transport.Send(e)
}

// suspend stops the event loops of all agents. After resume, they go on in turns.
func (f *concordFleet) suspend(ctx context.Context) (resume func()) {
	turns := make(chan struct{}, starting)
	var stopping sync.WaitGroup
	for _, a := range f.agents {
		stopping.Add(1)
		f.running.Go(func() {
			stopped := sync.OnceFunc(stopping.Done)
			defer stopped()
			err := a.runner.Call(ctx, func(*node.Node) {
				stopped()
				select {
				case <-turns:
				case <-ctx.Done():
				}
			})
			if err == nil && ctx.Err() == nil {
				a.failures.note(a.catchUp(ctx))
				turns <- struct{}{}
			}
		})
	}
	stopping.Wait()
	return func() {
		for range starting {
			turns <- struct{}{}
		}
	}
}

// catchUp returns when the agent's server responds again, and has its changes.
func (a *concordAgent) catchUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, longestTurn)
	defer cancel()
	// Its own watch makes the same query, so the server evaluates no more than it would.
	read := &wire.Read{Query: &catalog.NodeServicesQuery{Node: nodeName(a.number)}, Consistency: wire.Stale}
	if err := node.ResponseError(a.runner.Do(ctx, &wire.Request{Read: read})); err != nil {
		return err
	}
	return a.awaitSync(ctx)
}
