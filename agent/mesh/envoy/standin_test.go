package envoy

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/agent/mesh/xds"
	"concord/catalog/entry"
)

// settled is what an Envoy ends up with for a listener, if it rejects all that has the word "broken".
func settled(t *testing.T, p *state.Proxy, listener string) string {
	all, problems := Build(p)
	require.Empty(t, problems)
	snapshot := Snapshot(all)
	AddStandIns(snapshot, p)
	for name, r := range snapshot[xds.Listener] {
		if !strings.HasPrefix(name, listener) {
			continue
		}
		require.Contains(t, string(r.Body), "broken")
		for other := range r.StandIns {
			if other == nil {
				return "closed"
			} else if !bytes.Contains(other.Body, []byte("broken")) {
				return string(other.Body)
			}
		}
		return "the old version"
	}
	t.Fatal("there is no listener", listener)
	return ""
}

func TestWhatReplacesARejectedListener(t *testing.T) {
	t.Parallel()
	script := func(direction, text string, required bool) func(*state.Proxy) {
		return func(p *state.Proxy) {
			c := &p.Registration.Config
			c.EnvoyExtensions = append(c.EnvoyExtensions, map[string]any{"Name": "builtin/lua", "Required": required,
				"Arguments": map[string]any{"Listener": direction, "Script": text}})
		}
	}
	logs := func(p *state.Proxy) {
		p.Registration.Config.AccessLogs = entry.AccessLogs{Enabled: true, Type: "file", Path: "/broken/log"}
	}
	own := func(p *state.Proxy) {
		p.Upstreams[0].Config = map[string]any{"envoy_listener_json": `{"name":"broken"}`}
	}
	type changes = []func(*state.Proxy)
	works, broken := script("inbound", "works", false), script("inbound", "broken", false)
	for name, c := range map[string]struct {
		changes        changes
		listener, want string
	}{
		"an optional script":         {changes{broken}, publicListener, httpRules},
		"beside one that works":      {changes{works, broken}, publicListener, "works"},
		"three broken parts":         {changes{logs, broken, works, broken}, publicListener, "works"},
		"beside a required script":   {changes{broken, script("inbound", "works", true)}, publicListener, "works"},
		"a required script":          {changes{works, script("inbound", "broken", true)}, publicListener, "closed"},
		"an optional outbound one":   {changes{script("outbound", "broken", false)}, "api", "http_connection_manager"},
		"a required outbound one":    {changes{script("outbound", "broken", true)}, "api", "closed"},
		"an upstream's own listener": {changes{own}, "broken", "the old version"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := trialSidecar(nil, "web", nil)
			p.Upstreams = []*state.Upstream{{DestinationName: "api", LocalBindPort: 9191, Chain: trialChain("api", "http")}}
			for _, change := range c.changes {
				change(p)
			}
			require.Contains(t, settled(t, p, c.listener), c.want)
		})
	}
}

func TestARejectedTerminatingGatewayLosesItsLogsAndThenCloses(t *testing.T) {
	t.Parallel()
	p := trialTerminating(&entry.TerminatingGateway{Services: []entry.LinkedService{{Name: "db"}}})
	p.Registration.Config.AccessLogs = entry.AccessLogs{Enabled: true, Type: "file", Path: "/broken/log"}
	require.Contains(t, settled(t, p, ""), httpRules)
	p.Terminating.Services[0].Name = "broken"
	require.Equal(t, "closed", settled(t, p, ""))
}
