package authority

import (
	"crypto/x509"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/ca"
)

func (f *fakeVault) change(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

// made counts the keys and issuers of a mount.
func (f *fakeVault) made(mount string) (n [2]int) {
	f.change(func() {
		if m := f.mounts[mount]; m != nil {
			n = [2]int{m.keys, len(m.pairs)}
		}
	})
	return n
}

// replaceRoot does what Vault's root/rotate and root/replace do.
func (f *fakeVault) replaceRoot(t *testing.T) {
	_, pair, err := ca.New(ca.Root{CommonName: "next", Valid: 5 * year}, time.Now())
	require.NoError(t, err)
	f.change(func() { f.mounts["mesh-root"].pairs["next"], f.mounts["mesh-root"].first = pair, "next" })
}

// finds makes the leader check, and waits for a finding. An empty reason means that all is well.
func (c *cluster) finds(t *testing.T, cannotSign bool, reason string) {
	t.Helper()
	signal(c.keeper.wake)
	require.Eventually(t, func() bool {
		got, ok := c.trouble.Load().(wire.CATrouble)
		return ok && got.CannotSign == cannotSign && strings.Contains(got.Reason, reason) && (got.Reason == "") == (reason == "")
	}, 20*time.Second, 5*time.Millisecond, reason)
}

func (c *cluster) signs(t *testing.T, trusted ...*catalog.Root) {
	t.Helper()
	leaf, _, err := c.leafs(t).Get(t.Context(), "", "web", 0, 0)
	require.NoError(t, err)
	requireTrusted(t, leaf, trusted...)
}

func (c *cluster) authority(t *testing.T) *catalog.Authority {
	c.roots(t)
	a, _, err := c.keeper.current(t.Context())
	require.NoError(t, err)
	return a
}

func withVault(t *testing.T, address, token string) *cluster {
	c := newCluster(t, Config{Datacenter: "dc1", Provider: Vault, Settings: inVaultAt(address, token)}, nil)
	c.roots(t)
	return c
}

// asConsulSaves are the records of a CA in Vault as Consul's snapshot has them, with other settings.
func asConsulSaves(a *catalog.Authority, settings object) []catalog.Portable {
	config := *a.Config
	config.Config, _ = Initial(settings)
	return []catalog.Portable{&config, activeOf(a.Roots)}
}

func TestRepairOfConsulsSettings(t *testing.T) {
	t.Parallel()
	_, address := startFakeVault(t)
	consul := withVault(t, address, "good")
	a, root := consul.authority(t), consul.roots(t)[0]
	login := func(method object) object {
		s := inVaultAt(address, "")
		s["AuthMethod"] = method
		return s
	}
	for reason, settings := range map[string]object{
		"permission denied": inVaultAt(address, "revoked"),
		"is neither below":  login(object{"Type": "approle", "Params": object{"role_id_file_path": "/etc/role"}}),
		"is not supported":  login(object{"Type": "userpass"}),
	} {
		for _, dc := range []string{"dc1", "dc2"} {
			restored := func() *cluster {
				c := newCluster(t, Config{Datacenter: dc, Primary: "dc1"}, consul, asConsulSaves(a, settings)...)
				c.finds(t, true, reason)
				return c
			}
			c := restored()
			require.Empty(t, c.useProvider(Vault, inVaultAt(address, "good"), false), reason)
			c.signs(t, root)
			c.finds(t, false, "")

			c = restored()
			if dc == "dc1" {
				require.Contains(t, c.useProvider(BuiltIn, object{}, false), "with ForceWithoutCrossSigning", reason)
			}
			require.Empty(t, c.useProvider(BuiltIn, object{}, dc == "dc1"), reason)
			c.signs(t, activeOf(c.roots(t)))
			require.Equal(t, root.ExternalTrustDomain, activeOf(c.roots(t)).ExternalTrustDomain)
			c.finds(t, false, "")
		}
	}
}

func TestTheCheckReplacesARevokedToken(t *testing.T) {
	t.Parallel()
	f, address := startFakeVault(t)
	settings := inVaultAt(address, "")
	settings["AuthMethod"] = object{"Type": "approle", "Params": object{"role_id": "role", "secret_id": "secret"}}
	c := newCluster(t, Config{Datacenter: "dc1", Provider: Vault, Settings: settings}, nil)
	a := c.authority(t)
	p, _, err := c.keeper.configured(a.Config)
	require.NoError(t, err)
	f.change(func() { clear(f.tokens) })
	require.NoError(t, p.probe(t.Context(), a))
}

func TestRepairOfANewCluster(t *testing.T) {
	t.Parallel()
	_, address := startFakeVault(t)
	wrong := Config{Datacenter: "dc1", Provider: Vault, Settings: inVaultAt(address, "revoked", "cluster_id", "mine")}
	c := newCluster(t, wrong, nil)
	wrong.Datacenter, wrong.Primary = "dc2", "dc1"
	second := newCluster(t, wrong, c)
	c.finds(t, true, "permission denied")
	require.Empty(t, c.useProvider(Vault, inVaultAt(address, "good"), false))
	require.Equal(t, "mine", c.roots(t)[0].ExternalTrustDomain)
	c.signs(t, c.roots(t)...)
	second.finds(t, true, "permission denied")
	require.Empty(t, second.useProvider(BuiltIn, object{}, false))
	second.signs(t, c.roots(t)...)
}

func TestRepairOfARunningCA(t *testing.T) {
	t.Parallel()
	f, address := startFakeVault(t)
	c := withVault(t, address, "good")
	root := c.roots(t)[0]
	f.change(func() { f.down = true })
	c.finds(t, true, "Vault is sealed")
	f.change(func() { f.down = false })
	c.finds(t, false, "")

	f.change(func() { f.tokens = map[string]int{"new": 0} })
	c.finds(t, true, "permission denied")
	require.Empty(t, c.useProvider(Vault, inVaultAt(address, "new"), false))
	c.finds(t, false, "")
	require.Equal(t, [2]int{1, 1}, f.made("mesh-between"), "the key was still good")

	f.change(func() { clear(f.mounts["mesh-between"].pairs) })
	c.finds(t, true, "Vault refuses")
	require.Empty(t, c.useProvider(Vault, inVaultAt(address, "new"), false))
	c.signs(t, root)
	c.finds(t, false, "")
}

// While Vault has another root, leaves are signed, and no attempt to get an intermediate leaves anything behind.
func TestRootReplacedInVault(t *testing.T) {
	t.Parallel()
	f, address := startFakeVault(t)
	c := withVault(t, address, "good")
	a, root := c.authority(t), c.roots(t)[0]
	f.replaceRoot(t)
	c.finds(t, false, errOtherRoot.Error())
	c.signs(t, root)

	p, s, err := c.keeper.configured(a.Config)
	require.NoError(t, err)
	require.ErrorIs(t, c.keeper.rotate(t.Context(), a, a.Config, p, s), errOtherRoot)
	restored := newCluster(t, Config{Datacenter: "dc1"}, nil, a.Config, root)
	restored.finds(t, true, errOtherRoot.Error())
	require.Equal(t, [2]int{1, 1}, f.made("mesh-between"))

	second := newCluster(t, Config{Datacenter: "dc2", Primary: "dc1", Provider: Vault,
		Settings: inVaultAt(address, "good", "IntermediatePKIPath", "second")}, c)
	for range 3 {
		second.trouble.Store(wire.CATrouble{})
		second.finds(t, true, errOtherRoot.Error())
	}
	require.Equal(t, [2]int{1, 0}, f.made("second"))

	f.change(func() { f.mounts["mesh-root"].first = "root" })
	c.finds(t, false, "")
	second.finds(t, false, "")
	second.signs(t, root)

	f.replaceRoot(t)
	require.Empty(t, c.useProvider(Vault, inVaultAt(address, "good"), true))
	require.NotEqual(t, root.ID, activeOf(c.roots(t)).ID)
	c.signs(t, activeOf(c.roots(t)))
	c.finds(t, false, "")
}

// The remedy for an intermediate that has run out is the remedy for its renewal, which needs no new root.
func TestAnExpiredIntermediateNamesWhyItIsNotRenewed(t *testing.T) {
	t.Parallel()
	got := (&health{sign: ca.ErrOutlived, renew: errOtherRoot}).trouble()
	require.True(t, got.CannotSign)
	require.Contains(t, got.Reason, errOtherRoot.Error())
	require.NotContains(t, got.Reason, ca.ErrOutlived.Error())
	require.Equal(t, ca.ErrOutlived.Error(), (&health{sign: ca.ErrOutlived}).trouble().Reason)
}

// A rehearsal must not found a root in a Vault that lacks the snapshot's.
func TestRestoreBesideAnEmptyVault(t *testing.T) {
	t.Parallel()
	_, address := startFakeVault(t)
	empty, other := startFakeVault(t)
	a := withVault(t, address, "good").authority(t)
	c := newCluster(t, Config{Datacenter: "dc1"}, nil, asConsulSaves(a, inVaultAt(other, "good"))...)
	c.finds(t, true, "mesh-root/cert/ca")
	empty.change(func() { require.Empty(t, empty.mounts) })
}

func TestAnUnusableRootCostsOneKey(t *testing.T) {
	t.Parallel()
	f, address := startFakeVault(t)
	root := foreign(t, nil, func(c *x509.Certificate) { c.PermittedURIDomains = []string{"example.org"} })
	f.mounts["mesh-root"] = &fakeMount{first: "root", max: year, pairs: map[string]ca.Pair{
		"root": {Cert: []byte(root["RootCert"].(string)), Key: []byte(root["PrivateKey"].(string))}}}
	c := newCluster(t, Config{Datacenter: "dc1", Provider: Vault, Settings: inVaultAt(address, "good")}, nil)
	for range 3 {
		c.trouble.Store(wire.CATrouble{})
		c.finds(t, true, "is not permitted")
	}
	require.Equal(t, [2]int{1, 1}, f.made("mesh-between"))
}

// Nobody asks for a certificate, and the token has less time left than the timer's interval.
func TestANewLeaderRenewsTheToken(t *testing.T) {
	t.Parallel()
	f, address := startFakeVault(t)
	a := withVault(t, address, "good").authority(t)
	f.change(func() { f.tokens["short"] = 1 })
	var leads atomic.Bool
	var asked atomic.Int32
	newCluster(t, Config{Datacenter: "dc1", Leads: func() bool {
		defer asked.Add(1)
		return leads.Load()
	}}, nil, append(asConsulSaves(a, inVaultAt(address, "short")), a)...)
	require.Eventually(t, func() bool { return asked.Load() >= 3 }, 20*time.Second, time.Millisecond)
	leads.Store(true)
	require.Eventually(t, func() (renewed bool) {
		f.change(func() { renewed = f.renewed > 0 })
		return renewed
	}, followEvery/2, 5*time.Millisecond)
}
