package httpapi

import "context"

// runHandler carries out a request. When the agent ends, clients that wait for a change get what there is, as if their
// time were over. Other requests are answered as always.
func (q *request) runHandler(handle func(*request) (any, error)) (any, error) {
	if !q.blocks() {
		return q.invoke(handle)
	}
	whole := q.r
	ctx, cancel := context.WithCancel(whole.Context())
	defer cancel()
	defer context.AfterFunc(q.s.ctx, cancel)()
	q.r = whole.WithContext(ctx)
	body, err := q.invoke(handle)
	if q.r = whole; err == nil || q.s.ctx.Err() == nil || whole.Context().Err() != nil {
		return body, err
	}
	q.stopBlocking()
	return q.invoke(handle)
}
