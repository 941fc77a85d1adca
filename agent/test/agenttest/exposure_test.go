package agenttest

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node"
	"concord/catalog/level"
)

const (
	noWaiver  = "allow_unauthenticated_servers = false"
	waiver    = "allow_unauthenticated_servers = true"
	gossipKey = `encrypt = "YSBnb3NzaXAga2V5IGZvciB0ZXN0cywgMzIgYnl0ZXM="`
)

var foundingRemedies = []remedy{{"founding-refused", "Give all agents a gossip key (encrypt, with " +
	"encrypt_verify_incoming), or mTLS with verify_incoming and verify_server_hostname. If a firewall protects the " +
	"server port, set allow_unauthenticated_servers = true on all servers instead, and send them SIGHUP.", []way{
	{"key", onlyOpen, func(o *operator) {
		o.startExposed()
		each(o.all(), (*Agent).Stop)
		each(o.all(), func(a *Agent) { a.Config = append(a.Config, gossipKey); a.Start() })
	}},
	{"waiver", onlyOpen, func(o *operator) {
		o.startExposed()
		each(o.servers, func(a *Agent) { a.reloadAfter(waiver) })
	}},
}}}

// startExposed starts a new site with ACLs that deny, and with no other protection.
func (o *operator) startExposed() {
	o.token = RootToken
	for _, a := range o.all() {
		a.Token, a.Config = RootToken, append(a.Config, noWaiver, fmt.Sprintf(`acl { enabled = true,
			default_policy = "deny", tokens { initial_management = %q, agent = %[1]q,
			config_file_service_registration = %[1]q } }`, RootToken))
	}
	each(o.clients, func(a *Agent) { a.Config = append(a.Config, `services { name = "web" }`) })
	each(o.all(), func(a *Agent) { a.Start() })
	o.consult(o.servers[0])
}

// reloadAfter adds a piece of configuration, and reloads as SIGHUP does.
func (a *Agent) reloadAfter(piece string) {
	a.Config = append(a.Config, piece)
	require.NoError(a.w, a.Process().Reload(a.w.Context()))
}

func TestExposedServersFoundNoCluster(t *testing.T) {
	t.Parallel()
	for _, servers := range []int{1, 3} {
		Run(t, func(w *World) {
			c := w.NewCluster(Spec{Servers: servers, ACL: true, Config: noWaiver})
			each(c.Servers, func(a *Agent) { a.Start() })
			for _, a := range c.Servers { // one exposed server is enough, whichever asks for the promises
				time.Sleep(time.Minute)
				require.Nil(w, c.Leading())
				require.Contains(w, a.Log(), node.ExposedRemedy)
				require.NotNil(w, a.finding("founding-refused"))
				a.reloadAfter(waiver)
			}
			require.Nil(w, c.Start().Leader().finding("server-exposed"))
		})
	}
}

func TestAnExposedServerThatCouldOnlyFoundDoesNotStart(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.NewCluster(Spec{Servers: 1, ACL: true, Config: noWaiver})
		a := c.Servers[0]
		a.Config[0] = "" // no retry_join
		require.ErrorContains(w, a.TryStart(), node.ExposedRemedy)
		a.Config = append(a.Config, waiver)
		c.Start()
		a.Put("/v1/kv/secret", "hush")
		backup := a.Get("/v1/snapshot")

		a.Config = append(a.Config, noWaiver)
		a.Restart()
		require.Equal(w, "hush", c.Start().Leader().Get("/v1/kv/secret?raw"), "a server with data starts")

		a.Stop()
		a.DataDir += "-new"
		require.NoError(w, os.Mkdir(a.DataDir, 0o700))
		require.NoError(w, os.WriteFile(filepath.Join(a.DataDir, "initial.snap"), []byte(backup), 0o600))
		require.Equal(w, "hush", c.Start().Leader().Get("/v1/kv/secret?raw"), "so does a server that takes data over")
		require.Contains(w, a.refuses("operator", "upgrade", "finish"), node.ExposedRemedy)
	})
}

func TestProtectedServersFoundACluster(t *testing.T) {
	t.Parallel()
	for _, s := range []Spec{{ACL: true, Encrypt: true}, {ACL: true, TLS: true}, {},
		{ACL: true, ServerConfig: `acl { default_policy = "allow" }`}} {
		Run(t, func(w *World) {
			s.Servers, s.Config = 1, noWaiver
			require.Nil(w, w.Cluster(s).Leader().finding("server-exposed"))
		})
	}
}

// An exposed cluster is upgraded, replaces a server, and gets a gossip key. Only the finish waits for its operator.
func TestTheUpgradeOfAnExposedCluster(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.foundedBy(level.Required, Spec{Servers: 3, ACL: true})
		each(c.Servers, func(a *Agent) { a.Config = append(a.Config, noWaiver) })
		c.upgradeTo(level.Newest, c.Servers...)
		lost := c.Followers()[0]
		lost.Stop()
		require.NoError(w, os.RemoveAll(lost.DataDir))
		a := c.Start().Leader()
		require.NotNil(w, a.finding("server-exposed"))
		require.Contains(w, a.refuses("operator", "upgrade", "finish"), "at s1, s2, s3, "+node.ExposedCause)

		restartWith := func(piece string, servers ...*Agent) {
			for _, s := range servers {
				s.Config = append(s.Config, piece)
				c.upgradeTo(level.Newest, s)
			}
		}
		restartWith(gossipKey+", encrypt_verify_incoming = false, encrypt_verify_outgoing = false", c.Servers...)
		restartWith("encrypt_verify_outgoing = true", c.Servers...)
		last := c.Servers[2]
		restartWith("encrypt_verify_incoming = true", c.Servers[:2]...)
		require.Nil(w, c.Servers[0].finding("server-exposed"))
		require.NotNil(w, last.finding("server-exposed"))
		require.Contains(w, a.refuses("operator", "upgrade", "finish"), "at s3, "+node.ExposedCause)
		last.reloadAfter(waiver)
		require.Contains(w, a.run("operator", "upgrade", "finish"), "Finished the upgrade")
	})
}
