package agenttest

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"concord/agent/daemon/admission"
	"concord/internal/test/tier"
)

// An expectation is what a cell must end as: keeps, or a text that the operator gets before any harm. A cell that tells
// goes on with the remedy, and must then keep the cluster too.
type expectation string

const keeps expectation = ""

// ownSettings is the refusal of a key that secure decides.
const ownSettings = " cannot be set together with secure"

// credentialChanges are the rows of TestChangesBesideAWriter. A function returns what the operator was told.
var credentialChanges = []struct {
	name          string
	change        func(*changeTrial) string
	plain, secure expectation
	// plainWithAbsent takes the place of plain while an agent is absent, if it is set.
	plainWithAbsent expectation
}{
	{name: "certificate", change: (*changeTrial).renewCertificates, plain: keeps, secure: keeps},
	{name: "untrusted certificate", change: (*changeTrial).skipAStepOfTheRotation,
		plain: "own TLS settings refuse its certificate", secure: "tls.internal_rpc.cert_file" + ownSettings},
	{name: "path", change: (*changeTrial).moveCertificates, plain: keeps, secure: keeps},
	{name: "CA", change: (*changeTrial).rotateCA, plain: keeps, secure: "tls.defaults.ca_file" + ownSettings},
	{name: "gossip key", change: (*changeTrial).rotateGossipKey, plain: keeps, secure: keeps,
		plainWithAbsent: "are down, and have missed this change"},
	{name: "address", change: (*changeTrial).moveAgents, plain: keeps, secure: keeps},
	{name: "domain", change: (*changeTrial).changeDomain, plain: keeps, secure: keeps},
	{name: "uncertified domain", change: (*changeTrial).changeOnlyTheDomain,
		plain: "not server.dc1." + otherDomain, secure: keeps},
}

// An operator changes a certificate, its path, the CA, the gossip key, an address or the domain, one agent after the
// other, while a client writes. Each change runs with and without secure, and with a server or a client agent absent.
// Each such cell states whether the cluster keeps working, or whether the operator is told before any harm.
//
// The first tier runs two cells, and the system tier runs all cells. These tiers wait for old connections to close
// after a reload of the certificates for RPC. The search tier waits for that in every cell.
func TestChangesBesideAWriter(t *testing.T) {
	t.Parallel()
	few := []string{"path/secure/nobody absent", "address/secure/client absent"}
	selected := tier.Sample(func(cell string) bool { return slices.Contains(few, cell) }, func(string) bool { return true })
	tried := 0
	for _, row := range credentialChanges {
		for _, mode := range []string{"plain", "secure"} {
			for _, absent := range []string{"nobody", "client", "server"} {
				cell, want := fmt.Sprintf("%s/%s/%s absent", row.name, mode, absent), row.plain
				if mode == "secure" {
					want = row.secure
				} else if absent != "nobody" && row.plainWithAbsent != keeps {
					want = row.plainWithAbsent
				}
				if !selected(cell) {
					continue
				}
				tried++
				t.Run(cell, func(t *testing.T) {
					t.Parallel()
					Run(t, func(w *World) { newChangeTrial(w, mode == "secure", absent).try(row.change, want) })
				})
			}
		}
	}
	require.GreaterOrEqual(t, tried, len(few))
	t.Logf("%d cells", tried)
}

// renewCertificates replaces the files. With secure, the operator has only the certificates of HTTPS.
func (c *changeTrial) renewCertificates() (told string) {
	if c.secure {
		c.each(func(a *Agent) { told += c.reload(a, c.issue(a, c.oldCA, "first")) })
	}
	c.each(func(a *Agent) {
		c.issue(a, c.oldCA, "first")
		told += c.reload(a)
		c.awaitServed(a, "first")
	})
	return told
}

// moveCertificates names other files, and then renews the certificates in these. Nobody asks for a reload of that.
func (c *changeTrial) moveCertificates() (told string) {
	c.each(func(a *Agent) {
		a.Config = append(a.Config, "auto_reload_config = true")
		c.restart(a)
		told += c.reload(a, c.issue(a, c.oldCA, "second"))
		c.awaitServed(a, "second")
		c.issue(a, c.oldCA, "second")
		c.awaitServed(a, "second")
	})
	return told
}

// rotateCA takes the three steps of the manual.
func (c *changeTrial) rotateCA() (told string) {
	if c.secure {
		return c.refused(fmt.Sprintf("tls { defaults { ca_file = %q } }", c.trust(c.Servers[0], c.newCA)))
	}
	for _, step := range []func(*Agent){
		func(a *Agent) { c.trust(a, c.oldCA, c.newCA) },
		func(a *Agent) { c.issue(a, c.newCA, "first") },
		func(a *Agent) { c.trust(a, c.newCA) },
	} {
		c.each(func(a *Agent) {
			step(a)
			told += c.reload(a)
		})
	}
	c.each(func(a *Agent) { c.awaitServed(a, "first") })
	return told
}

