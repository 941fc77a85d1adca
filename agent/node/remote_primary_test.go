package node

import (
	"bytes"
	"fmt"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/local"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
	"concord/internal/test/tier"
	"concord/swim"
	"concord/swim/coordinate"
)

// federation is the primary dc1 and the secondary dc2, with three servers and a client agent each. ACLs deny.
type federation struct {
	*cluster
	in map[string][]*host
}

func newFederation(t *testing.T, replicateTokens bool) *federation {
	f := startFederation(t, func(cfg *Config) { cfg.ACL.CopyTokens = replicateTokens }, loginRoot)
	f.until("ACLs are replicated", func() bool { return f.leader("dc2").server.led.ACLReplica.Status().Index > 0 })
	f.pass(5 * time.Second)
	return f
}

// startFederation waits only for the leaders. replication is the secret of the servers' replication token.
func startFederation(t *testing.T, configure func(*Config), replication string) *federation {
	f := &federation{&cluster{t: t, now: time.Hour}, map[string][]*host{}}
	for _, dc := range []string{"dc1", "dc2"} {
		for i := range 4 {
			h := f.start(i < 3, func(cfg *Config) {
				cfg.Datacenter = dc
				cfg.ACL = ACLConfig{Enabled: true, Primary: "dc1", InitialManagement: loginRoot}
				configure(cfg)
				if cfg.Server {
					cfg.Expect, cfg.WAN.Swim.Addr = 3, netip.AddrPortFrom(cfg.LAN.Swim.Addr.Addr(), 8302)
				}
			})
			h.replicateWith(replication)
			if h.server != nil && h != f.hosts[0] {
				require.NoError(t, h.JoinWAN([]netip.AddrPort{f.hosts[0].cfg.WAN.Swim.Addr}, func(swim.JoinResult) {}))
			}
			h.Drain()
			f.in[dc] = append(f.in[dc], h)
		}
	}
	f.until("both have a leader", func() bool { return f.leader("dc1") != nil && f.leader("dc2") != nil })
	return f
}

func (h *host) replicateWith(secret string) {
	h.WithAgent(func(now time.Duration, l *local.State) {
		l.SetTokens(now, local.Tokens{Replication: catalog.Fingerprint(secret)})
	})
}

func (f *federation) leader(dc string) *host {
	for _, h := range f.in[dc] {
		if !h.down && h.server != nil && h.server.leads() {
			return h
		}
	}
	return nil
}

// must applies a command in a datacenter without any permission.
func (f *federation) must(dc string, cmd catalog.Command) {
	f.t.Helper()
	resp := f.leader(dc).ask(&wire.Request{Trusted: true, Command: wire.AppendCommand(nil, cmd)})
	require.Equal(f.t, wire.OK, resp.Code, resp.Err)
	require.Empty(f.t, resp.Result.Err, "%T", cmd)
}

// token returns a datacenter's record of a token, or nil.
func (f *federation) token(dc, accessor string) *catalog.Token {
	return tokenIn(f.leader(dc).ask(&wire.Request{Trusted: true,
		Read: &wire.Read{Query: &catalog.TokensQuery{Accessor: accessor}}}))
}

// way is how a request gets to dc2.
type way struct {
	at *host
	dc string
}

func (w way) String() string {
	return fmt.Sprintf("at %s of %s, for %q", w.at.cfg.Name, w.at.cfg.Datacenter, w.dc)
}

func (w way) send(secret string, cmd catalog.Command) *wire.Response {
	return w.at.ask(&wire.Request{Datacenter: w.dc, Token: catalog.Fingerprint(secret),
		Command: wire.AppendCommand(nil, cmd)})
}

// waysToSecondary begin at each agent of both datacenters.
func (f *federation) waysToSecondary() (all []way) {
	for _, h := range f.in["dc2"] {
		all = append(all, way{h, ""})
	}
	for _, h := range f.hosts {
		all = append(all, way{h, "dc2"})
	}
	return all
}

