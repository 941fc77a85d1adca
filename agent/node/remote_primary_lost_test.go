package node

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/clusterid"
	"concord/agent/node/local"
	"concord/agent/node/machine/machinetest"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
)

// emptied is a federation whose primary has lost the records numbered 1, and the permissions of its anonymous token.
type emptied struct {
	*abroad
	lost               clusterid.ID
	volume             host
	primary, secondary *machinetest.Archive
}

// withEmptiedPrimary runs a test with replicated tokens, and with cached ones.
func withEmptiedPrimary(t *testing.T, test func(*testing.T, *emptied)) {
	t.Parallel()
	for _, tokens := range []bool{false, true} {
		t.Run(fmt.Sprint("tokens=", tokens), func(t *testing.T) {
			t.Parallel()
			e := &emptied{abroad: newAbroad(t, func(c *ACLConfig) { c.CopyTokens, c.GuestTTL = tokens, 2*time.Second })}
			e.join()
			e.create(1)
			e.write(&catalog.WriteToken{Token: catalog.Token{AccessorID: catalog.AnonymousID,
				Grants: catalog.Grants{Policies: []catalog.Link{{ID: acl.ManagementID}}}}})
			e.requireRecords(1)
			e.lost, e.volume, e.primary, e.secondary = e.home.Cluster(), *e.home, e.home.archive(), e.boss().archive()
			e.rebuild()
			e.requireRecords(1)
			require.Equal(t, e.lost, e.boss().server.led.Primary.Lost())
			test(t, e)
		})
	}
}

// create writes an entry, a policy, a role and a token with a number into the primary.
func (e *emptied) create(i int) {
	name := fmt.Sprint("record", i)
	e.write(&catalog.WriteConfigEntry{Entry: catalog.ConfigEntry{Kind: "service-defaults", Name: name,
		Text: fmt.Sprintf(`{"Kind":"service-defaults","Name":%q}`, name)}})
	e.createGrants(numberedID(i), name)
	e.make(e.home, i, false)
}

func (e *emptied) createGrants(id, name string) {
	e.write(&catalog.WritePolicy{Create: true, Policy: catalog.Policy{ID: id, Name: name, Compiled: acl.NewRules()}})
	e.write(&catalog.WriteRole{Create: true, Role: catalog.Role{ID: id, Name: name}})
}

func (e *emptied) remove(i int) {
	e.write(&catalog.DeleteConfigEntry{Kind: "service-defaults", Name: fmt.Sprint("record", i)})
	e.write(&catalog.DeletePolicy{ID: numberedID(i)})
	e.write(&catalog.DeleteRole{ID: numberedID(i)})
	e.write(&catalog.DeleteToken{AccessorID: fmt.Sprintf("%08x-0000-4000-8000-00000000000a", i)})
}

// requireRecords lets replication settle. The secondary must then have the records with some numbers, and no others.
func (e *emptied) requireRecords(numbers ...int) {
	e.t.Helper()
	e.until("a leader", func() bool { return e.boss() != nil })
	e.pass(8 * time.Second)
	h, found := e.boss(), map[string][]int{}
	entries := fmt.Sprint(e.replicas(h))
	for i := 1; i <= 3; i++ {
		name := fmt.Sprint("record", i)
		for kind, has := range map[string]bool{
			"entry":  strings.Contains(entries, name),
			"policy": len(h.records(&catalog.PoliciesQuery{Name: name}).([]*catalog.Policy)) > 0,
			"role":   len(h.records(&catalog.RolesQuery{Name: name}).([]*catalog.Role)) > 0,
			"token":  writesAs(h, fmt.Sprintf("%08x-0000-4000-8000-00000000000b", i)) == "OK",
		} {
			if has {
				found[kind] = append(found[kind], i)
			}
		}
	}
	for _, kind := range []string{"entry", "policy", "role", "token"} {
		require.Equal(e.t, numbers, found[kind], kind)
	}
}

// requireOver demands that no server of the secondary keeps anything.
func (e *emptied) requireOver() {
	e.equalWithin(time.Second)
	for _, h := range e.here {
		require.Empty(e.t, h.server.led.Primary.Lost())
	}
}

func (h *host) giveUp(lost clusterid.ID) {
	h.cfg.Replaces = lost
	require.NoError(h.c.t, h.Reload(h.cfg))
	h.Drain()
}

// rejoin is what retry_join_wan does after a restart.
func (e *emptied) rejoin() {
	e.until("a leader", func() bool { return e.boss() != nil })
	e.join()
}

