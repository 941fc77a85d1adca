package node

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/duty"
	"concord/agent/node/local"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
	"concord/swim"
)

// abroad is a datacenter without copies of tokens, and a server of the primary one.
type abroad struct {
	*cluster
	home *host
	here []*host
}

func newAbroad(t *testing.T, settings ...func(*ACLConfig)) *abroad {
	configure := func(cfg *Config) {
		cfg.ACL = ACLConfig{Enabled: true, Primary: "dc1", InitialManagement: loginRoot}
		for _, set := range settings {
			set(&cfg.ACL)
		}
		cfg.WAN.Swim.Addr = netip.AddrPortFrom(cfg.LAN.Swim.Addr.Addr(), 8302)
	}
	c := newClusterOf(t, 1, 0, configure)
	a := &abroad{cluster: c, home: c.hosts[0]}
	for range 3 {
		h := c.start(true, func(cfg *Config) {
			cfg.Datacenter, cfg.Expect = "dc2", 3
			configure(cfg)
		})
		h.WithAgent(func(now time.Duration, l *local.State) {
			l.SetTokens(now, local.Tokens{Replication: catalog.Fingerprint(loginRoot)})
		})
		if len(a.here) > 0 {
			h.Join([]netip.AddrPort{a.here[0].cfg.LAN.Swim.Addr}, func(swim.JoinResult) {})
			h.Drain()
		}
		a.here = append(a.here, h)
	}
	a.until("the other datacenter has a leader", func() bool { return a.boss() != nil })
	return a
}

// boss is the leader of the other datacenter.
func (a *abroad) boss() *host {
	i := slices.IndexFunc(a.here, func(h *host) bool { return !h.down && h.server.leads() })
	if i < 0 {
		return nil
	}
	return a.here[i]
}

func (a *abroad) join() {
	require.NoError(a.t, a.boss().JoinWAN([]netip.AddrPort{a.home.cfg.WAN.Swim.Addr}, func(swim.JoinResult) {}))
	a.boss().Drain()
	a.until("policies are copied", func() bool {
		return a.boss() != nil && a.boss().server.led.ACLReplica.Status().Index > 0
	})
}

// make writes a token, which may do everything in the primary datacenter, and returns its secret.
func (a *abroad) make(at *host, i int, local bool) (accessor, secret string) {
	accessor = fmt.Sprintf("%08x-0000-4000-8000-00000000000a", i)
	secret = fmt.Sprintf("%08x-0000-4000-8000-00000000000b", i)
	grants := catalog.Grants{Policies: []catalog.Link{{ID: acl.ManagementID}}}
	if at != a.home { // it may have no policies yet
		grants = catalog.Grants{ServiceIdentities: []catalog.ServiceIdentity{{ServiceName: "web"}}}
	}
	token := catalog.Token{AccessorID: accessor, SecretID: secret, Local: local, CreateTime: time.Unix(1, 0),
		Grants: grants}
	var write catalog.Command = &catalog.WriteToken{Create: true, Token: token}
	if at != a.home && !local { // a stray one, as earlier releases wrote them
		write = &catalog.CopyACL{Part: true, ACLChanges: catalog.ACLChanges{Tokens: []catalog.Token{token}}}
	}
	resp := at.ask(&wire.Request{Trusted: true, Command: wire.AppendCommand(nil, write)})
	require.Equal(a.t, wire.OK, resp.Code, resp.Err)
	require.Empty(a.t, resp.Result.Err)
	return accessor, secret
}

// write changes the primary datacenter.
func (a *abroad) write(cmd catalog.Command) {
	resp := a.home.ask(&wire.Request{Trusted: true, Command: wire.AppendCommand(nil, cmd)})
	require.Equal(a.t, wire.OK, resp.Code, resp.Err)
	require.Empty(a.t, resp.Result.Err)
}

func readsAs(h *host, secret string, level wire.Consistency) string {
	resp := h.ask(&wire.Request{Token: catalog.Fingerprint(secret),
		Read: &wire.Read{Query: &catalog.NodesQuery{}, Consistency: level}})
	return map[bool]string{true: "OK"}[resp.Code == wire.OK] + resp.Err
}

func writesAs(h *host, secret string) string {
	resp := h.ask(&wire.Request{Token: catalog.Fingerprint(secret),
		Command: wire.AppendCommand(nil, &catalog.KVWrite{Op: catalog.KVSet, Key: "a"})})
	return map[bool]string{true: "OK"}[resp.Code == wire.OK] + resp.Err
}

// A datacenter asks the primary one for tokens that it does not know, whichever server a client uses.
func TestTokensOfThePrimaryDatacenterCount(t *testing.T) {
	t.Parallel()
	a := newAbroad(t)
	a.join()
	for i, h := range a.here {
		_, secret := a.make(a.home, 10*i, false)
		require.Equal(t, "OK", writesAs(h, secret))
		for j, level := range []wire.Consistency{wire.Default, wire.Stale, wire.Consistent} {
			_, secret := a.make(a.home, 10*i+j+1, false)
			require.Equal(t, "OK", readsAs(h, secret, level), "%s %v", h.cfg.Name, level)
		}
		_, local := a.make(a.home, 10*i+9, true)
		require.Equal(t, "ACL not found", readsAs(h, local, wire.Default), "a local token of the primary datacenter")
		require.Equal(t, "ACL not found", readsAs(h, "dddddddd-0000-4000-8000-00000000000d", wire.Default))
		require.Equal(t, "ACL not found", writesAs(h, "dddddddd-0000-4000-8000-00000000000d"))
	}
}

