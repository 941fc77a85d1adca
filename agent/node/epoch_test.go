package node

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"concord/agent/node/machine/machinetest"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
	"concord/store/memstore"
	"concord/swim"
	"concord/transport"
)

func (h *host) archive() *machinetest.Archive {
	a, err := machinetest.Save(h.machine)
	require.NoError(h.c.t, err)
	return a
}

func (h *host) restore(a *machinetest.Archive) {
	for _, step := range a.Commands(fmt.Sprint("restore-", h.token)) {
		resp := h.ask(&wire.Request{Trusted: true, Command: step})
		require.Equal(h.c.t, wire.OK, resp.Code, resp.Err)
		require.Empty(h.c.t, resp.Result.Err)
	}
}

func (h *host) records(q catalog.Query) any {
	a, _, err := h.machine.Read(q)
	require.NoError(h.c.t, err)
	return a.Value
}

// within lets time pass until a condition holds, which must not take longer than a time.
func (c *cluster) within(d time.Duration, what string, so func() bool) {
	c.t.Helper()
	for end := c.now + d; !so(); c.step() {
		require.Less(c.t, c.now, end, "not within %v: %s", d, what)
	}
}

// rebuild starts the primary datacenter's only server again without its data.
func (a *abroad) rebuild() {
	h := a.home
	h.crash()
	for _, o := range a.here {
		o.later(func() {
			o.OnPeerEvent(transport.Event{Type: transport.Unreachable, Class: transport.RPC, Peer: h.cfg.RPCAddr})
		})
	}
	h.logs, h.state, h.files = vfs.NewMem(), &states{current: memstore.NewDisk()}, map[string]string{}
	h.restart()
	require.NoError(a.t, h.JoinWAN([]netip.AddrPort{a.boss().cfg.WAN.Swim.Addr}, func(swim.JoinResult) {}))
	h.Drain()
}

// version writes a text into an entry, a policy and a token of the primary datacenter.
func (a *abroad) version(text string, create bool) {
	a.write(&catalog.WriteConfigEntry{Entry: textEntry(text)})
	a.write(&catalog.WritePolicy{Create: create, Policy: textPolicy(text)})
	a.write(&catalog.WriteToken{Create: create, Token: textToken(text)})
}

const textID = "20000000-0000-4000-8000-000000000000"

func textEntry(text string) catalog.ConfigEntry {
	return catalog.ConfigEntry{Kind: "service-defaults", Name: "web",
		Text: fmt.Sprintf(`{"Kind":"service-defaults","Name":"web","Meta":{"text":%q}}`, text)}
}

func textPolicy(text string) catalog.Policy {
	return catalog.Policy{ID: textID, Name: "text", Description: text, Compiled: acl.NewRules()}
}

func textToken(text string) catalog.Token {
	return catalog.Token{AccessorID: textID, SecretID: "3" + textID[1:], Description: text, CreateTime: time.Unix(1, 0)}
}

// replicas describes the replicated records of a server.
func (a *abroad) replicas(h *host) (all []string) {
	for _, e := range h.records(&catalog.ConfigEntriesQuery{}).([]*catalog.ConfigEntry) {
		all = append(all, e.Text)
	}
	for _, p := range h.records(&catalog.PoliciesQuery{}).([]*catalog.Policy) {
		all = append(all, p.ID+p.Description)
	}
	for _, t := range h.records(&catalog.TokensQuery{}).([]*catalog.Token) {
		if h.cfg.ACL.CopyTokens {
			all = append(all, t.AccessorID+t.Description)
		}
	}
	return all
}

func (a *abroad) equalWithin(d time.Duration) {
	a.t.Helper()
	a.within(d, "the secondary equals the primary", func() bool {
		return fmt.Sprint(a.replicas(a.home)) == fmt.Sprint(a.replicas(a.boss()))
	})
}

