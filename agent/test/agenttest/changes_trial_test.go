package agenttest

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/ca"
	"concord/internal/test/tier"
	"concord/transport/network"
)

const (
	// changeTrialConfig has slow timers, because most of a cell's work is that of heartbeats and gossip.
	changeTrialConfig = `ports { https = 8501 }, performance { raft_multiplier = 10 }
		gossip_lan { gossip_interval = "1s", probe_interval = "2s" }`
	firstGossipKey = "YSBnb3NzaXAga2V5IGZvciB0ZXN0cywgMzIgYnl0ZXM="
	// oldConnectionsEnd is how long a server keeps the connections that were opened before a reload.
	oldConnectionsEnd = 15 * time.Minute
	// longestPause bounds the time between two acknowledged writes. It has room for a restart that costs the quorum.
	longestPause = time.Minute
)

// changeTrial is one cell of TestChangesBesideAWriter: three servers and a client agent, with secure or else with the
// operator's own certificates and gossip key.
type changeTrial struct {
	*Cluster
	secure bool
	// absent is stopped before the change, and returns after it; nil: nobody. Its files change with those of the others.
	absent       *Agent
	oldCA, newCA operatorsCA
	// renewed tells that a reload may have left old connections. The search tier waits for their end in every cell.
	renewed bool
}

type operatorsCA struct {
	*ca.Authority
	pem []byte
}

func newOperatorsCA(w *World, name string) operatorsCA {
	authority, root, err := ca.New(ca.Root{CommonName: name, Valid: 3650 * ca.Day}, time.Now())
	require.NoError(w, err)
	return operatorsCA{authority, root.Cert}
}

func newChangeTrial(w *World, secure bool, absent string) *changeTrial {
	c := &changeTrial{Cluster: w.NewCluster(Spec{Servers: 3, Clients: 1, Config: changeTrialConfig}),
		secure: secure, oldCA: newOperatorsCA(w, "Old CA"), newCA: newOperatorsCA(w, "New CA")}
	c.absent = map[string]*Agent{"client": c.Clients[0], "server": c.Servers[2]}[absent]
	started := make(chan error, len(c.Agents()))
	for _, a := range c.Agents() {
		if secure {
			a.Config = append(a.Config, closedConfig)
		} else {
			a.Config = append(a.Config, c.issue(a, c.oldCA, "first"), fmt.Sprintf(`encrypt = %q, tls {
				defaults { ca_file = %q }, internal_rpc { verify_incoming = true, verify_server_hostname = true } }`,
				firstGossipKey, c.trust(a, c.oldCA)))
		}
		go func() { started <- a.TryStart() }() // With secure, each waits for the others.
	}
	for range c.Agents() {
		require.NoError(w, <-started)
	}
	if first := c.Servers[0]; secure {
		first.awaitLog("file=" + filepath.Join(first.DataDir, "secure", "operator-token"))
		c.each(func(a *Agent) { a.Token = strings.TrimSpace(first.file("secure", "operator-token")) })
	}
	c.Start()
	return c
}

// try makes a change beside a writer. Then the cluster must outlive its old connections, and a restart of each agent.
func (c *changeTrial) try(change func(*changeTrial) string, want expectation) {
	w := c.w
	stop := c.write()
	if c.absent != nil {
		c.absent.Stop()
		awaitAlive(lanPool, 3, c.Servers[0])
		c.awaitWrites()
	}
	if told := change(c); want == keeps {
		require.Empty(w, told, "a correct change brings no warning")
	} else {
		require.Contains(w, told, string(want))
	}
	c.Start()
	if time.Sleep(time.Minute); c.renewed || tier.Size(false, true) {
		time.Sleep(oldConnectionsEnd)
	}
	c.awaitWrites()
	require.Empty(w, c.problems(c.Servers[0]))
	c.each(func(a *Agent) {
		c.restart(a)
		w.await("all agents", c.Ready)
	})
	acknowledged, pause := stop()
	require.LessOrEqual(w, pause, longestPause, "the longest time without a write")
	for _, a := range c.Agents() {
		require.Subset(w, get[[]string](a, "/v1/kv/written/?keys"), acknowledged, a.Name)
	}
	outcome := "kept the cluster"
	if want != keeps {
		outcome = fmt.Sprintf("told %q, and then %s", want, outcome)
	}
	w.Logf("%s: %d writes, at most %v apart", outcome, len(acknowledged), pause.Round(time.Second))
}

// write writes a new key every three seconds, at each agent in turn.
func (c *changeTrial) write() (stop func() (acknowledged []string, longest time.Duration)) {
	var keys []string
	var pause time.Duration
	end, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		agents, last := c.Agents(), time.Now()
		for i := 0; ; i++ {
			key := fmt.Sprint("written/", i)
			r := agents[i%len(agents)].Try("PUT", "/v1/kv/"+key, "v")
			if pause = max(pause, time.Since(last)); r.OK() {
				keys, last = append(keys, key), time.Now()
			}
			select {
			case <-end:
				return
			case <-time.After(3 * time.Second):
			}
		}
	}()
	stop = sync.OnceValues(func() ([]string, time.Duration) {
		close(end)
		<-ended
		return keys, pause
	})
	c.w.Cleanup(func() { stop() })
	return stop
}

