package peering

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/node/machine"
	messages "concord/agent/wire"
	"concord/catalog"
	"concord/internal/ca"
	"concord/raft"
	"concord/store"
	"concord/store/memstore"
)

type memory struct{}

func (memory) Open() (store.Store, error)  { return memstore.Open(memstore.NewDisk()), nil }
func (memory) Fresh() (store.Store, error) { return memstore.Open(memstore.NewDisk()), nil }
func (memory) Adopt(store.Store) error     { return nil }

// cluster answers as one with a single server would.
type cluster struct {
	late    atomic.Pointer[context.Context] // until it ends, links do not hear that their peering has changed
	refused atomic.Int64                    // commands
	deposed atomic.Bool                     // the next command is lost with the leadership
	crossed atomic.Bool                     // a link writes just before the next peering is established

	t         *testing.T
	name      string
	id        uint64 // as in its epochs
	authority *ca.Authority
	domain    string
	address   string
	beat      time.Duration
	keeper    *Keeper
	stop      func()

	mu      sync.Mutex
	m       *machine.Machine
	changed chan struct{}
}

func newCluster(t *testing.T, name string) *cluster {
	t.Helper()
	m, err := machine.Open(memory{})
	require.NoError(t, err)
	c := &cluster{t: t, name: name, id: rand.Uint64() | 1, domain: name + "-id", m: m, changed: make(chan struct{}),
		beat: 50 * time.Millisecond}
	var pair ca.Pair
	c.authority, pair, err = ca.New(ca.Root{CommonName: name, Valid: ca.Day,
		URI: &url.URL{Scheme: "spiffe", Host: c.domain + ".consul"}}, time.Now())
	require.NoError(t, err)
	c.apply(&catalog.WriteAuthority{Authority: catalog.Authority{ID: c.domain, PrivateKey: "key",
		RootCert: string(pair.Cert),
		Config:   &catalog.AuthorityConfig{}, Roots: []*catalog.Root{{ID: "r", Active: true, RootCert: string(pair.Cert),
			ExternalTrustDomain: c.domain}}}})
	c.address = c.listen(c.now)
	c.start()
	t.Cleanup(func() { c.stop() })
	return c
}

// listen takes connections for the keeper that serves at the time.
func (c *cluster) listen(now func() *Keeper) (address string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(c.t, err)
	c.t.Cleanup(func() { l.Close() })
	go func() {
		for {
			raw, err := l.Accept()
			if err != nil {
				return
			}
			k := now()
			go func() {
				conn := tls.Server(raw, &tls.Config{GetConfigForClient: k.TLS})
				if conn.HandshakeContext(c.t.Context()) != nil {
					raw.Close()
					return
				}
				k.Take(conn, conn.ConnectionState())
			}()
		}
	}()
	return l.Addr().String()
}

// server makes a keeper for a server of the cluster.
func (c *cluster) server(ctx context.Context, leads bool) *Keeper {
	return New(ctx, Config{Datacenter: c.name, Leads: func() bool { return leads }, Beat: c.beat,
		Retry: 5 * time.Millisecond, Behind: func() bool { return false }, Self: func() string { return c.address },
		Log: hclog.NewNullLogger(), Addresses: func(context.Context) ([]string, error) { return []string{c.address}, nil },
		Sign: func(_ context.Context, request []byte, leaf func(string) ca.Leaf) (string, error) {
			c.mu.Lock()
			defer c.mu.Unlock()
			l := leaf(c.domain + ".consul")
			l.Valid = ca.Day
			cert, err := c.authority.Sign(request, l, time.Now())
			return string(cert), err
		}}, c)
}

// start makes the cluster's keeper, again after a restart of its server.
func (c *cluster) start() {
	ctx, cancel := context.WithCancel(context.Background())
	k := c.server(ctx, true)
	done := make(chan struct{})
	go func() {
		defer close(done)
		k.Run()
	}()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.keeper = k
	c.stop = func() {
		cancel()
		<-done
	}
}

