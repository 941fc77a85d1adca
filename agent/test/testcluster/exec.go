package testcluster

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"

	"concord/agent/test/agentproc"
)

// ExecProxy stands between the command exec and the HTTP API at addr. The command ends after a silence of fixed length,
// which a busy machine could cause. So the proxy holds its blocking queries until over is true of the job's keys.
func ExecProxy(addr string, over func(keys string) bool) *httptest.Server {
	agent := &url.URL{Scheme: "http", Host: addr}
	forward := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(agent) }}
	return httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		err := agentproc.Await(r.Context(), Patience, func(ctx context.Context) error {
			if !r.URL.Query().Has("index") {
				return nil
			}
			_, _, keys, err := agentproc.Ask(ctx, http.DefaultClient, "GET", agent.String()+r.URL.Path+"?keys", r.Header, nil)
			if err == nil && !over(string(keys)) {
				err = fmt.Errorf("the job is not over: %s", keys)
			}
			return err
		})
		if err != nil {
			http.Error(w, err.Error(), http.StatusGatewayTimeout)
			return
		}
		forward.ServeHTTP(w, r)
	}))
}

// HasExited tells whether an agent has reported the exit code of a job.
func HasExited(keys string) bool { return strings.Contains(keys, `/exit"`) }
