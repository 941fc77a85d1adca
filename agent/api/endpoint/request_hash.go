package endpoint

import (
	"encoding/json"
	"fmt"
	"hash/fnv"
	"strconv"
	"time"

	"concord/agent/api/call"
	"concord/agent/wire"
	"concord/internal/sys/sleep"
)

// Some responses have no index, because they are not in the state of the servers: what an agent alone knows, and how
// the servers themselves are. A client that sends the hash of its response waits until there is another one
// (https://developer.hashicorp.com/consul/api-docs/features/blocking#hash-based-blocking-queries).

// MinInterval is the least time between two responses to a client that waits. Otherwise a pool or a log that changes
// all the time would keep both sides busy.
const MinInterval = 200 * time.Millisecond

// awaitLocal responds with what this agent knows. changed returns a channel that is closed when read may return
// something else.
func (q *request) awaitLocal(changed func() <-chan struct{}, read func() (any, error)) (any, error) {
	defer q.throttle(time.Now())
	timeout, end := time.NewTimer(q.call.Wait), time.Now().Add(q.call.Wait)
	defer timeout.Stop()
	drop := q.call.Provisional()
	for late := false; ; {
		next, looked := changed(), time.Now()
		v, err := read()
		if err != nil {
			return nil, err
		}
		h := fnv.New64a()
		if err := json.NewEncoder(h).Encode(v); err != nil {
			return nil, err
		}
		hash := fmt.Sprintf("%016x", h.Sum64())
		if hash != q.call.Hash || late {
			q.call.Meta.Hash = hash
			return v, nil
		}
		drop()
		select {
		case <-next: // the change may concern what the client does not see
			sleep.For(q.ctx(), min(MinInterval-time.Since(looked), time.Until(end)))
		case <-timeout.C:
			late = true // the client's permissions may have changed while it waited
		case <-q.ctx().Done():
			return nil, q.ctx().Err()
		}
	}
}

// awaitProcedure is procedure for those that clients can follow.
func (q *request) awaitProcedure(p wire.Procedure) (*wire.Reply, error) {
	defer q.throttle(time.Now())
	seen, _ := strconv.ParseUint(q.call.Hash, 16, 64) // 0 if it is not one of ours
	r, err := replyOf(q.call.Send(&wire.Request{Procedure: p, Seen: seen, Wait: q.call.Wait}))
	if err == nil {
		q.call.Meta.Hash = fmt.Sprintf("%016x", r.Version)
	}
	return r, err
}

// nextSample is for awaitLocal, if nothing tells of a change.
func nextSample() <-chan struct{} {
	next := make(chan struct{})
	time.AfterFunc(call.PollInterval, func() { close(next) })
	return next
}

// throttle makes a response take a while, if the client waits for changes, but no longer than it wants to wait.
func (q *request) throttle(began time.Time) {
	if q.call.Hash != "" {
		sleep.For(q.ctx(), min(MinInterval, q.call.Wait)-time.Since(began))
	}
}
