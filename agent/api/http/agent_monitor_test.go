package httpapi

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/internal/logging"
)

func TestMonitor(t *testing.T) {
	t.Parallel()
	log := logging.New(hclog.Error, false, io.Discard)
	s := New(Config{Config: inDC1}, &fake{log: log}, hclog.NewNullLogger()) // its own lines would come between
	server := httptest.NewServer(compressed(s))
	defer server.Close()
	follow := func(query string) (int, *bufio.Reader, func()) {
		ctx, cancel := context.WithCancel(t.Context())
		r, err := http.NewRequestWithContext(ctx, "GET", server.URL+"/v1/agent/monitor?"+query, nil)
		require.NoError(t, err)
		resp, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		return resp.StatusCode, bufio.NewReader(resp.Body), func() { cancel(); resp.Body.Close() }
	}
	code, text, end := follow("loglevel=DEBUG")
	defer end()
	require.Equal(t, 200, code)
	_, json, endJSON := follow("logjson")
	for range endpoint.MaxMonitors - 2 {
		_, _, end := follow("")
		defer end()
	}
	code, body, end := follow("")
	defer end()
	require.Equal(t, http.StatusTooManyRequests, code)
	line, _ := body.ReadString('\n')
	require.Contains(t, line, "Too many clients")

	log.Debug("a")
	log.Info("b")
	line, err := text.ReadString('\n')
	require.NoError(t, err)
	require.Regexp(t, `^\S+ \[DEBUG\] a\n$`, line)
	line, err = json.ReadString('\n')
	require.NoError(t, err)
	require.Regexp(t, `^{"@level":"info","@message":"b","@timestamp":"\S+"}\n$`, line)
	endJSON()
	require.Eventually(t, func() bool {
		code, _, end := follow("")
		defer end()
		return code == http.StatusOK
	}, 30*time.Second, time.Millisecond, "a client that went away")
}
