// Package blocking follows a query through its changes, by one blocking query after another.
package blocking

import (
	"context"
	"iter"
	"math/rand/v2"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/sys/sleep"
)

// OutageRetry is the longest pause of a reader while no server responds. It must show each commit within 10 s once they
// are back, however long they were away.
const OutageRetry = 5 * time.Second

// MaxRetryAfter bounds the pause after a failure. Only a refusal may lead to the longest one.
func MaxRetryAfter(resp *wire.Response, longest time.Duration) time.Duration {
	if resp.Code == wire.Denied || resp.Code == wire.Refused || resp.Code == wire.Busy {
		return longest
	}
	return OutageRetry
}

// Query is a read that is repeated. Before and the body of the loop may change its fields for the next request.
type Query struct {
	// Do sends a request. It gets a copy of Request that holds a copy of Read, and may change both.
	Do      func(context.Context, *wire.Request) *wire.Response
	Request wire.Request
	// Read gets the index and the cluster of each result. The index may go back, because a rebuilt cluster counts from 1
	// again. The servers of such a cluster respond at once to a read that names the former one.
	Read wire.Read
	// Retry is the pause after a failure. It doubles with each further failure in a row, if MaxRetry leaves room.
	// Up to half of it is left out at random, because the queries of all agents fail together when the servers restart.
	Retry, MaxRetry time.Duration
	// Before, if set, is called before each request, and may wait. The loop ends if it returns false.
	Before func() bool
}

// Responses yields each response until ctx ends, including failures and the one to a request that ctx canceled. A
// response need not be a change: it also comes when Read.Wait has passed.
func (q *Query) Responses(ctx context.Context) iter.Seq[*wire.Response] {
	return func(yield func(*wire.Response) bool) {
		for pause := time.Duration(0); ctx.Err() == nil && (q.Before == nil || q.Before()); {
			req, read := q.Request, q.Read
			req.Read = &read
			resp := q.Do(ctx, &req)
			if resp.Code == wire.OK { // a read with index 0 would not block
				q.Read.MinIndex, q.Read.Cluster, pause = max(1, resp.Answer.Index), resp.Answer.Epoch.Cluster, 0
			}
			if !yield(resp) {
				return
			}
			if resp.Code != wire.OK {
				pause = max(q.Retry, min(2*pause, q.MaxRetry))
				sleep.For(ctx, pause-rand.N(pause/2+1))
			}
		}
	}
}

// Results is Responses for a caller that has nothing to do after a failure.
func (q *Query) Results(ctx context.Context) iter.Seq[*catalog.Answer] {
	return func(yield func(*catalog.Answer) bool) {
		q.Responses(ctx)(func(resp *wire.Response) bool { return resp.Code != wire.OK || yield(resp.Answer) })
	}
}