func (c *cluster) now() *Keeper {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.keeper
}

func (c *cluster) apply(cmd catalog.Command) *catalog.Result {
	return c.applyText(messages.AppendCommand(nil, cmd))
}

func (c *cluster) applyText(cmd []byte) *catalog.Result {
	c.mu.Lock()
	defer c.mu.Unlock()
	entry := raft.Entry{Index: c.m.Applied().Index + 1, Term: 1, Type: raft.EntryCommand, Data: cmd}
	out, err := c.m.Apply([]raft.Entry{entry})
	require.NoError(c.t, err)
	if !out.Results[0].OK {
		c.refused.Add(1)
	}
	close(c.changed)
	c.changed = make(chan struct{})
	return &out.Results[0]
}

func (c *cluster) Do(ctx context.Context, req *messages.Request) *messages.Response {
	if req.Command != nil {
		cmd, err := messages.DecodeCommand(req.Command)
		require.NoError(c.t, err)
		if c.deposed.Swap(false) {
			return &messages.Response{Code: messages.Unknown}
		}
		w, ok := cmd.(*catalog.WritePeering)
		if ok && w.Peering.State == catalog.PeeringEstablishing && c.crossed.Swap(false) {
			old, err := c.now().peering(ctx, w.Peering.Name)
			require.NoError(c.t, err)
			c.apply(&catalog.WritePeering{Peering: *old})
		}
		return &messages.Response{Result: c.apply(cmd)}
	}
	end := time.After(req.Read.Wait)
	for {
		c.mu.Lock()
		a, applied, err := c.m.Read(req.Read.Query)
		a.Epoch = catalog.Epoch{Cluster: c.id, Restore: c.m.EpochAt(applied).Restore}
		changed := c.changed
		c.mu.Unlock()
		if _, ok := req.Read.Query.(*catalog.PeeringsQuery); ok && req.Read.Wait == idle {
			if late := c.late.Load(); late != nil {
				<-(*late).Done()
			}
		}
		if err != nil {
			return &messages.Response{Code: messages.Failed, Err: err.Error()}
		}
		if a.Index > req.Read.MinIndex || req.Read.MinIndex == 0 {
			return &messages.Response{Answer: &a}
		}
		select {
		case <-changed:
		case <-end:
			return &messages.Response{Answer: &a}
		case <-ctx.Done():
			return &messages.Response{Code: messages.Failed, Err: ctx.Err().Error()}
		}
	}
}

func (c *cluster) register(node, service string) {
	c.apply(&catalog.Register{Node: node, Address: "10.0.0.1", Service: &catalog.NodeService{Service: service}})
}

// addRoot gives the cluster a second root certificate, as a rotation does.
func (c *cluster) addRoot() {
	resp := c.Do(c.t.Context(), &messages.Request{Read: &messages.Read{Query: &catalog.AuthorityQuery{}}})
	next := *resp.Answer.Value.(*catalog.Authority)
	old := *next.Roots[0]
	old.ID, old.Active = "old", false
	next.Roots = append(slices.Clone(next.Roots), &old)
	require.True(c.t, c.apply(&catalog.WriteAuthority{Authority: next}).OK)
}

// exports lets a peer use services.
func (c *cluster) exports(peer string, services ...string) {
	text := ""
	for i, s := range services {
		if i > 0 {
			text += ","
		}
		text += fmt.Sprintf(`{"Name":%q,"Consumers":[{"Peer":%q}]}`, s, peer)
	}
	r := c.apply(&catalog.WriteConfigEntry{Entry: catalog.ConfigEntry{Kind: "exported-services", Name: "default",
		Text: `{"Kind":"exported-services","Name":"default","Services":[` + text + `]}`}})
	require.Empty(c.t, r.Err)
}