// Guests end soon after their tokens, and stay while the primary datacenter cannot be reached. Local tokens are
// never touched.
func TestGuestsFollowTheirTokens(t *testing.T) {
	t.Parallel()
	a := newAbroad(t)
	_, own := a.make(a.boss(), 1, true)
	_, stray := a.make(a.boss(), 4, false)
	require.Equal(t, "OK", readsAs(a.boss(), stray, wire.Default), "a token that this datacenter made when it was alone")
	_, early := a.make(a.home, 2, false)
	require.Contains(t, readsAs(a.boss(), early, wire.Default), "could not resolve it in the primary datacenter: No path to datacenter")
	a.join()
	a.pass(duty.RefusalTTL)
	require.Equal(t, "OK", readsAs(a.boss(), early, wire.Default))

	accessor, brief := a.make(a.home, 3, false)
	require.Equal(t, "OK", writesAs(a.here[1], brief))
	a.write(&catalog.DeleteToken{AccessorID: accessor})
	a.pass(a.home.cfg.ACL.GuestTTL + time.Second)
	require.Equal(t, "ACL not found", readsAs(a.here[1], brief, wire.Stale))
	require.Equal(t, "ACL not found", readsAs(a.here[1], stray, wire.Stale))

	a.home.crash()
	for range 4 {
		a.ahead += 32 * time.Hour
		a.pass(10 * time.Second)
	}
	for _, secret := range []string{own, early} {
		require.Equal(t, "OK", readsAs(a.here[2], secret, wire.Default), "the primary datacenter is down")
	}
}

// A token that was deleted ends within acl.token_ttl, and with acl.down_policy = "deny" all tokens of the primary
// datacenter do once it is away for as long.
func TestGuestsEndInTime(t *testing.T) {
	t.Parallel()
	const ttl = 5 * time.Second
	for _, deny := range []bool{false, true} {
		t.Run(fmt.Sprint("deny ", deny), func(t *testing.T) {
			t.Parallel()
			a := newAbroad(t, func(c *ACLConfig) { c.GuestTTL, c.EndGuests = ttl, deny })
			_, own := a.make(a.boss(), 1, true)
			a.join()
			brief, gone := a.make(a.home, 2, false)
			_, stays := a.make(a.home, 3, false)
			nobody := catalog.Token{AccessorID: catalog.AnonymousID, Grants: catalog.Grants{
				Policies: []catalog.Link{{ID: acl.ManagementID}}}}
			a.write(&catalog.WriteToken{Token: nobody})
			a.pass(ttl + time.Second)
			all := func(want, secret string) {
				t.Helper()
				for _, h := range a.here {
					require.Contains(t, readsAs(h, secret, wire.Stale), want)
					require.Contains(t, writesAs(h, secret), want)
				}
			}
			all("OK", gone)
			a.write(&catalog.DeleteToken{AccessorID: brief})
			a.pass(ttl + time.Second)
			all("ACL not found", gone)
			for range 4 { // quiet times do not end the others
				a.pass(ttl)
				all("OK", stays)
				all("OK", "")
			}

			a.home.crash()
			a.pass(ttl + time.Second)
			if deny {
				all("Permission denied: this datacenter does not know the token, and could not resolve it", stays)
				require.Contains(t, writesAs(a.boss(), ""), "Permission denied: anonymous token lacks")
			} else {
				all("OK", stays)
				all("OK", "")
			}
			require.Equal(t, "OK", readsAs(a.boss(), own, wire.Default))

			a.home.restart()
			a.until("the tokens count again", func() bool {
				return writesAs(a.here[0], stays) == "OK" && writesAs(a.here[1], "") == "OK"
			})
		})
	}
}

// Strangers cannot make a datacenter ask the primary one without end.
func TestStrangersDoNotFloodThePrimaryDatacenter(t *testing.T) {
	t.Parallel()
	a := newAbroad(t)
	a.join()
	boss, asked := a.boss(), 0
	send := func(secret string) {
		boss.token++
		boss.OnRequest(boss.token, &wire.Request{Token: catalog.Fingerprint(secret),
			Read: &wire.Read{Query: &catalog.NodesQuery{}}})
	}
	for i := range 10 * maxLookups {
		send(fmt.Sprint("stranger ", i))
		send("always the same")
	}
	a.until("all have an answer", func() bool {
		asked = max(asked, len(boss.server.lookups.waiting))
		return len(boss.answers) == int(boss.token)
	})
	require.LessOrEqual(t, asked, maxLookups)
	count := map[string]int{}
	for _, resp := range boss.answers {
		count[resp.Err]++
	}
	require.Greater(t, count["ACL not found"], 10*maxLookups, count)
}

