package client_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/daemon"
	"concord/agent/node"
	"concord/agent/test/testcluster"
	"concord/client"
)

// start starts an agent, and returns the address of its API.
func start(t *testing.T) *url.URL {
	loopback := netip.MustParseAddr("127.0.0.1")
	address := fmt.Sprintf("127.0.0.1:%d", testcluster.FreePort(t))
	cfg := daemon.Config{
		Node:    node.Config{Name: "s1", Datacenter: "dc1", Server: true, Bootstrap: true, Raft: node.RaftTiming(1)},
		DataDir: t.TempDir(), Bind: loopback, BindLAN: loopback, Advertise: loopback, ServerPort: testcluster.FreePort(t),
		SerfPort: testcluster.FreePort(t), SerfWANPort: -1, HTTPAddrs: []string{address}, Log: hclog.NewNullLogger()}
	p, err := daemon.Start(cfg)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, p.Close()) })
	return &url.URL{Scheme: "http", Host: address}
}

func put(t *testing.T, agent *url.URL, key, value string) {
	req, err := http.NewRequest(http.MethodPut, agent.String()+"/v1/kv/"+key, strings.NewReader(value))
	require.NoError(t, err)
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	require.Equal(t, http.StatusOK, resp.StatusCode)
}

type pair struct{ Value []byte }

// Keys change while connections break. All watches get the last value, and never an older one than they have.
func TestWatch(t *testing.T) {
	t.Parallel()
	agent := start(t)
	for name, streams := range map[string]bool{"streams": true, "blocking queries": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var asked atomic.Int32
			forward := httputil.NewSingleHostReverseProxy(agent)
			forward.ErrorLog = hclog.NewNullLogger().StandardLogger(nil)
			proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/v1/stream" && !streams {
					http.Error(w, "Invalid URL path: not a recognized HTTP API endpoint", http.StatusNotFound)
					return
				}
				asked.Add(1)
				forward.ServeHTTP(w, r)
			}))
			defer proxy.Close()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			c := &client.Client{URL: proxy.URL, HTTP: &http.Client{Transport: &http.Transport{}}}
			prefix := strings.ReplaceAll(name, " ", "-")
			const keys, values = 20, 15
			var watches sync.WaitGroup
			for i := range keys {
				watches.Go(func() {
					done, stop := context.WithCancel(ctx)
					defer stop()
					has := 0
					err := client.Watch(done, c, fmt.Sprintf("/v1/kv/%s/%d?stale", prefix, i), func(all []pair, _ uint64) {
						now := 0
						if len(all) > 0 {
							_, _ = fmt.Sscan(string(all[0].Value), &now)
						}
						if now < has {
							t.Errorf("key %d went back from %d to %d", i, has, now)
						}
						if has = now; has == values {
							stop()
						}
					})
					if err != nil || has != values {
						t.Errorf("key %d: %d, %v", i, has, err)
					}
				})
			}
			for value := range values {
				for i := range keys {
					put(t, agent, fmt.Sprintf("%s/%d", prefix, i), fmt.Sprint(value+1))
				}
				if value == values/2 {
					proxy.CloseClientConnections()
				}
			}
			watches.Wait()
			if streams {
				require.Less(t, asked.Load(), int32(2*keys), "watches share a stream")
			}
		})
	}
}

// A read that no stream can follow does not harm the others.
func TestWrongReads(t *testing.T) {
	t.Parallel()
	agent := start(t)
	c := &client.Client{URL: agent.String()}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	seen := make(chan string, 10)
	go func() {
		_ = client.Watch(ctx, c, "/v1/kv/a", func(all []pair, _ uint64) { seen <- fmt.Sprintf("%s", all) })
	}()
	require.Equal(t, "[]", <-seen)
	ignore := func(any, uint64) {}
	for path, want := range map[string]string{
		"/v1/agent/self":        "/v1/agent/self: this endpoint does not support blocking queries",
		"/v1/helth/service/web": "404: Invalid URL path",
		"/v1/txn":               "405",
		"kv/a":                  `"kv/a" must be a path of the HTTP API, such as /v1/kv/a`,
	} {
		err := client.Watch(ctx, c, path, ignore)
		require.ErrorContains(t, err, want)
	}
	err := client.Watch(ctx, c, "/v1/catalog/nodes", func(map[string]int, uint64) {})
	require.ErrorContains(t, err, "the response to /v1/catalog/nodes: json")
	put(t, agent, "a", "1")
	require.Equal(t, "[{1}]", <-seen)
}

// The new cluster has passed the old index of the key by the time that the client reconnects.
func TestWatchFollowsARebuiltCluster(t *testing.T) {
	t.Parallel()
	old, rebuilt := start(t), start(t)
	for i := range 10 {
		put(t, old, "other", fmt.Sprint(i))
	}
	put(t, old, "a", "old")
	put(t, rebuilt, "a", "new")
	for i := range 20 {
		put(t, rebuilt, "other", fmt.Sprint(i))
	}
	var agent atomic.Pointer[url.URL]
	agent.Store(old)
	proxy := httptest.NewServer(&httputil.ReverseProxy{ErrorLog: hclog.NewNullLogger().StandardLogger(nil),
		Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(agent.Load()) }})
	defer proxy.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var seen []string
	require.NoError(t, client.Watch(ctx, &client.Client{URL: proxy.URL}, "/v1/kv/a", func(all []pair, _ uint64) {
		if seen = append(seen, string(all[0].Value)); agent.Swap(rebuilt) == rebuilt {
			cancel()
		}
		proxy.CloseClientConnections()
	}))
	require.Equal(t, []string{"old", "new"}, seen)
}