func (c *changeTrial) each(f func(*Agent)) {
	for _, a := range c.Agents() {
		f(a)
	}
}

// awaitWrites waits until each running agent has taken a write.
func (c *changeTrial) awaitWrites() {
	c.each(func(a *Agent) {
		c.w.Within(longestPause, "a write at "+a.Name, func() bool {
			return !a.Running() || a.Try("PUT", "/v1/kv/probe", "v").OK()
		})
	})
}

// restart restarts an agent unless it is absent.
func (c *changeTrial) restart(a *Agent) {
	if a.Running() {
		a.Restart()
		c.awaitWrites()
	}
}

// reload adds settings, and reloads the agent unless it is absent. It returns the command's warnings.
func (c *changeTrial) reload(a *Agent, settings ...string) string {
	if a.Config = append(a.Config, settings...); !a.Running() {
		return ""
	}
	out := a.run("reload")
	c.renewed = !c.secure // With secure, a reload changes only HTTPS.
	c.awaitWrites()
	return strings.TrimSpace(strings.Replace(out, "Configuration reload triggered", "", 1))
}

// refused tries settings that both a reload and a start must refuse, takes them back, and returns the refusal.
func (c *changeTrial) refused(settings string) string {
	s := c.Servers[0]
	before := s.Config
	s.Config = append(slices.Clone(before), settings)
	out := s.refuses("reload")
	c.awaitWrites()
	s.Stop()
	err := s.TryStart()
	require.Error(c.w, err)
	require.Contains(c.w, out, err.Error())
	s.Config = before
	s.Start()
	return out
}

// problems are the names of the problems that the doctor finds at an agent.
func (c *changeTrial) problems(a *Agent) (names []string) {
	out, _ := a.CLI("doctor", "-json", "-token="+a.Token)
	var found []struct{ Name, Severity string }
	require.NoError(c.w, json.Unmarshal([]byte(out), &found), out)
	for _, f := range found {
		if f.Severity == "problem" {
			names = append(names, f.Name)
		}
	}
	return names
}

func (c *changeTrial) path(a *Agent, file string) string {
	return filepath.Join(c.w.dir, a.Name+"-"+file+".pem")
}

// save gives the file the virtual time, because the real one may stand still for seconds of that.
func (c *changeTrial) save(a *Agent, file string, text []byte) string {
	path := c.path(a, file)
	require.NoError(c.w, os.WriteFile(path, text, 0o600))
	require.NoError(c.w, os.Chtimes(path, time.Now(), time.Now()))
	return path
}

// trust writes an agent's ca_file, and returns its path.
func (c *changeTrial) trust(a *Agent, authorities ...operatorsCA) string {
	var all []byte
	for _, authority := range authorities {
		all = append(all, authority.pem...)
	}
	return c.save(a, "ca", all)
}

// issue writes a certificate and its key, and returns the settings that use them: with secure, only for HTTPS.
func (c *changeTrial) issue(a *Agent, by operatorsCA, file string, moreDomains ...string) string {
	role, section := "client", "defaults"
	if slices.Contains(c.Servers, a) {
		role = "server"
	}
	if c.secure {
		section = "https"
	}
	var names []string
	for _, domain := range append([]string{"consul"}, moreDomains...) {
		names = append(names, role+".dc1."+domain)
	}
	pair, err := by.Issue(ca.Leaf{CommonName: names[0], DNS: names, Valid: 365 * ca.Day}, time.Now())
	require.NoError(c.w, err)
	time.Sleep(time.Millisecond) // so that the file's time differs from that of the last one
	return fmt.Sprintf("tls { %s { cert_file = %q, key_file = %q } }", section, c.save(a, file, pair.Cert),
		c.save(a, file+"-key", pair.Key))
}

// served is the certificate that an agent shows to HTTPS clients.
func (c *changeTrial) served(a *Agent) *x509.Certificate {
	plain, err := a.Host.Dial(context.Background(), "tcp", "127.0.0.1:8501", network.Options{})
	require.NoError(c.w, err)
	conn := tls.Client(plain, &tls.Config{InsecureSkipVerify: true})
	defer conn.Close()
	require.NoError(c.w, conn.Handshake())
	return conn.ConnectionState().PeerCertificates[0]
}

// awaitServed waits until an agent shows the certificate in a file, unless it is absent.
func (c *changeTrial) awaitServed(a *Agent, file string) {
	text, err := os.ReadFile(c.path(a, file))
	require.NoError(c.w, err)
	block, _ := pem.Decode(text)
	c.w.Within(time.Minute, "the new certificate at "+a.Name, func() bool {
		return !a.Running() || slices.Equal(c.served(a).Raw, block.Bytes)
	})
}