// logsWith names the datacenters whose logs get a command while do runs.
func (f *federation) logsWith(cmd catalog.Command, do func()) (found []string) {
	fields, before := wire.AppendCommand(nil, cmd)[2:], map[string]int{}
	for dc := range f.in {
		before[dc] = len(f.leader(dc).commands)
	}
	do()
	for dc := range f.in {
		for _, applied := range f.leader(dc).commands[before[dc]:] {
			if bytes.Contains(applied, fields) {
				found = append(found, dc)
			}
		}
	}
	return found
}

func numberedID(i int) string { return fmt.Sprintf("%08x-0000-4000-8000-00000000000c", i) }

// numberedToken has the accessor numberedID(i) and the secret numberedID(1000+i).
func numberedToken(i int, local bool, grants catalog.Grants) catalog.Token {
	return catalog.Token{AccessorID: numberedID(i), SecretID: numberedID(1000 + i), Local: local, Grants: grants,
		CreateTime: time.Unix(1, 0)}
}

var (
	managing  = catalog.Grants{Policies: []catalog.Link{{ID: acl.ManagementID}}}
	onlyOther = catalog.Grants{ServiceIdentities: []catalog.ServiceIdentity{{ServiceName: "other"}}}
)

// Where a management token's command to dc2 ends up.
const (
	inPrimary   = "dc1"
	inSecondary = "dc2"
	inNoLog     = ""
)

// homeCase is a command to the secondary. Its setup is applied in its home first.
type homeCase struct {
	cmd   catalog.Command
	home  string
	setup catalog.Command
	// forbidden: not even a management token may do it.
	forbidden bool
}