func (c *cluster) token(peer string) string {
	resp := c.now().Do(c.t.Context(), &messages.MakePeeringToken{Peer: &messages.PeerRequest{Name: peer}})
	require.Equal(c.t, messages.OK, resp.Code, resp.Err)
	return resp.Reply.Token
}

func (c *cluster) establish(peer, token string) string {
	return c.now().Do(c.t.Context(), &messages.EstablishPeering{Peer: &messages.PeerRequest{Name: peer, Token: token}}).Err
}

// sees waits until the cluster sees exactly these nodes of a service of a peer.
func (c *cluster) sees(peer, service string, nodes ...string) {
	c.t.Helper()
	var got []string
	require.Eventually(c.t, func() bool {
		list := c.Do(c.t.Context(), &messages.Request{Read: &messages.Read{Query: &catalog.PeerQuery{Peer: peer,
			Query: &catalog.HealthServiceQuery{Service: service}}}}).Answer.Value.([]*catalog.CheckServiceNode)
		got = nil
		for _, i := range list {
			got = append(got, i.Node.Node)
		}
		return slices.Equal(got, nodes)
	}, 20*time.Second, 5*time.Millisecond, "%s sees %v of %s, not %v", c.name, got, service, nodes)
}

// trusts waits until the cluster knows so many roots of a peer.
func (c *cluster) trusts(peer, domain string, roots int) {
	c.t.Helper()
	require.Eventually(c.t, func() bool {
		list := c.Do(c.t.Context(), &messages.Request{Read: &messages.Read{
			Query: &catalog.TrustQuery{Peer: peer}}}).Answer.Value.([]*catalog.Trust)
		return len(list) == 1 && list[0].Domain == domain && list[0].Datacenter == peer && len(list[0].Roots) == roots &&
			list[0].NameThere == c.name
	}, 20*time.Second, 5*time.Millisecond, "%s trusts %s", c.name, peer)
}

func (c *cluster) state(peer string) string {
	all, err := c.now().peerings(c.t.Context(), peer)
	require.NoError(c.t, err)
	if len(all) == 0 {
		return ""
	}
	return all[0].State
}

func (c *cluster) reaches(peer, state string) {
	c.t.Helper()
	require.Eventually(c.t, func() bool { return c.state(peer) == state }, 20*time.Second, 5*time.Millisecond, "%s", state)
}

// If the entry mesh says so, other clusters connect to the servers through a mesh gateway. It leads to any of them, so
// the other side tries again until it is the leader.
func TestThroughGateway(t *testing.T) {
	t.Parallel()
	east, west := newCluster(t, "east"), newCluster(t, "west")
	result := east.apply(&catalog.WriteConfigEntry{Entry: catalog.ConfigEntry{Kind: "mesh", Name: "mesh",
		Text: `{"Kind":"mesh","Peering":{"PeerThroughMeshGateways":true}}`}})
	require.Empty(t, result.Err)
	resp := east.now().Do(t.Context(), &messages.MakePeeringToken{Peer: &messages.PeerRequest{Name: "west"}})
	require.Equal(t, errNoGate.Error(), resp.Err)

	var asked atomic.Int32
	follower := east.server(t.Context(), false)
	host, port, err := net.SplitHostPort(east.listen(func() *Keeper {
		if asked.Add(1)%3 != 0 {
			return follower
		}
		return east.now()
	}))
	require.NoError(t, err)
	number, err := strconv.Atoi(port)
	require.NoError(t, err)
	east.apply(&catalog.Register{Node: "g", Address: "192.0.2.1", Service: &catalog.NodeService{Service: "gateway",
		Kind: catalog.KindMeshGateway, Port: 1, TaggedAddresses: map[string]catalog.ServiceAddress{"wan": {Address: host,
			Port: number}}}})
	require.Empty(t, west.establish("east", east.token("west")))
	west.reaches("east", catalog.PeeringActive)
	require.GreaterOrEqual(t, asked.Load(), int32(3))
}

