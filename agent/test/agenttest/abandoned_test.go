package agenttest

import (
	"context"
	"fmt"
	"io"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	apiendpoint "concord/agent/api/endpoint"
)

// waitingForKeys counts the blocking queries on keys that the servers of an agent's datacenter have.
func (a *Agent) waitingForKeys() (count int) {
	var report struct{ Clients []apiendpoint.ClientRow }
	a.JSON("/v1/operator/clients?by=name", &report)
	for _, row := range report.Clients {
		if strings.HasPrefix(row.Name, "key:") {
			count += int(row.Waiting)
		}
	}
	return count
}

func TestAClientThatHasGoneHoldsNothingAtTheServers(t *testing.T) {
	t.Parallel()
	for name, leave := range map[string]func(*Agent, context.CancelFunc){
		"the programs give up": func(_ *Agent, giveUp context.CancelFunc) { giveUp() },
		"the agent crashes":    func(a *Agent, _ context.CancelFunc) { a.Crash() },
	} {
		Run(t, func(w *World) {
			home := w.Cluster(Spec{Servers: 3, Clients: 1, TLS: true})
			far := w.Cluster(Spec{Datacenter: "dc2", Prefix: "dc2-", Servers: 1, TLS: true, Primary: home}).Servers[0]
			a, near := home.Clients[0], home.Leader()
			w.await("dc2 is in reach", func() bool { return a.Try("PUT", "/v1/kv/x?dc=dc2", "").Body == "true" })
			ctx, giveUp := context.WithCancel(context.Background())
			var programs sync.WaitGroup
			defer programs.Wait()
			defer giveUp()
			for i, query := range []string{"", "stale", "recurse", "dc=dc2", "dc=dc2&stale"} {
				path := fmt.Sprintf("/v1/kv/%d?%s", i, query)
				for _, target := range []string{path + "&index=99999", "/v1/stream?read=" + url.QueryEscape(path)} {
					programs.Go(func() {
						if resp, err := a.openGet(ctx, target); err == nil {
							io.Copy(io.Discard, resp.Body)
							resp.Body.Close()
						}
					})
				}
			}
			w.await("the queries wait", func() bool { return near.waitingForKeys() >= 5 && far.waitingForKeys() >= 2 })
			leave(a, giveUp)
			w.Within(time.Minute, "nothing waits after "+name, func() bool { return near.waitingForKeys()+far.waitingForKeys() == 0 })
		})
	}
}