func homeCases() []homeCase {
	id := numberedID(1)
	global, own := numberedToken(2, false, onlyOther), numberedToken(3, true, onlyOther)
	session := &catalog.CreateSession{Session: catalog.Session{ID: id, Node: "n", Behavior: catalog.BehaviorRelease}}
	node := &catalog.Register{Node: "n", Address: "10.0.0.1", Service: &catalog.NodeService{Service: "web"}}
	query := &catalog.WriteQuery{Query: catalog.PreparedQuery{ID: id, Name: "q",
		Service: catalog.ServiceQuery{Service: "web"}}}
	entry := func(kind, name string) *catalog.WriteConfigEntry {
		return &catalog.WriteConfigEntry{Entry: catalog.ConfigEntry{Kind: kind, Name: name,
			Text: fmt.Sprintf(`{"Kind":%q,"Name":%q}`, kind, name)}}
	}
	set := catalog.KVWrite{Op: catalog.KVSet, Key: "k"}
	history := &catalog.WriteConfigEntry{Entry: catalog.ConfigEntry{Kind: "history", Name: "global",
		Text: `{"Kind":"history","Name":"global","Enabled":true,"MaxAge":"1h0m0s","MaxBytes":65536}`}}
	here := func(cmd catalog.Command) homeCase { return homeCase{cmd: cmd, home: inSecondary} }
	primary := func(cmd catalog.Command) homeCase { return homeCase{cmd: cmd, home: inPrimary} }
	leaders := func(cmd catalog.Command) homeCase { return homeCase{cmd: cmd, home: inSecondary, forbidden: true} }
	nowhere := func(cmd catalog.Command) homeCase { return homeCase{cmd: cmd, home: inNoLog, forbidden: true} }
	after := func(setup catalog.Command, c homeCase) homeCase { c.setup = setup; return c }
	return []homeCase{
		here(node),
		here(&set),
		here(&catalog.WriteWithTTL{Write: set, TTL: time.Hour}),
		here(&catalog.TxnWrite{Ops: []catalog.TxnOp{{Verb: catalog.TxnSet, KV: &catalog.DirEntry{Key: "k"}}}}),
		here(&catalog.EndKeys{}),
		here(&catalog.EndLockDelays{}),
		here(&catalog.SetAutopilot{CAS: true}),
		here(&catalog.NoteBackup{}),
		here(&catalog.UpdateCoordinates{Updates: []catalog.Coordinate{{Node: "n", Coord: coordinate.New()}}}),
		here(session),
		after(session, here(&catalog.DestroySession{ID: id})),
		here(query),
		after(query, here(&catalog.DeleteQuery{ID: id})),
		after(node, here(&catalog.Deregister{Node: "n"})),
		here(&catalog.AssignAddresses{Service: "web", Addresses: []string{"10.0.0.1"}}),
		here(&catalog.SetVirtualRanges{}),
		here(&catalog.WriteAuthority{Authority: catalog.Authority{ID: "a", PrivateKey: "k", RootCert: "c"}}),
		here(&catalog.DeletePeering{Name: "east"}),
		here(&catalog.WriteAuthMethod{Method: catalog.AuthMethod{Name: "m", Type: "jwt"}}),
		here(&catalog.WriteBindingRule{Create: true, Rule: catalog.BindingRule{ID: id, AuthMethod: "m"}}),
		here(&catalog.DeleteBindingRule{ID: id}),
		here(&catalog.DeleteAuthMethod{Name: "m"}),
		here(&catalog.EndTokens{Accessors: []string{id}}),

		here(&catalog.WriteToken{Create: true, Token: own}),
		here(&catalog.WriteToken{Token: own}),
		here(&catalog.WriteToken{Token: catalog.Token{AccessorID: own.AccessorID}}), // without Local
		after(&catalog.WriteToken{Create: true, Token: own}, here(&catalog.DeleteToken{AccessorID: own.AccessorID})),
		primary(&catalog.WriteToken{Create: true, Token: global}),
		primary(&catalog.WriteToken{Token: global}),
		primary(&catalog.WriteToken{Token: catalog.Token{AccessorID: catalog.AnonymousID}}),
		after(&catalog.WriteToken{Create: true, Token: global}, primary(&catalog.DeleteToken{AccessorID: global.AccessorID})),
		{cmd: &catalog.Logout{}, home: inPrimary, forbidden: true}, // no login made the token
		primary(&catalog.WritePolicy{Create: true, Policy: catalog.Policy{ID: id, Name: "p"}}),
		primary(&catalog.DeletePolicy{ID: id}),
		primary(&catalog.WriteRole{Create: true, Role: catalog.Role{ID: id, Name: "r"}}),
		primary(&catalog.DeleteRole{ID: id}),
		here(entry("exported-services", "default")),
		here(&catalog.DeleteConfigEntry{Kind: "exported-services", Name: "default"}),
		primary(entry("service-defaults", "web")),
		primary(&catalog.DeleteConfigEntry{Kind: "service-defaults", Name: "web"}),

		nowhere(&catalog.BootstrapACL{Token: global}),
		nowhere(&catalog.Login{Token: global}),
		leaders(&catalog.Login{Token: own}),
		leaders(&catalog.StartACL{Tokens: []catalog.Token{global}}),
		leaders(&catalog.CopyACL{Part: true, ACLChanges: catalog.ACLChanges{Tokens: []catalog.Token{global}}}),
		leaders(&catalog.CopyConfigEntries{More: true}),
		leaders(&catalog.BindGateways{}),
		leaders(&catalog.UseTokens{}),
		leaders(&catalog.WritePeering{Peering: catalog.Peering{ID: id, Name: "west", State: catalog.PeeringPending}}),
		leaders(&catalog.WriteImported{PeeringID: id, Imported: catalog.Imported{Peer: "east", Service: "db"}}),
		leaders(&catalog.WriteTrust{PeeringID: id, Trust: catalog.Trust{Peer: "east", Domain: "east.consul",
			Roots: []string{"PEM"}}}),
		leaders(&catalog.Guarded{Client: catalog.Client{Token: catalog.Fingerprint(loginRoot)}, Command: &set}),
		leaders(&catalog.TendHistory{Elected: true}),
		here(history),
		after(history, here(&catalog.RevertKeys{Scope: catalog.KeyScope{Key: "k"}, Undo: 1})),
		after(history, here(&catalog.PurgeHistory{Kind: "key"})),
		nowhere(&catalog.Undo{Index: 1}), // TestASecondaryUndoesNoReplica has those of records
	}
}