// federations runs a test with and without token replication.
func federations(t *testing.T, test func(t *testing.T, a *abroad)) {
	t.Parallel()
	for _, tokens := range []bool{false, true} {
		t.Run(fmt.Sprintf("tokens=%v", tokens), func(t *testing.T) {
			t.Parallel()
			a := newAbroad(t, func(c *ACLConfig) { c.CopyTokens = tokens })
			a.join()
			a.version("first", true)
			a.equalWithin(10 * time.Second)
			test(t, a)
		})
	}
}

func TestSecondaryFollowsRestores(t *testing.T) {
	federations(t, func(t *testing.T, a *abroad) {
		primary, secondary := a.home.archive(), a.boss().archive()
		for range 2 {
			a.version("second", false)
			a.equalWithin(time.Second)
			a.boss().restore(secondary)
			a.equalWithin(time.Second)
			a.home.restore(primary)
			a.equalWithin(time.Second)
		}
		a.pass(time.Second)
		require.True(t, a.boss().said("resynchronised with the primary datacenter"))
		require.False(t, a.boss().said("repaired a replica"))
		require.Positive(t, a.boss().Load().Repaired)
	})
}

func TestSecondaryFollowsARebuiltPrimary(t *testing.T) {
	federations(t, func(_ *testing.T, a *abroad) {
		for range 100 {
			a.version("second", false)
			a.write(&catalog.WriteConfigEntry{Entry: textEntry("third")})
		}
		a.equalWithin(time.Second)
		a.rebuild()
		limit := 6 * time.Second // the longest pause after a failure
		a.version("anew", true)
		a.equalWithin(limit)
	})
}

// Whatever has changed a replica, the periodic comparison repairs it, and says so.
func TestReplicasAreRepaired(t *testing.T) {
	federations(t, func(t *testing.T, a *abroad) {
		h, limit := a.boss(), checkInterval+time.Second
		records, wrong := uint64(3), catalog.ACLChanges{Policies: []catalog.Policy{textPolicy("wrong")}}
		if h.cfg.ACL.CopyTokens {
			records, wrong.Tokens = 4, []catalog.Token{textToken("wrong")}
		}
		stray := catalog.ConfigEntry{Kind: "service-defaults", Name: "db", Text: `{"Kind":"service-defaults","Name":"db"}`}
		for _, cmd := range []catalog.Command{&catalog.CopyACL{Part: true, ACLChanges: wrong}, &catalog.CopyConfigEntries{
			More: true, ConfigChanges: catalog.ConfigChanges{Entries: []catalog.ConfigEntry{textEntry("wrong"), stray}}}} {
			require.True(t, h.ask(&wire.Request{Trusted: true, Command: wire.AppendCommand(nil, cmd)}).Result.OK)
		}
		a.equalWithin(limit)
		a.pass(time.Second)
		require.True(t, h.said("replication.acl: repaired a replica"))
		require.True(t, h.said("replication.config_entry: repaired a replica"))
		require.Equal(t, records, h.Load().Repaired)
		require.Contains(t, h.server.led.ACLReplica.Status().Error, "differ")
	})
}

// metered counts the bytes of a node's responses.
type metered struct {
	*host
	bytes *int
}

func (m metered) Read(t ReadTask) {
	if m.host.Read(t); t.To.Peer != "" {
		*m.bytes += len(wire.AppendResponse(nil, t.Response))
	}
}

// If nothing differs, the comparison neither reads the primary's tokens nor writes anything.
func TestComparisonIsCheap(t *testing.T) {
	t.Parallel()
	a := newAbroad(t, func(c *ACLConfig) { c.CopyTokens = true })
	a.join()
	a.version("first", true)
	for i := range 200 {
		a.make(a.home, i, i%10 == 0)
	}
	a.make(a.boss(), 1000, true)
	a.pass(time.Second)
	bytes, before := 0, len(a.boss().commands)
	a.home.env = metered{a.home, &bytes}
	a.pass(3 * checkInterval)
	require.Positive(t, bytes)
	require.Less(t, bytes, 3*1024)
	for _, text := range a.boss().commands[before:] {
		switch cmd, _ := wire.DecodeCommand(text); cmd.(type) {
		case *catalog.CopyACL, *catalog.CopyConfigEntries:
			t.Fatalf("the comparison wrote a %T", cmd)
		}
	}
}