// A follower waits until it has what the leader has fetched. The leader tells it an index of the catalog, not of Raft.
func TestGuestsAtFollowersAfterARestore(t *testing.T) {
	t.Parallel()
	a := newAbroad(t)
	a.join()
	a.boss().leap()
	a.pass(5 * time.Second)
	for i, h := range a.here {
		_, secret := a.make(a.home, i+1, false)
		require.Equal(t, "OK", readsAs(h, secret, wire.Stale), h.cfg.Name)
	}
}

// Replicas follow their tokens after the replication of tokens has ended, unless the primary has lost its data.
func TestFormerReplicasFollowTheirTokens(t *testing.T) {
	t.Parallel()
	for name, replication := range map[string]string{"turned off": loginRoot, "rejected": numberedID(999)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := newAbroad(t, func(c *ACLConfig) { c.CopyTokens, c.GuestTTL = true, MinGuestTTL })
			var accessors, secrets [70]string
			for i := range secrets {
				accessors[i], secrets[i] = a.make(a.home, i+1, false)
			}
			a.join()
			for _, h := range a.here {
				h.crash()
				h.cfg.ACL.CopyTokens = replication != loginRoot
				h.reboot()
				h.replicateWith(replication)
			}
			a.until("a leader", func() bool { return a.boss() != nil })
			require.NoError(t, a.boss().JoinWAN([]netip.AddrPort{a.home.cfg.WAN.Swim.Addr}, func(swim.JoinResult) {}))
			a.boss().Drain()
			a.pass(2 * MinGuestTTL)

			a.write(&catalog.DeleteToken{AccessorID: accessors[0]})
			a.write(&catalog.WriteToken{Token: catalog.Token{AccessorID: accessors[1]}})
			a.pass(MinGuestTTL)
			for _, h := range a.here {
				require.Equal(t, "ACL not found", writesAs(h, secrets[0]))
				require.Contains(t, writesAs(h, secrets[1]), "Permission denied")
			}
			a.rebuild()
			a.until("the loss is known", func() bool { return a.boss().server.led.Primary.Lost() != "" })
			a.pass(2 * MinGuestTTL)
			require.Equal(t, "OK", writesAs(a.boss(), secrets[2]))
		})
	}
}

// With down_policy deny, only a secondary in which no server replicates tokens gives its replicas up.
func TestReplicasOutlastASilentPrimary(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		replication string
		replicating int // servers
	}{
		"no token": {"", 3}, "a wrong token": {numberedID(999), 3}, "a valid token": {loginRoot, 3},
		"one server replicates": {loginRoot, 1}, "no server replicates": {loginRoot, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := newAbroad(t, func(c *ACLConfig) { c.CopyTokens, c.GuestTTL, c.EndGuests = true, MinGuestTTL, true })
			_, secret := a.make(a.home, 1, false)
			a.join()
			restart := func(h *host) {
				h.crash()
				h.cfg.ACL.CopyTokens = slices.Index(a.here, h) < x.replicating
				h.reboot()
				h.replicateWith(x.replication)
				h.Join([]netip.AddrPort{a.here[0].cfg.LAN.Swim.Addr, a.here[1].cfg.LAN.Swim.Addr}, func(swim.JoinResult) {})
				h.Drain()
				a.until("a leader", func() bool { return a.boss() != nil })
			}
			for _, h := range a.here {
				restart(h)
			}
			require.NoError(t, a.boss().JoinWAN([]netip.AddrPort{a.home.cfg.WAN.Swim.Addr}, func(swim.JoinResult) {}))
			a.boss().Drain()
			a.pass(5 * MinGuestTTL) // The primary rejects a wrong token.
			a.home.crash()
			works := func() {
				t.Helper()
				a.pass(5 * MinGuestTTL)
				for _, h := range a.here {
					require.Equal(t, x.replicating > 0, writesAs(h, secret) == "OK", h.cfg.Name)
				}
			}
			for led := map[*host]bool{}; len(led) < 2; restart(a.boss()) { // So one leads that does not replicate.
				works()
				led[a.boss()] = true
			}
			for _, h := range a.here {
				h.cfg.ACL.Primary = "dc2"
				restart(h)
			}
			works()
		})
	}
}

// A secondary that has saved no primary, as after a restore, tells an empty one by the age of its ACLs.
func TestYoungerPrimaryEndsNoTokenUntilTheLossIsAccepted(t *testing.T) {
	t.Parallel()
	a := newAbroad(t, func(c *ACLConfig) { c.GuestTTL = MinGuestTTL })
	_, older := a.make(a.boss(), 1, false)
	for _, h := range a.here {
		h.replicateWith(numberedID(999))
	}
	a.pass(5 * time.Second)
	a.rebuild()
	a.until("the warning", func() bool { return a.boss().said("its ACLs are younger") })
	a.pass(2 * MinGuestTTL)
	require.Equal(t, "OK", readsAs(a.boss(), older, wire.Default))
	a.home.giveUp("0123456789abcdef")
	a.until("the token ends", func() bool { return readsAs(a.boss(), older, wire.Default) == "ACL not found" })
}
