package agenttest

import (
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"

	"concord/agent/test/busy"
	"concord/transport/network"
)

// use is the load on the cluster of some agents.
type use struct {
	*busy.Load
	agents     []*Agent
	transports []*http.Transport
}

// Use puts the cluster of some running agents to use until the test ends. The load has the first agent's token, and
// writes at the first agent that responds. Cluster.Start calls it if package busy wants that.
func (w *World) Use(agents ...*Agent) {
	w.Helper()
	u := &use{agents: agents}
	var at []busy.Agent
	for _, a := range agents {
		t := &http.Transport{DisableCompression: true, DialContext: network.Dialer{Network: a.Host}.DialContext}
		at, u.transports = append(at, busy.Agent{URL: a.URL(""), Transport: t}), append(u.transports, t)
	}
	w.Cleanup(func() { // before the world stops its agents
		if u.Load != nil {
			u.Finish(w, u.hasQuorum())
		}
		for _, t := range u.transports {
			t.CloseIdleConnections()
		}
	})
	var err error
	u.Load, err = busy.Start(agents[0].Token, at...)
	require.NoError(w, err)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.uses = append(w.uses, u)
}

func (u *use) hasQuorum() bool {
	running, stopped := 0, 0
	for _, a := range u.agents {
		switch {
		case !strings.Contains(strings.Join(a.Config, " "), "server = true"):
		case a.Running():
			running++
		default:
			stopped++
		}
	}
	return running > stopped
}

// useIfWanted is Use in the mode of package busy, unless one of the agents is in use already.
func (w *World) useIfWanted(agents ...*Agent) {
	w.Helper()
	if busy.Wanted(w) && !slices.ContainsFunc(agents, func(a *Agent) bool { return a.use() != nil }) {
		w.Use(agents...)
	}
}

func (w *World) allUses() []*use {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.uses
}

func (a *Agent) use() *use {
	for _, u := range a.w.allUses() {
		if slices.Contains(u.agents, a) {
			return u
		}
	}
	return nil
}

// beside tells the loads of a command or a request for a snapshot, until end is called. All hear of it, because it may
// be for another datacenter, or come from an agent that has joined later.
func (w *World) beside(restores bool) (end func()) {
	var ends []func()
	for _, u := range w.allUses() {
		if restores {
			ends = append(ends, u.Restore())
		}
		ends = append(ends, u.Rush())
	}
	return func() {
		for _, end := range ends {
			end()
		}
	}
}

func (w *World) besideRequest(method, path string) (end func()) {
	if !strings.HasPrefix(path, "/v1/snapshot") {
		return func() {}
	}
	return w.beside(method == http.MethodPut && !strings.Contains(path, "dry-run") && !strings.HasSuffix(path, "/backups"))
}

// noteRebuild tells the load that its cluster begins anew, if an agent starts when no server has data left.
func (a *Agent) noteRebuild() {
	hasData := func(a *Agent) bool {
		files, _ := os.ReadDir(a.DataDir + "/server") // a client agent has none
		return len(files) > 0
	}
	if u := a.use(); u != nil && !slices.ContainsFunc(u.agents, hasData) {
		u.Restore()()
	}
}