func wasRefused(resp *wire.Response) bool {
	if resp.Code != wire.OK {
		return resp.Code == wire.Denied || resp.Code == wire.Refused
	}
	if record := resp.Result.Record; record != nil {
		if done, ok := record.Value.(*catalog.Undone); ok {
			return done.Error != nil
		}
	}
	return resp.Result.Txn != nil && len(resp.Result.Txn.Errors) > 0 ||
		resp.Result.Err == "only the leader may do that" ||
		resp.Result.Err == "wire: malformed message: command of unknown kind 15" // a Guarded within the leader's
}

// Every command is sent to a secondary on every way. It is refused without a token and with a weak one. With a
// management token it gets into the log of its home, once, and into no other.
func TestEveryCommandAtASecondary(t *testing.T) {
	t.Parallel()
	for _, replicateTokens := range tier.Sample([]bool{true}, []bool{false, true}) {
		f := newFederation(t, replicateTokens)
		weak := numberedToken(9, false, onlyOther)
		f.must("dc1", &catalog.WriteToken{Create: true, Token: weak})
		f.pass(time.Second)
		kinds, sent := map[reflect.Type]bool{}, 0
		for _, c := range homeCases() {
			kinds[reflect.TypeOf(c.cmd)] = true
			for _, w := range f.waysToSecondary() {
				if c.setup != nil {
					f.leader(c.home).ask(&wire.Request{Trusted: true, Command: wire.AppendCommand(nil, c.setup)})
				}
				for _, secret := range []string{"", weak.SecretID, loginRoot} {
					var resp *wire.Response
					logs := f.logsWith(c.cmd, func() { resp = w.send(secret, c.cmd) })
					what := fmt.Sprintf("%#v %v with %q: %s %+v", c.cmd, w, secret, resp.Err, resp.Result)
					require.Subset(t, []string{c.home}, logs, what)
					if sent++; secret != loginRoot || c.forbidden {
						require.True(t, wasRefused(resp), what)
						continue
					}
					require.Equal(t, wire.OK, resp.Code, what)
					require.Equal(t, []string{c.home}, logs, what)
				}
			}
		}
		for _, cmd := range catalog.Commands() {
			require.True(t, kinds[reflect.TypeOf(cmd)], "homeCases lacks %T", cmd)
		}
		t.Logf("%d kinds of commands in %d cases, %d requests", len(kinds), len(homeCases()), sent)
	}
}

// The secondary's own code cannot write the primary's records either.
func TestSecondaryProposesNothingOfThePrimary(t *testing.T) {
	t.Parallel()
	f := newFederation(t, false)
	for _, c := range homeCases() {
		if home := catalog.HomeOf(c.cmd); home == catalog.HomePrimary || home == catalog.HomePrimaryOnly {
			require.Empty(t, f.logsWith(c.cmd, func() {
				resp := f.leader("dc2").ask(&wire.Request{Trusted: true, Command: wire.AppendCommand(nil, c.cmd)})
				require.Equal(t, wire.Denied, resp.Code, "%T", c.cmd)
			}))
		}
	}
}

func TestAHalfRevokedTokenIsNoRefusal(t *testing.T) {
	t.Parallel()
	f := newFederation(t, false)
	stray := numberedToken(100, false, managing)
	f.must("dc1", &catalog.WriteToken{Create: true, Token: stray})
	f.must("dc2", &catalog.CopyACL{Part: true, ACLChanges: catalog.ACLChanges{Tokens: []catalog.Token{stray}}})
	way := f.waysToSecondary()[0]
	way.send(loginRoot, &catalog.KVWrite{Op: catalog.KVSet, Key: "fetch the token"})
	for _, h := range f.hosts {
		h.cfg.FaultPoints = func(name string) bool { return name == "node/refuse-proposals" && h.cfg.Datacenter == "dc2" }
	}
	require.Equal(t, wire.Unknown, way.send(loginRoot, &catalog.DeleteToken{AccessorID: stray.AccessorID}).Code)
	require.Nil(t, f.token("dc1", stray.AccessorID))
}