// Two clusters see what the other one exports, and no more, through changes and restarts, until one ends it.
func TestTwoClusters(t *testing.T) {
	t.Parallel()
	east, west := newCluster(t, "east"), newCluster(t, "west")
	east.register("e1", "web")
	east.register("e1", "secret")
	west.register("w1", "db")
	token := east.token("west")
	require.Equal(t, catalog.PeeringPending, east.state("west"))
	require.Empty(t, west.establish("east", token))
	east.exports("west", "web")
	west.exports("east", "db")
	west.sees("east", "web", "e1")
	east.sees("west", "db", "w1")
	west.sees("east", "secret")
	east.reaches("west", catalog.PeeringActive)
	west.reaches("east", catalog.PeeringActive)
	west.trusts("east", "east-id.consul", 1)
	east.trusts("west", "west-id.consul", 1)
	west.addRoot()
	east.trusts("west", "west-id.consul", 2)
	link := west.now().Links()[0]
	require.Equal(t, []string{"web"}, link.Imported)
	require.Equal(t, []string{"db"}, link.Exported)

	require.Contains(t, west.establish("again", token), "the peering token was already used")
	require.Contains(t, east.establish("self", east.token("other")), "is from this cluster")
	require.Contains(t, east.establish("west", west.token("x")), "this cluster generated its token")

	for _, c := range []*cluster{east, west} { // a new leader
		c.stop()
		east.register("e2", "web")
		c.start()
		west.sees("east", "web", "e1", "e2")
		east.apply(&catalog.Deregister{Node: "e2"})
		west.sees("east", "web", "e1")
	}
	east.exports("west", "secret")
	west.sees("east", "web")
	west.sees("east", "secret", "e1")

	east.apply(&catalog.DeletePeering{Name: "west"})
	west.reaches("east", catalog.PeeringTerminated)
	west.sees("east", "secret")
	require.Empty(t, west.establish("east", east.token("west")), "a new token begins again")
	west.sees("east", "secret", "e1")
	west.apply(&catalog.DeletePeering{Name: "east"})
	east.reaches("west", catalog.PeeringTerminated)
}

// The other cluster hears of a deletion, also if a write for the peering fails before its link has heard of it.
func TestDeletedWhileServicesChange(t *testing.T) {
	t.Parallel()
	east, west := newCluster(t, "east"), newCluster(t, "west")
	east.register("e1", "web")
	east.exports("west", "web")
	require.Empty(t, west.establish("east", east.token("west")))
	west.sees("east", "web", "e1")

	late, hear := context.WithCancel(t.Context())
	defer hear()
	west.late.Store(&late)
	refused := west.refused.Load()
	west.apply(&catalog.DeletePeering{Name: "east"})
	east.register("e2", "web")
	require.Eventually(t, func() bool { return west.refused.Load() > refused }, 20*time.Second, time.Millisecond)
	hear()
	east.reaches("west", catalog.PeeringTerminated)
}

