package sidecar

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog/entry"
)

func TestTimesOfFetchedKeys(t *testing.T) {
	t.Parallel()
	var asked atomic.Int64
	idp := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		asked.Add(1)
		w.Header().Set("Connection", "close")
		io.WriteString(w, probeKeys(probeSecret))
	}))
	defer idp.Close()
	synctest.Test(t, func(t *testing.T) {
		remote := &entry.RemoteJWKS{URI: idp.URL}
		p := &provider{JWTProvider: &entry.JWTProvider{ClockSkewSeconds: 3600,
			JSONWebKeySet: &entry.JSONWebKeySet{Remote: remote}}}
		for _, c := range []struct {
			keep    time.Duration
			fetches int64
		}{{0, 1}, {0, 1}, {time.Second, 2}} {
			remote.CacheDuration = c.keep
			require.NoError(t, p.checkOne(t.Context(), probeToken, nil))
			require.Equal(t, c.fetches, asked.Load())
			time.Sleep(2 * time.Second)
		}

		slow := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{GetConn: func(string) { time.Sleep(time.Second) }})
		require.NoError(t, p.fetch(slow))
		remote.RequestTimeoutMs = 500
		require.ErrorIs(t, p.fetch(slow), context.DeadlineExceeded)
	})
}
