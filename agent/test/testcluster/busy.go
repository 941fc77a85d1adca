package testcluster

import (
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/busy"
)

// use is the load on the cluster of an agent.
type use struct {
	*busy.Load
	finish func()
}

// UseIfWanted is Use in the mode of package busy. The fixtures of whole clusters call it themselves.
func UseIfWanted(t testing.TB, token string, agents ...*Agent) {
	t.Helper()
	if busy.Wanted(t) {
		Use(t, token, agents...)
	}
}

// Use puts the cluster of some running agents to use until the test ends. The load writes at the first agent that
// responds.
func Use(t testing.TB, token string, agents ...*Agent) {
	t.Helper()
	transport := &http.Transport{MaxIdleConnsPerHost: 8}
	var at []busy.Agent
	for _, p := range agents {
		at = append(at, busy.Agent{URL: "http://" + p.HTTPAddr(), Transport: transport})
	}
	load, err := busy.Start(token, at...)
	require.NoError(t, err)
	u := use{load, sync.OnceFunc(func() {
		load.Finish(t, true)
		transport.CloseIdleConnections()
	})}
	for _, p := range agents {
		p.use = u
	}
	t.Cleanup(u.finish)
}

// HoldLoad keeps the load on the agent's cluster from writing, until end is called.
func (p *Agent) HoldLoad() (end func()) { return p.use.Hold() }

// besideRequest tells the load of a request, until end is called.
func (p *Agent) besideRequest(method, path string) (end func()) {
	if !strings.HasPrefix(path, "/v1/snapshot") {
		return func() {}
	}
	return p.besideSnapshot(method == http.MethodPut)
}

// besideCommand tells the load of a command, until end is called.
func (p *Agent) besideCommand(args []string) (end func()) {
	if !slices.Contains(args, "snapshot") {
		return p.use.Rush()
	}
	return p.besideSnapshot((slices.Contains(args, "restore") || slices.Contains(args, "undo")) &&
		!slices.Contains(args, "-dry-run"))
}

func (p *Agent) besideSnapshot(restores bool) (end func()) {
	if p.use.Load == nil {
		return func() {}
	}
	paced := p.use.Flood()
	if !restores {
		return paced
	}
	restored := p.use.Restore()
	return func() { restored(); paced() }
}
