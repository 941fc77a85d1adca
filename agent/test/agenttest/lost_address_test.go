package agenttest

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"
)

// renumbering returns a cluster whose first client agent has the instances "here" and "elsewhere", each with a narrow token.
// The agent's token may not read them. That agent's configuration has one more line, in which %s is its address.
func renumbering(w *World, line string) (server, x *Agent) {
	c := w.NewCluster(Spec{Servers: 1, Clients: 2, ACL: true})
	server, x = c.Servers[0], c.Clients[0]
	x.Config = append(x.Config, fmt.Sprintf(line, x.IP))
	for _, a := range c.Agents() {
		a.Start()
	}
	w.await("the first token", func() bool { return x.as(RootToken, "PUT /v1/kv/ready", "").OK() })
	policy := server.create("/v1/acl/policy", fmt.Sprintf(`{"Name": "node", "Rules": "node \"%s\" { policy = \"write\" }"}`, x.Name))
	agentToken := server.create("/v1/acl/token", fmt.Sprintf(`{"Policies": [{"ID": %q}]}`, policy.ID)).SecretID
	x.Crash()
	x.Config = append(x.Config, fmt.Sprintf(`acl { tokens { agent = %q } }`, agentToken))
	x.Start()
	for name, address := range map[string]string{"here": "", "elsewhere": "192.0.2.1"} {
		token := server.create("/v1/acl/token", fmt.Sprintf(`{"ServiceIdentities": [{"ServiceName": %q}]}`, name))
		body := fmt.Sprintf(`{"Name": %q, "Address": %q}`, name, address)
		w.await("the registration", func() bool { return x.as(token.SecretID, "PUT /v1/agent/service/register", body).OK() })
		server.awaitInstances(name, 1)
	}
	return server, x
}

func (a *Agent) awaitInstances(service string, count int) {
	a.w.await(fmt.Sprint(count, " of ", service, " in DNS"), func() bool {
		return len(a.lookup(service+".service.consul", dns.TypeA).Answer) == count
	})
}

// Both remedies of address-lost bring the instance back.
func TestHostThatLosesItsAddressLeavesDNS(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		server, x := renumbering(w, "# it binds to %s")
		first, second := x.IP, w.NewIP()
		lose := func() {
			x.Host.SetAddrs(second)
			server.awaitText("/v1/health/checks/here?token="+RootToken, "_address_lost:here", true)
			require.Empty(w, server.lookup("here.service.consul", dns.TypeA).Answer)
			require.Contains(w, x.finding("address-lost", "-token="+RootToken).What, first.String()+". The instances")
		}
		lose()
		x.Host.SetAddrs(first)
		server.awaitInstances("here", 1)
		require.Nil(w, x.finding("address-lost", "-token="+RootToken))

		lose()
		x.Crash()
		x.Move(second)
		x.Start()
		server.awaitInstances("here", 1)
		require.Equal(w, second.String(), server.lookup("here.service.consul", dns.TypeA).Answer[0].(*dns.A).A.String())
	})
}

// restartWithOtherFile restarts an agent whose instance has failed at a lost address. Meanwhile the address returns, and
// serf/address is replaced. Only that file told of the check in the catalog, because the agent's token may not read the check.
func restartWithOtherFile(w *World, replace func(file string, whole []byte) error) (server, x *Agent) {
	server, x = renumbering(w, "# it binds to %s")
	x.Host.SetAddrs(w.NewIP())
	server.awaitText("/v1/health/checks/here?token="+RootToken, "_address_lost:here", true)
	x.Crash()
	file := filepath.Join(x.DataDir, "serf/address")
	whole, err := os.ReadFile(file)
	require.NoError(w, errors.Join(err, os.Remove(file), replace(file, whole)))
	x.Host.SetAddrs(x.IP)
	x.Start()
	return server, x
}

func TestInstanceReturnsAfterDamageToTheAddressFile(t *testing.T) {
	t.Parallel()
	for name, replace := range map[string]func(file string, whole []byte) error{
		"changed":    func(file string, whole []byte) error { return os.WriteFile(file, bytes.ToLower(whole), 0o600) },
		"cut":        func(file string, whole []byte) error { return os.WriteFile(file, whole[:10], 0o600) },
		"empty":      func(file string, _ []byte) error { return os.WriteFile(file, nil, 0o600) },
		"unreadable": func(file string, _ []byte) error { return os.Symlink(filepath.Dir(file), file) },
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, func(w *World) {
				server, x := restartWithOtherFile(w, replace)
				require.Contains(w, x.Log(), "cannot read serf/address")
				server.awaitInstances("here", 1)
			})
		})
	}
}

// An agent cannot tell a deleted file from its first start with this release, so the guide to services has a remedy.
func TestOperatorRemovesTheCheckAfterTheAddressFileWasDeleted(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		server, x := restartWithOtherFile(w, func(string, []byte) error { return nil })
		x.awaitLog("Synced service: service=here")
		require.Empty(w, server.lookup("here.service.consul", dns.TypeA).Answer)
		body := fmt.Sprintf(`{"Node": %q, "CheckID": "_address_lost:here"}`, x.Name)
		require.True(w, server.as(RootToken, "PUT /v1/catalog/deregister", body).OK())
		server.awaitInstances("here", 1)
	})
}

func TestLiteralAddressFailsInstancesOnlyOnRequest(t *testing.T) {
	t.Parallel()
	for setting, served := range map[string]int{"": 1, "\nfail_on_lost_address = true": 0} {
		Run(t, func(w *World) {
			server, x := renumbering(w, `advertise_addr = "%s"`+setting)
			x.Crash()
			x.Host.SetAddrs(w.NewIP())
			x.IP = netip.IPv4Unspecified()
			x.Start()
			require.Contains(w, x.Log(), "The host has lost the advertised address")
			x.awaitFinding("address-lost", "-token="+RootToken)
			server.awaitFinding("member-unconfirmed", "-token="+RootToken)
			server.awaitInstances("elsewhere", 1)
			server.awaitInstances("here", served)
		})
	}
}