func TestSecondaryKeepsWhatItsPrimaryHasLost(t *testing.T) {
	withEmptiedPrimary(t, func(t *testing.T, e *emptied) {
		e.create(2)
		e.create(3)
		e.requireRecords(1, 2, 3)
		e.boss().crash()
		e.remove(2)
		e.requireRecords(1, 3)

		for _, h := range e.here {
			h.crash()
		}
		e.remove(3)
		for _, h := range e.here {
			h.reboot()
			h.WithAgent(func(now time.Duration, l *local.State) {
				l.SetTokens(now, local.Tokens{Replication: catalog.Fingerprint(loginRoot)})
			})
		}
		e.rejoin()
		e.requireRecords(1)

		e.create(2)
		e.boss().restore(e.secondary)
		e.requireRecords(1, 2)

		stray := &catalog.CopyConfigEntries{More: true}
		stray.Entries = []catalog.ConfigEntry{textEntry("stray")}
		require.True(t, e.boss().ask(&wire.Request{Trusted: true, Command: wire.AppendCommand(nil, stray)}).Result.OK)
		e.pass(checkInterval)
		e.requireRecords(1, 2)
		require.NotContains(t, fmt.Sprint(e.replicas(e.boss())), "stray", "the periodic comparison goes on")
		require.Equal(t, "OK", writesAs(e.boss(), catalog.AnonymousSecret))

		e.home.restore(e.primary)
		e.requireRecords(1)
		e.requireOver()
	})
}

// The new primary's records are equal to the kept ones.
func TestNewPrimaryDeletesWhatItHasOverwritten(t *testing.T) {
	withEmptiedPrimary(t, func(_ *testing.T, e *emptied) {
		e.create(1)
		e.requireRecords(1)
		e.boss().crash()
		e.remove(1)
		e.requireRecords()
	})
}

func TestKeptGrantsOutlastTheirNamesakes(t *testing.T) {
	withEmptiedPrimary(t, func(_ *testing.T, e *emptied) {
		e.createGrants(numberedID(2), "record1")
		e.requireRecords(1)
		e.home.restore(e.primary)
		e.requireRecords(1)
		e.requireOver()
	})
}

func TestPrimaryIsEmptiedTwice(t *testing.T) {
	withEmptiedPrimary(t, func(t *testing.T, e *emptied) {
		e.create(2)
		e.requireRecords(1, 2)
		e.rebuild()
		e.home.giveUp("0123456789abcdef") // left from an earlier rebuild
		e.requireRecords(1, 2)
		e.home.giveUp(e.lost)
		e.requireRecords()
		e.home.giveUp("")
		e.requireRecords()
		e.requireOver()
		require.Contains(t, writesAs(e.boss(), catalog.AnonymousSecret), "Permission denied")
	})
}

func TestSecondaryFollowsAnEphemeralPrimary(t *testing.T) {
	withEmptiedPrimary(t, func(_ *testing.T, e *emptied) {
		e.requireRecords(1)
		e.home.giveUp(clusterid.Any)
		e.requireRecords()
		e.requireOver()
	})
}

func TestEmptyPrimaryDeniesTheReplicationToken(t *testing.T) {
	withEmptiedPrimary(t, func(t *testing.T, e *emptied) {
		e.create(2)
		e.requireRecords(1, 2)
		e.home.cfg.ACL.InitialManagement = ""
		e.rebuild()
		e.requireRecords(1, 2)
		require.Contains(t, e.boss().server.led.ACLReplica.Status().Error, notFound)
		e.home.restore(e.primary)
		e.requireRecords(1)
		e.requireOver()
	})
}

func TestVolumeOfThePrimaryComesBack(t *testing.T) {
	withEmptiedPrimary(t, func(_ *testing.T, e *emptied) {
		e.create(2)
		e.requireRecords(1, 2)
		e.home.crash()
		e.home.logs, e.home.state, e.home.files = e.volume.logs, e.volume.state, e.volume.files
		e.home.reboot()
		e.rejoin()
		e.within(2*time.Minute, "the former primary", func() bool { return e.boss().server.led.Primary.Lost() == "" })
		e.requireRecords(1)
		e.requireOver()
	})
}

func TestAnotherPrimaryDatacenterIsAFirstContact(t *testing.T) {
	withEmptiedPrimary(t, func(t *testing.T, e *emptied) {
		h := e.here[0]
		h.crash()
		h.cfg.ACL.Primary = "dc3"
		h.reboot()
		e.pass(2 * checkupInterval)
		require.Zero(t, h.identity.Primary)

		h.crash()
		h.cfg.ACL.Primary = "dc1"
		h.cfg.Affiliation.Primary = wire.Primary{} // as at a new server
		h.restart()
		e.within(10*time.Second, "it learns from the others", func() bool { return h.server.led.Primary.Lost() == e.lost })
	})
}
