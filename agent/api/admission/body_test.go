package admission

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"concord/agent/budget"
	"concord/agent/wire"
)

// lateSuccess is how long a wait takes that succeeds although its body was evicted meanwhile. In an agent, the success
// and the eviction come in the same instant.
const lateSuccess = 5 * time.Second

// lateSource delivers each piece even if its client has been disconnected.
type lateSource struct{}

func (lateSource) Read(p []byte) (int, error) {
	time.Sleep(lateSuccess)
	return len(p), nil
}

// awaitEviction asks for the memory of the only body, and returns how long that took to come.
func (a *agent) awaitEviction(t *testing.T) time.Duration {
	var c budget.Claim
	defer a.Bodies.Release(&c)
	a.Bodies.SetLimit(1)
	return timed(func() { assert.NoError(t, a.Bodies.Acquire(t.Context(), &c, 1)) })
}

func TestAnEvictedUploadBeginsNoOtherWait(t *testing.T) {
	t.Parallel()
	for name, buffer := range map[string]int{"for memory": LargeBody, "for its client": value} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withAgent(t, func(t *testing.T, a *agent) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				a.crowd(1, func() {
					var r Request
					defer r.Release()
					resp := a.ReadBody(ctx, &r, Caller{Client: newClient(0)}, ToAgent, value, lateSource{}, func(body io.Reader) int {
						_, err := body.Read(make([]byte, buffer))
						assert.NoError(t, err)
						_, err = body.Read(make([]byte, buffer))
						assert.Error(t, err)
						return value
					})
					assert.Equal(t, refusal(errEvicted), resp)
				})
				assert.Equal(t, lateSuccess, a.awaitEviction(t))
			})
		})
	}
}

func TestAnEvictedRequestSendsNoOtherWriteToADatacenter(t *testing.T) {
	t.Parallel()
	withAgent(t, func(t *testing.T, a *agent) {
		late := serversFunc(func(context.Context) *wire.Response {
			time.Sleep(lateSuccess)
			return &wire.Response{Code: wire.OK}
		})
		a.crowd(1, func() {
			var r Request
			defer r.Release()
			from, req := Caller{Client: newClient(0)}, &wire.Request{Command: zeros, Datacenter: "far"}
			assert.Nil(t, a.ReadBody(t.Context(), &r, from, ToRemote, value, nil, func(io.Reader) int { return value }))
			assert.Equal(t, wire.OK, a.Send(t.Context(), &r, from, late, req).Code)
			assert.Equal(t, wire.Busy, a.Send(t.Context(), &r, from, late, req).Code)
		})
		assert.Equal(t, lateSuccess, a.awaitEviction(t))
	})
}
