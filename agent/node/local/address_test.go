package local

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// watchingAddress returns an agent that has seen its address, with three instances at that address and one elsewhere.
func watchingAddress(t *testing.T, fails bool) *world {
	cfg := testConfig()
	cfg.FailOnLostAddress = fails
	w := start(t, cfg)
	w.local.SeeAddress(0, true)
	require.Equal(t, &SavedAddress{Own: cfg.Address}, w.local.Output().Address)
	for name, address := range map[string]string{"web": "", "Db": "10.0.0.1", "mapped": "::ffff:10.0.0.1", "far": "10.0.0.2"} {
		w.do(w.local.AddService(0, ServiceDefinition{Name: name, Address: address}))
	}
	w.serve()
	return w
}

func (w *world) loseAddress() {
	w.local.SeeAddress(w.now, false)
	w.advance(addressGrace)
}

// servedInCatalog lists the instances without a critical check.
func (w *world) servedInCatalog() (ids []string) {
	w.serve()
	w.requireInSync()
	ids = sortedKeys(w.oracle.services)
	for _, c := range w.oracle.checks {
		ids = slices.DeleteFunc(ids, func(id string) bool {
			return strings.EqualFold(id, c.ServiceID) && c.Status == catalog.HealthCritical
		})
	}
	return ids
}

var allInstances, farInstance = []string{"db", "far", "mapped", "web"}, []string{"far"}

func TestInstancesAtALostAddressFailUntilItReturns(t *testing.T) {
	t.Parallel()
	w := watchingAddress(t, true)
	w.local.SeeAddress(w.now, false)
	w.advance(addressGrace - 1)
	w.local.SeeAddress(w.now, true)
	w.advance(time.Minute)
	require.Equal(t, allInstances, w.servedInCatalog(), "it was missing only briefly")

	w.loseAddress()
	require.Equal(t, farInstance, w.servedInCatalog())
	require.Contains(t, w.status(AddressCheckPrefix+"web"), "critical: The host has lost the address 10.0.0.1")
	w.local.SeeAddress(w.now, true)
	require.Equal(t, allInstances, w.servedInCatalog())
}

func TestNoClientBringsAnInstanceAtALostAddressBack(t *testing.T) {
	t.Parallel()
	const id = AddressCheckPrefix + "web"
	for name, change := range map[string]func(*State, time.Duration) error{
		"a new service": func(l *State, now time.Duration) error { return l.AddService(now, ServiceDefinition{Name: "new"}) },
		"all checks are replaced": func(l *State, now time.Duration) error {
			return l.AddServiceReplacingChecks(now, ServiceDefinition{Name: "web"})
		},
		"another letter case":  func(l *State, now time.Duration) error { return l.AddService(now, ServiceDefinition{Name: "WEB"}) },
		"the check is removed": func(l *State, now time.Duration) error { return l.RemoveCheck(now, id) },
		"the check is replaced": func(l *State, now time.Duration) error {
			return l.AddCheck(now, CheckDefinition{ID: id, Name: "n", TTL: time.Hour, Status: catalog.HealthPassing})
		},
		"a reload": func(l *State, now time.Duration) error {
			return l.LoadConfigServices(now, []ServiceDefinition{{Name: "web"}}, nil)
		},
	} {
		w := watchingAddress(t, true)
		w.loseAddress()
		w.do(change(w.local, w.now))
		for len(w.ops) > 0 {
			w.reply(0, delivered)
			for service := range w.oracle.services {
				c := w.oracle.checks[AddressCheckPrefix+service]
				require.True(t, service == "far" || c != nil && c.Status == catalog.HealthCritical, "%s: %s", name, service)
			}
		}
		require.Equal(t, farInstance, w.servedInCatalog(), name)
		saved := w.persisted()
		require.Empty(t, slices.Concat(saved.Checks, saved.Standby.Checks), "%s: a rollback would restore the check", name)
	}
}

