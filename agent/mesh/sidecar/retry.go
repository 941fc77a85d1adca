package sidecar

import (
	"context"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"concord/catalog/entry"
	"concord/internal/sys/sleep"
)

const (
	// firstPause is the pause before the first retry. It doubles up to maxRetryPause.
	firstPause    = 25 * time.Millisecond
	maxRetryPause = 250 * time.Millisecond
)

// retries say whether a request is sent again. The conditions have the names that Envoy gives them.
type retries struct {
	on         []string
	codes      []uint32
	most, done int
}

func newRetries(d *entry.RouteDestination) retries {
	if d == nil {
		return retries{}
	}
	r := retries{on: d.RetryOn, codes: d.RetryOnStatusCodes, most: int(d.NumRetries)}
	if r.most == 0 && (d.RetryOnConnectFailure || len(r.on)+len(r.codes) > 0) {
		r.most = 1
	}
	return r
}

// grpcConditions are those about the status of gRPC.
var grpcConditions = map[string]string{"cancelled": "1", "deadline-exceeded": "4", "resource-exhausted": "8",
	"internal": "13", "unavailable": "14"}

// wants tells whether a request that ended in this way is sent again. Connections that did not come about are another
// matter: the proxy always tries another instance then.
func (r *retries) wants(res *http.Response, err error) bool {
	if r.done >= r.most {
		return false
	}
	if err != nil {
		return slices.ContainsFunc([]string{"5xx", "gateway-error", "reset", "reset-before-request", "refused-stream"},
			func(c string) bool { return slices.Contains(r.on, c) })
	}
	code := res.StatusCode
	return slices.Contains(r.codes, uint32(code)) || slices.ContainsFunc(r.on, func(c string) bool {
		switch c {
		case "5xx":
			return code >= 500
		case "gateway-error":
			return code >= 502 && code <= 504
		case "retriable-4xx":
			return code == http.StatusConflict
		case "envoy-ratelimited":
			return res.Header.Get("X-Envoy-Ratelimited") != ""
		}
		status, ok := grpcConditions[c]
		return ok && res.Header.Get("Grpc-Status") == status
	})
}

// pause waits before the next retry. It returns false if the client gives up meanwhile.
func (r *retries) pause(ctx context.Context) bool {
	d := rand.N(min(firstPause<<min(r.done, 8), maxRetryPause)) + 1
	r.done++
	return sleep.For(ctx, d)
}