// A hostile peer has the secret, and still gets nothing in that is not its own, and not too much.
func TestHostilePeer(t *testing.T) {
	t.Parallel()
	east := newCluster(t, "east")
	dial := func() *wire {
		parsed, err := parse(east.token("evil"))
		require.NoError(t, err)
		k := east.now()
		p := &catalog.Peering{PeerID: parsed.PeerID, PeerCAPems: parsed.CA, Key: "key",
			PeerServerName: parsed.ServerName, PeerServerAddresses: parsed.ServerAddresses}
		conn, _, err := k.call(t.Context(), p, &frame{Token: parsed.EstablishmentSecret}, nil)
		require.NoError(t, err)
		_, err = conn.receive(maxFrame, 20*time.Second)
		require.ErrorIs(t, err, io.EOF, "the connection with the token becomes no link")
		conn.Close()
		conn, _, err = k.call(t.Context(), p, &frame{}, nil)
		require.NoError(t, err)
		t.Cleanup(func() { conn.Close() })
		return conn
	}
	instance := func(service string) []*catalog.CheckServiceNode {
		return []*catalog.CheckServiceNode{{Node: &catalog.Node{Node: "n", Address: "10.0.0.1"},
			Service: &catalog.NodeService{Service: service}}}
	}
	ended := func(conn *wire) {
		t.Helper()
		for {
			if _, err := conn.receive(maxFrame, 20*time.Second); err != nil {
				require.NotErrorIs(t, err, context.DeadlineExceeded)
				return
			}
		}
	}
	conn := dial()
	require.NoError(t, conn.send(&frame{Listed: true, Exports: []string{"web"}}))
	require.NoError(t, conn.send(&frame{Service: &catalog.Imported{Peer: "west", Service: "db",
		Instances: instance("db")}}))
	require.NoError(t, conn.send(&frame{Service: &catalog.Imported{Peer: "west", Service: "web",
		Instances: instance("web")}}))
	east.sees("evil", "web", "n")
	east.sees("evil", "db")
	east.sees("west", "web")
	require.NoError(t, conn.send(&frame{Service: &catalog.Imported{Service: "web", Instances: instance("db")}}))
	ended(conn)
	for _, bad := range []*frame{{Listed: true, Exports: make([]string, maxServices+1)},
		{Listed: true, Exports: []string{string(make([]byte, maxFrame+maxHello))}}} {
		conn := dial()
		conn.send(bad) // it may be refused before it is whole
		ended(conn)
	}
	for _, hello := range []*frame{{}, {Peering: "x", Key: "key"}} {
		parsed, err := parse(east.token("evil"))
		require.NoError(t, err)
		_, _, err = east.now().call(t.Context(), &catalog.Peering{PeerID: hello.Peering, PeerCAPems: parsed.CA,
			Key:            hello.Key,
			PeerServerName: parsed.ServerName, PeerServerAddresses: parsed.ServerAddresses}, &frame{}, nil)
		require.ErrorIs(t, err, errUnknown)
	}
}

// A new token is not lost if the link of the former one writes at the same time.
func TestEstablishAgain(t *testing.T) {
	t.Parallel()
	east, west := newCluster(t, "east"), newCluster(t, "west")
	require.Empty(t, west.establish("east", east.token("west")))
	west.reaches("east", catalog.PeeringActive)
	west.crossed.Store(true)
	require.Empty(t, west.establish("east", east.token("west")))
	require.False(t, west.crossed.Load())
	west.reaches("east", catalog.PeeringActive)
}

func TestTokens(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{"abc": "failed to decode token: illegal base64 data",
		"e30=": "no server addresses",
		"eA==": "failed to decode token"} {
		require.ErrorContains(t, CheckToken(text), want)
	}
	whole := token{CA: []string{"c"}, ServerAddresses: []string{"a"}, ServerName: "n", PeerID: "p",
		EstablishmentSecret: "s"}
	require.NoError(t, CheckToken(whole.encode()))
	whole.EstablishmentSecret = uuid.NewString()
	require.ErrorIs(t, CheckToken(whole.encode()), errConsulToken)
	require.False(t, matches("", ""))
	require.False(t, matches("", fingerprint("")))
	require.True(t, matches("s", fingerprint("s")))
}

// FuzzFrame: what a stranger sends is refused, or can be sent again.
func FuzzFrame(f *testing.F) {
	for _, one := range []*frame{{}, {Peering: "p", Token: "t", Key: "k"}, {Listed: true, Exports: []string{"web"}},
		{Service: &catalog.Imported{Service: "web", Instances: []*catalog.CheckServiceNode{{Node: &catalog.Node{Node: "n"},
			Service: &catalog.NodeService{Service: "web"}}}}}} {
		f.Add(one.encode()[4:])
	}
	f.Fuzz(func(t *testing.T, p []byte) {
		first, err := decode(p)
		if err != nil {
			return
		}
		again, err := decode(first.encode()[4:])
		require.NoError(t, err)
		require.Equal(t, first.encode(), again.encode())
	})
}
