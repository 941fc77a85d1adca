package client_test

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/client"
)

// Some endpoints have an index or a hash, but do not block.
func TestPauseAfterImmediateResponses(t *testing.T) {
	const index, hash = "X-Consul-Index", "X-Consul-ContentHash"
	same, other := func(int) int { return 7 }, func(n int) int { return n }
	for name, c := range map[string]struct {
		header         string
		version, value func(request int) int
		most           int // requests in ten seconds
	}{
		"nothing changes":     {index, same, same, 16},
		"the body changes":    {index, same, other, 16},
		"the index rises":     {index, other, same, 16},
		"the index goes back": {index, func(n int) int { return 7 + n%2 }, same, 16},
		"the hash stays":      {hash, same, same, 16},
		"everything changes":  {hash, other, other, 201},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(t *testing.T, a *playedAgent) {
				requests := 0
				a.get = func(w http.ResponseWriter, _ *http.Request) {
					time.Sleep(time.Millisecond)
					a.mu.Lock()
					defer a.mu.Unlock()
					requests++
					w.Header().Set(c.header, fmt.Sprint(c.version(requests)))
					fmt.Fprint(w, c.value(requests))
				}
				end := a.watch("/v1/query/q/execute")
				a.pass(10 * time.Second)
				require.GreaterOrEqual(t, requests, 10)
				require.LessOrEqual(t, requests, c.most)
				require.Equal(t, fmt.Sprint(c.value(requests)), a.got["/v1/query/q/execute"])
				end()
				a.pass(time.Second)
			})
		})
	}
}

// A token may yet be replicated, a service may yet be registered, and an agent may be downgraded for a while.
func TestRefusalsThatMayPassAreRetried(t *testing.T) {
	unknown := client.Error{Status: 404, Text: "Invalid URL path: not a recognized HTTP API endpoint"}
	for name, responses := range map[string][]client.Error{
		"denied":          {{Status: 403, Text: "ACL not found"}},
		"not yet there":   {{Status: 404, Text: "unknown service ID: web"}},
		"no longer known": {{Status: 200, Text: "1"}, unknown},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(t *testing.T, a *playedAgent) {
				var failures []error
				a.client.Failed = func(err error, _ time.Duration) { failures = append(failures, err) }
				refusal := responses[len(responses)-1]
				a.get = func(w http.ResponseWriter, _ *http.Request) {
					if responses[0].Status == http.StatusOK {
						w.Header().Set("X-Consul-Index", "7")
					}
					http.Error(w, responses[0].Text, responses[0].Status)
					responses = []client.Error{refusal}
				}
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
				defer cancel()
				a.mu.Unlock()
				err := a.client.Follow(ctx, "/v1/agent/service/web", func(client.Answer) error { return nil })
				a.mu.Lock()
				require.NoError(t, err)
				require.InDelta(t, 4.5, len(failures), 0.5)
				require.Equal(t, &refusal, failures[0])
			})
		})
	}
}