func TestNoSuccessIsReportedForARestoredReplica(t *testing.T) {
	t.Parallel()
	a := newAbroad(t)
	a.join()
	archive := a.boss().archive()
	a.version("first", true)
	a.equalWithin(10 * time.Second)
	a.home.crash()
	a.boss().restore(archive)
	for range 5 {
		status := a.boss().server.led.ACLReplica.Status()
		require.Zero(t, status.Succeeded)
		require.Zero(t, status.Index)
		a.pass(5 * time.Second)
	}
	a.home.restart()
	a.join()
	a.equalWithin(10 * time.Second)
}

// A secondary without token replication has its cached tokens in archives, too.
func TestRestoredGuestsAreAskedForAgain(t *testing.T) {
	t.Parallel()
	a := newAbroad(t)
	a.join()
	accessor, secret := a.make(a.home, 1, false)
	require.Equal(t, "OK", writesAs(a.boss(), secret))
	archive := a.boss().archive()
	a.write(&catalog.WriteToken{Token: catalog.Token{AccessorID: accessor, SecretID: secret}})
	a.pass(2 * a.boss().cfg.ACL.GuestTTL)
	require.Contains(t, writesAs(a.boss(), secret), "Permission denied")
	a.boss().restore(archive)
	a.pass(time.Second)
	require.Contains(t, writesAs(a.boss(), secret), "Permission denied")
}

func TestBlockingReadsEndWithTheirCluster(t *testing.T) {
	t.Parallel()
	a := newAbroad(t, func(c *ACLConfig) { c.Open = true })
	a.join()
	for range 200 {
		a.home.put("k")
	}
	h := a.here[0]
	read := func(after uint64) *wire.Request {
		return &wire.Request{Datacenter: "dc1",
			Read: &wire.Read{Query: &catalog.KVGetQuery{Key: "k"}, MinIndex: after, Wait: time.Minute}}
	}
	takes := func(after uint64) (time.Duration, uint64) {
		began := a.now
		resp := h.ask(read(after))
		require.Equal(t, wire.OK, resp.Code, resp.Err)
		return a.now - began, resp.Answer.Index
	}
	_, before := takes(0)
	a.events = append(a.events, a.rebuild)
	took, index := takes(before)
	require.Less(t, took, 10*time.Second, "a read that was under way")
	require.Less(t, index, before)
	took, _ = takes(before)
	require.InDelta(t, formerWait, took, float64(time.Second/2), "a client that comes back with its index")
	a.home.put("k")
	_, index = takes(0)
	for _, after := range []uint64{index, 1 << 40} {
		took, _ = takes(after)
		require.GreaterOrEqual(t, took, time.Minute, "other reads wait, as in Consul")
	}
}

// A restore may bring a session back before the leader has seen that it is gone.
func TestRestoredSessionsExpire(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 1)
	h, client := c.hosts[0], c.hosts[1]
	s := catalog.Session{ID: sessionID, Node: "n0", Behavior: catalog.BehaviorRelease, TTL: "10s"}
	require.True(t, h.command(&catalog.CreateSession{Session: s}).OK)
	archive := h.archive()
	c.pass(19500 * time.Millisecond)
	s.ID, s.TTL = "2"+sessionID[1:], "" // the leader looks at the table now, and not again for a second
	require.True(t, h.command(&catalog.CreateSession{Session: s}).OK)
	for len(h.records(&catalog.SessionsQuery{}).([]*catalog.Session)) == 2 {
		if !c.event() {
			c.step()
		}
	}
	before := client.Epoch()
	h.restore(archive)
	require.True(t, h.renews(sessionID))
	require.True(t, client.Epoch().Replaces(before), "a client agent hears of it without asking")
	c.within(22*time.Second, "it expires again", func() bool { return h.sessions() == 0 })
}
