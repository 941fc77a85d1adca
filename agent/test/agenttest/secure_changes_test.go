package agenttest

import (
	"context"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/ca"
	"concord/transport/network"
)

func withSecureSite(t *testing.T, test func(s *site)) {
	t.Parallel()
	Run(t, func(w *World) {
		s := newSite(w, setting{secure: true}, 3)
		s.form()
		test(s)
	})
}

func TestSecureClusterChangesItsDomain(t *testing.T) {
	withSecureSite(t, func(s *site) {
		for _, a := range []*Agent{s.clients[0], s.servers[0], s.servers[1], s.servers[2]} { // one keeps the old domain
			a.Stop()
			a.Config = append(a.Config, `domain = "corp.example"`)
			s.write(a.Start(), "at-"+a.Name)
		}
		s.clients[1].Stop()
		s.write(s.clients[1].Start(), "in-the-old-domain")
	})
}

func TestSecureServerCertifiesItsAddresses(t *testing.T) {
	withSecureSite(t, func(s *site) {
		a := s.servers[0]
		before := a.file("secure", "server.pem")
		a.Stop()
		require.Equal(s, before, a.Start().file("secure", "server.pem"))

		a.Stop()
		public := s.NewIP()
		a.Host.SetAddrs(a.IP, public)
		a.Config = append(a.Config, `addresses { https = "`+public.String()+`" }, ports { https = 8501 }`,
			`advertise_addr_wan = "192.0.2.7"`)
		s.write(a.Start(), "after")
		cert, err := ca.Parse([]byte(a.file("secure", "server.pem")))
		require.NoError(s, err)
		for _, name := range []string{a.IP.String(), public.String(), "192.0.2.7"} {
			require.NoError(s, cert.VerifyHostname(name))
		}
	})
}

// slowNames takes long to resolve the name of the site, and never resolves another.
type slowNames struct{ network.Network }

func (n slowNames) LookupIP(ctx context.Context, name string) ([]netip.Addr, error) {
	var resolved <-chan time.Time
	if name == siteName {
		resolved = time.After(3 * time.Second)
	}
	select {
	case <-resolved:
		return n.Network.LookupIP(ctx, name)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func TestOneAddressAdmitsAnAgent(t *testing.T) {
	withSecureSite(t, func(s *site) {
		s.invite("invite -server -data-dir=DIR")
		for name, config := range map[string]string{"c3": "server = false", "s4": "server = true"} {
			a := s.newAgent(name, config)
			a.Config[0] = `retry_join = ["gone.invalid", "` + siteName + `"]`
			s.write(a.Start(), "at-"+name)
			require.Contains(s, a.Log(), "Failed to resolve gone.invalid")
		}

		a := s.newAgent("c4")
		a.Config[0] = `retry_join = ["silent.invalid", "` + siteName + `"]`
		rt, err := a.load()
		require.NoError(s, err)
		rt.Agent.Network = slowNames{a.Host}
		ctx, cancel := context.WithTimeout(s.Context(), 20*time.Second) // less than a lookup may take
		defer cancel()
		require.NoError(s, rt.Enter(ctx, rt.Agent.Log))
	})
}

func TestSavedServerGivesTheGossipKey(t *testing.T) {
	withSecureSite(t, func(s *site) {
		a, at := s.clients[0], s.servers[0]
		a.Crash()
		awaitAlive(lanPool, 4, at)
		for _, step := range keyRotation(at) {
			s.await("keyring "+strings.Split(step, "=")[0], func() bool {
				_, code := at.CLI("keyring", step)
				return code == 0
			})
		}
		a.Config[0] = retryJoin("gone.invalid")
		s.write(a.Start(), "after")
		a.awaitLog("new_gossip_key=true")
	})
}

// An invitation is for the cluster at retry_join, so the agent's present servers must not use it up.
func TestUnusedInvitationWaitsForRetryJoin(t *testing.T) {
	withSecureSite(t, func(s *site) {
		a := s.clients[0]
		before := a.file("secure", "member.json")
		a.Crash()
		require.NoError(s, os.WriteFile(s.secretFile(), []byte(a.run("keygen")), 0o600))
		a.Config[0] = retryJoin("later.example")
		s.write(a.Start(), "after")
		time.Sleep(time.Minute) // several renewals
		require.True(s, before == a.file("secure", "member.json"), "the invitation was used")

		s.Net.SetName("later.example", s.servers[0].IP)
		s.await("the invitation to be used", func() bool { return before != a.file("secure", "member.json") })
	})
}

// This is what the remedy of certificate-ends promises with secure.
func TestSecureClientRenewsItsCertificate(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		s := newSite(w, setting{secure: true}, 3)
		for _, a := range s.servers {
			a.Config = append(a.Config, `connect { ca_config { leaf_cert_ttl = "1h" } }`)
		}
		s.form()
		a := s.clients[0]
		each(s.servers, func(a *Agent) { a.Crash() })
		before := len(a.Log())
		time.Sleep(50 * time.Minute)
		require.Contains(s, a.Log()[before:], "failed to get a certificate from the servers")
		s.start(s.servers...)
		s.await("a new certificate", func() bool { return strings.Contains(a.Log()[before:], "received a certificate") })
		require.Nil(s, a.finding("certificate-ends", "-token="+s.token))
	})
}