// Earlier releases let clients write global tokens into a secondary, and bootstrap one. These can still be revoked.
func TestStrayTokensCanBeRevoked(t *testing.T) {
	t.Parallel()
	f := newFederation(t, false)
	plant := func(token catalog.Token) {
		f.must("dc2", &catalog.CopyACL{Part: true, ACLChanges: catalog.ACLChanges{Tokens: []catalog.Token{token}}})
	}
	weak := numberedToken(9, false, onlyOther)
	f.must("dc1", &catalog.WriteToken{Create: true, Token: weak})
	for i, w := range f.waysToSecondary() {
		stray := numberedToken(100+i, false, managing)
		if i%2 == 0 { // it is left from a time with token replication
			f.must("dc1", &catalog.WriteToken{Create: true, Token: stray})
		}
		plant(stray)
		revoke := &catalog.DeleteToken{AccessorID: stray.AccessorID}
		require.Equal(t, wire.Denied, w.send(weak.SecretID, revoke).Code, w)
		require.NotNil(t, f.token("dc2", stray.AccessorID), w)

		resp := w.send(loginRoot, revoke)
		require.Equal(t, wire.OK, resp.Code, "%v: %s", w, resp.Err)
		require.True(t, resp.Result.OK, w)
		require.Nil(t, f.token("dc1", stray.AccessorID), w)
		require.Nil(t, f.token("dc2", stray.AccessorID), w)
	}

	plant(catalog.Token{AccessorID: catalog.AnonymousID, SecretID: catalog.AnonymousSecret, Grants: managing})
	require.Equal(t, "OK", writesAs(f.leader("dc2"), ""))
	strip := &catalog.WriteToken{Token: catalog.Token{AccessorID: catalog.AnonymousID}}
	resp := f.waysToSecondary()[0].send(loginRoot, strip)
	require.Equal(t, wire.OK, resp.Code, resp.Err)
	require.Contains(t, writesAs(f.leader("dc2"), ""), "Permission denied")
}

// A secondary's auth method has the name of one in the primary. Its deletion revokes only its own tokens.
func TestDeletedAuthMethodSparesReplicas(t *testing.T) {
	t.Parallel()
	f := startFederation(t, func(cfg *Config) { cfg.ACL.CopyTokens = true }, loginRoot)
	f.pass(10 * time.Second)
	for _, h := range f.hosts {
		h.replicateWith(loginRoot)
	}
	login := func(dc string, i int) {
		f.must(dc, &catalog.WriteAuthMethod{Method: catalog.AuthMethod{Name: "m", Type: "jwt"}})
		token := numberedToken(i, dc == "dc2", onlyOther)
		token.AuthMethod = "m"
		method := f.leader(dc).records(&catalog.AuthMethodsQuery{}).([]*catalog.AuthMethod)[0]
		f.must(dc, &catalog.Login{Token: token, MethodIndex: method.ModifyIndex})
	}
	remove := func(dc string) {
		resp := way{f.in[dc][3], ""}.send(loginRoot, &catalog.DeleteAuthMethod{Name: "m"})
		require.Equal(t, wire.OK, resp.Code, resp.Err)
		f.pass(time.Second)
	}
	allHave := func(want bool, i int) {
		t.Helper()
		for _, h := range f.in["dc2"][:3] {
			require.Equal(t, want, len(h.records(&catalog.TokensQuery{Accessor: numberedID(i)}).([]*catalog.Token)) == 1)
		}
	}
	login("dc1", 1)
	login("dc2", 2)
	f.pass(checkInterval)
	allHave(true, 1)
	entries := len(f.leader("dc2").commands)
	remove("dc2")
	allHave(false, 2)
	allHave(true, 1)
	require.Len(t, f.leader("dc2").commands, entries+1, "there is nothing to repair")

	remove("dc1")
	allHave(false, 1)
}
