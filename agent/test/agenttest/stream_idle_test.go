package agenttest

import (
	"bytes"
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAStreamOfAnEmptyPrefixWaits(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1}).Servers[0]
		// Virtual time would stand still for a stream that never waits, unless a limit refuses it.
		a.Put("/v1/config", `{"Kind": "rate-limit", "Name": "global", "Config": {"Priority": true, "ReadRate": 100}}`)
		a.Put("/v1/kv/other", "")
		requests := func() int {
			return get[struct{ Total struct{ Requests int } }](a, "/v1/operator/clients").Total.Requests
		}
		before := requests()
		_, events := a.fetch("/v1/stream?read=/v1/kv/none/%3Frecurse", "")
		require.Contains(w, string(events), "404")
		require.Less(w, requests()-before, 20)
	})
}

// fetch returns the status of a GET, and what has come of its headers and body after a while: some have no end.
func (a *Agent) fetch(path, token string) (int, []byte) {
	ctx, cancel := context.WithTimeout(context.Background(), 500*time.Millisecond)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, "GET", a.URL(path), nil)
	require.NoError(a.w, err)
	req.Header.Set("X-Consul-Token", token)
	resp, err := a.HTTP.Do(req)
	if err != nil {
		return 0, nil
	}
	defer resp.Body.Close()
	var all bytes.Buffer
	_, _ = all.ReadFrom(resp.Body)
	require.NoError(a.w, resp.Header.Write(&all))
	return resp.StatusCode, all.Bytes()
}