// skipAStepOfTheRotation gives a server a certificate from a CA that nobody trusts yet.
func (c *changeTrial) skipAStepOfTheRotation() (told string) {
	s := c.Servers[0]
	settings := c.issue(s, c.newCA, "first")
	if c.secure {
		return c.refused(strings.Replace(settings, "https", "internal_rpc", 1))
	}
	told = c.reload(s)
	time.Sleep(time.Minute)
	for _, a := range c.Servers[:2] {
		require.Contains(c.w, c.problems(a), "handshake-fails", "at %s, after a reload that said %q", a.Name, told)
	}
	c.awaitWrites()
	c.issue(s, c.oldCA, "first")
	require.Empty(c.w, c.reload(s))
	return told
}

// rotateGossipKey also lets the absent agent return, while the only server in a client agent's retry_join is gone.
func (c *changeTrial) rotateGossipKey() (told string) {
	s, was := c.Servers[0], firstGossipKey
	if c.secure {
		m, err := admission.In(s.DataDir).Member()
		require.NoError(c.w, err)
		was = m.GossipKey
	}
	key := strings.TrimSpace(s.run("keygen"))
	installed := s.run("keyring", "-install", key)
	s.run("keyring", "-use", key)
	s.run("keyring", "-remove", was)
	if !c.secure {
		c.each(func(a *Agent) { a.Config = append(a.Config, fmt.Sprintf("encrypt = %q", key)) })
	}
	if c.absent != nil && !c.secure {
		told = installed
		require.Contains(c.w, told, c.absent.Name)
		keyrings, _ := filepath.Glob(filepath.Join(c.absent.DataDir, "serf", "*.keyring"))
		for _, file := range keyrings {
			require.NoError(c.w, os.Remove(file))
		}
	}
	if client := c.Clients[0]; c.absent == client {
		client.Config[0] = retryJoin(s.IP)
		s.Stop()
		client.Start()
		c.awaitWrites()
		awaitAlive(lanPool, 3, client)
	}
	c.Start()
	for _, a := range c.Agents() {
		require.Contains(c.w, a.file("serf", "local.keyring"), key, a.Name)
		require.NotContains(c.w, a.file("serf", "local.keyring"), was, a.Name)
	}
	return told
}

// moveAgents gives each agent another address. With secure, HTTPS clients verify that address.
func (c *changeTrial) moveAgents() string {
	c.each(func(a *Agent) {
		running := a.Running()
		a.Stop()
		a.Move(c.w.NewIP())
		for _, other := range c.Agents() {
			other.Config[0] = "retry_join = " + addresses(c.Servers)
		}
		if running {
			a.Start()
			c.awaitWrites()
		}
	})
	c.Start()
	for _, s := range c.Servers {
		s.awaitText("/v1/operator/raft/configuration", s.rpcAddr(), true)
		if c.secure {
			require.NoError(c.w, c.served(s).VerifyHostname(s.IP.String()))
		}
	}
	return ""
}

const otherDomain = "corp.example"

// changeDomain first gives the operator's certificates the names of both domains.
func (c *changeTrial) changeDomain() (told string) {
	c.each(func(a *Agent) { told += c.reload(a, c.issue(a, c.oldCA, "first", otherDomain)) })
	c.restartInOtherDomain()
	return told
}

// changeOnlyTheDomain is a mistake unless secure issues the certificates. The first server that restarts tells of it.
func (c *changeTrial) changeOnlyTheDomain() (told string) {
	if c.secure {
		c.restartInOtherDomain()
		return ""
	}
	s := c.Servers[0]
	settings := s.Config
	s.Config = append(slices.Clone(settings), fmt.Sprintf("domain = %q", otherDomain))
	s.Restart()
	for line := range strings.Lines(s.Log()) {
		if strings.Contains(line, "own TLS settings refuse its certificate") {
			told += line
		}
	}
	if c.absent != c.Servers[2] { // Without that server, any restart takes the quorum away.
		s.awaitFinding("certificate-refused")
		c.w.await("a write", func() bool { return c.Servers[1].Try("PUT", "/v1/kv/probe", "v").OK() })
	}
	s.Config = settings
	c.restart(s)
	return told
}

func (c *changeTrial) restartInOtherDomain() {
	c.each(func(a *Agent) {
		a.Config = append(a.Config, fmt.Sprintf("domain = %q", otherDomain))
		c.restart(a)
	})
	c.renewed = false // No connection has outlived these restarts.
	c.Start()
	for _, a := range c.Agents() {
		require.Equal(c.w, dns.RcodeSuccess, a.lookup(otherDomain, dns.TypeSOA).Rcode, a.Name)
	}
}