func TestInstanceThatMovesAwayFromALostAddressIsServed(t *testing.T) {
	t.Parallel()
	w := watchingAddress(t, true)
	w.loseAddress()
	w.do(w.local.AddService(w.now, ServiceDefinition{Name: "web", Address: "10.0.0.3"}))
	w.do(w.local.AddService(w.now, ServiceDefinition{Name: "Db",
		TaggedAddresses: map[string]catalog.ServiceAddress{"lan_ipv4": {Address: "10.0.0.4"}}}))
	require.Equal(t, []string{"db", "far", "web"}, w.servedInCatalog())
}

func TestProbeShowsThatAMissingAddressWorks(t *testing.T) {
	t.Parallel()
	w := watchingAddress(t, true)
	w.local.SeeAddress(w.now, false)
	w.local.Probed(w.now)
	w.advance(addressGrace)
	require.Equal(t, farInstance, w.servedInCatalog(), "that probe may have arrived before the loss")

	w.local.Probed(w.now)
	require.Equal(t, allInstances, w.servedInCatalog())
	w.advance(probeSpan)
	w.local.Probed(w.now)
	require.Empty(t, w.local.out.Address.Own)
	w.advance(time.Minute)
	require.Equal(t, allInstances, w.servedInCatalog())
}

// The driver does not see an address that comes back for less than a second.
func TestProbesDuringABriefReturnDoNotEndTheWatch(t *testing.T) {
	t.Parallel()
	w := watchingAddress(t, true)
	w.loseAddress()
	for range 2 {
		w.local.Probed(w.now)
		w.advance(probeLag)
		w.local.Probed(w.now)
		w.advance(time.Minute)
		require.Equal(t, farInstance, w.servedInCatalog())
	}
}

func TestStartFailsInstancesOnlyAtAnAddressThatTheHostHad(t *testing.T) {
	t.Parallel()
	for had, want := range map[string][]string{"10.0.0.1": farInstance, "10.0.0.9": allInstances, "": allInstances} {
		cfg := testConfig()
		cfg.SavedAddress.Own, cfg.FailOnLostAddress = had, true
		w := newWorld(t, cfg, 1)
		w.local.SeeAddress(0, false)
		w.local.Restore(0, watchingAddress(t, true).persisted())
		require.Equal(t, want, w.servedInCatalog())
		w.advance(time.Minute)
		require.Equal(t, want, w.servedInCatalog())
	}
}

func TestLossOfAFloatingAddressIsOnlyLogged(t *testing.T) {
	t.Parallel()
	w := watchingAddress(t, false)
	w.loseAddress()
	require.Equal(t, allInstances, w.servedInCatalog())
	require.Contains(t, w.logs[len(w.logs)-1].Message, "fail_on_lost_address is off")
}

func TestAddressCheckHasTheTokenOfItsService(t *testing.T) {
	t.Parallel()
	w := watchingAddress(t, true)
	w.local.SetTokens(w.now, Tokens{Agent: "agent", Configured: "files", Default: "default"})
	w.do(w.local.LoadConfigServices(w.now, []ServiceDefinition{{Name: "filed"}, {Name: "own", Token: []byte("own")}}, nil))
	w.loseAddress()
	for service, want := range map[key]string{"filed": "files", "own": "own", "web": "default"} {
		tokens := w.local.tokensToUpdate(w.local.check(AddressCheckPrefix + service))
		require.Equal(t, want, tokens[0])
		require.Contains(t, tokens, "agent", "a revoked token must not keep the instance in DNS")
	}
}

func TestLocalAliasIgnoresALostAddress(t *testing.T) {
	t.Parallel()
	w := watchingAddress(t, true)
	w.do(w.local.AddCheck(w.now, CheckDefinition{Name: "alias", ServiceID: "far", AliasService: "web"}))
	w.loseAddress()
	require.Equal(t, farInstance, w.servedInCatalog())
}

func TestAgentRemembersItsAddressChecksUntilTheyAreRemoved(t *testing.T) {
	t.Parallel()
	w := watchingAddress(t, true)
	w.loseAddress()
	w.local.SeeAddress(w.now, true)
	require.True(t, w.local.address.saved.Checks)
	w.serve()
	require.False(t, w.local.address.saved.Checks)
}
