package peering

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/protobuf/types/known/emptypb"

	messages "concord/agent/wire"
	"concord/catalog"
)

func (c *cluster) record(peer string) *catalog.Peering {
	p, err := c.now().peering(c.t.Context(), peer)
	require.NoError(c.t, err)
	return p
}

func (c *cluster) dials(peer string, addresses ...string) {
	c.t.Helper()
	require.EventuallyWithT(c.t, func(t *assert.CollectT) {
		assert.Equal(t, addresses, c.record(peer).PeerServerAddresses)
	}, 20*time.Second, 5*time.Millisecond)
}

// useGateway sets PeerThroughMeshGateways, and registers a mesh gateway.
func (c *cluster) useGateway(node, address string) {
	at := netip.MustParseAddrPort(address)
	c.apply(&catalog.Register{Node: node, Address: at.Addr().String(), Service: &catalog.NodeService{Service: "gateway",
		Kind: catalog.KindMeshGateway, Port: int(at.Port())}})
	require.Empty(c.t, c.apply(&catalog.WriteConfigEntry{Entry: catalog.ConfigEntry{Kind: "mesh", Name: "mesh",
		Text: `{"Kind":"mesh","Peering":{"PeerThroughMeshGateways":true}}`}}).Err)
}

func TestExternalAddressesStay(t *testing.T) {
	t.Parallel()
	east, west := peered(t, time.Hour)
	balancer := east.listen(east.now)
	resp := east.now().Do(t.Context(), &messages.MakePeeringToken{Peer: &messages.PeerRequest{Name: "west",
		Addresses: []string{balancer}}})
	require.Empty(t, west.establish("east", resp.Reply.Token))
	west.reaches("east", catalog.PeeringActive)
	east.token("west") // one that is not used changes nothing
	east.stop()
	east.addRoot()
	east.start()
	west.trusts("east", "east-id.consul", 2)
	require.Equal(t, []string{balancer}, west.record("east").PeerServerAddresses)
	require.Len(t, west.record("east").PeerCAPems, 2)

	require.Empty(t, west.establish("east", east.token("west")))
	west.reaches("east", catalog.PeeringActive)
	require.Equal(t, []string{east.address}, west.record("east").PeerServerAddresses)
}

func TestNewGatewaysAreAnnouncedAtOnce(t *testing.T) {
	t.Parallel()
	east, west := peered(t, time.Hour)
	first, second := east.listen(east.now), east.listen(east.now)
	east.useGateway("g1", first)
	west.dials("east", first)
	east.useGateway("g2", second)
	west.dials("east", first, second)
	east.apply(&catalog.Deregister{Node: "g1"})
	west.dials("east", second)
}

func TestNewTokenKeepsImportedServices(t *testing.T) {
	t.Parallel()
	east, west := peered(t, time.Hour)
	index := func() uint64 {
		_, index, err := read[[]*catalog.Imported](t.Context(), west.now(), &catalog.ImportedQuery{Peer: "east"})
		require.NoError(t, err)
		return index
	}
	before, key := index(), west.record("east").Key
	require.Empty(t, west.establish("east", east.token("west")))
	west.trusts("east", "east-id.consul", 1)
	require.Equal(t, before, index())
	require.NotEqual(t, key, west.record("east").Key)

	require.Empty(t, west.establish("east", newCluster(t, "other").token("west")))
	west.sees("east", "web")
}

// West's servers leave through its gateway, which knows only the routes that are in the state.
func TestDialThroughOwnGateway(t *testing.T) {
	t.Parallel()
	east, west := newCluster(t, "east"), newCluster(t, "west")
	var direct atomic.Int32
	east.address = east.listen(func() *Keeper {
		direct.Add(1)
		return east.now()
	})
	lost := west.server(t.Context(), false) // its certificate is not east's
	west.useGateway("g", west.listen(func() *Keeper {
		if all, _ := west.now().peerings(context.Background(), ""); len(all) == 0 {
			return lost
		}
		return east.now()
	}))
	outdated, token := east.token("west"), east.token("west")
	require.Contains(t, west.establish("east", outdated), "is not the newest one")
	require.Nil(t, west.record("east"))

	east.register("e1", "web")
	east.exports("west", "web")
	require.Empty(t, west.establish("east", token))
	west.sees("east", "web", "e1")
	require.Zero(t, direct.Load())

	west.useGateway("g", west.listen(func() *Keeper { return lost }))
	west.stop()
	east.register("e2", "web")
	west.start()
	west.sees("east", "web", "e1", "e2") // directly
}

// federate makes another datacenter with the CA of a cluster.
func (c *cluster) federate(name string) *cluster {
	other := newCluster(c.t, name)
	ask := &messages.Request{Read: &messages.Read{Query: &catalog.AuthorityQuery{}}}
	next := *c.Do(c.t.Context(), ask).Answer.Value.(*catalog.Authority)
	next.RaftIndex = other.Do(c.t.Context(), ask).Answer.Value.(*catalog.Authority).RaftIndex
	require.True(c.t, other.apply(&catalog.WriteAuthority{Authority: next}).OK)
	other.mu.Lock()
	defer other.mu.Unlock()
	other.authority, other.domain = c.authority, c.domain
	return other
}

func (c *cluster) addSidecar() {
	to := catalog.ProxyConfig{DestinationServiceName: "web"}
	require.True(c.t, c.apply(&catalog.Register{Node: "n", Address: "10.0.0.1", Service: &catalog.NodeService{
		Service: "web-proxy", Kind: catalog.KindProxy, Port: 1, Mesh: catalog.Mesh{Proxy: to.Proxy()}}}).OK)
}

func TestPeersOfOneFederation(t *testing.T) {
	t.Parallel()
	one, partner := newCluster(t, "one"), newCluster(t, "partner")
	two, three := one.federate("two"), one.federate("three")
	require.Empty(t, two.establish("one", one.token("two")), "it serves discovery")
	two.addSidecar()
	require.Empty(t, two.establish("one", one.token("two")), "an existing peering gets a new token")
	require.Contains(t, two.establish("three", three.token("two")), errOwnDomain.Error())
	require.Contains(t, three.establish("again", two.token("three")), errOwnDomain.Error())

	partner.addSidecar()
	require.Empty(t, partner.establish("one", one.token("partner")))
	partner.trusts("one", "one-id.consul", 1)
	require.Contains(t, partner.establish("two", two.token("partner")), errTakenDomain.Error())
	token := partner.token("three")
	require.Contains(t, three.establish("partner", token), errTakenDomain.Error())
	partner.apply(&catalog.DeletePeering{Name: "one"})
	require.Empty(t, three.establish("partner", token), "a refusal does not use the token up")
}

func TestConsulIsToldWhy(t *testing.T) {
	t.Parallel()
	east := newCluster(t, "east")
	parsed, err := parse(east.token("west"))
	require.NoError(t, err)
	require.True(t, Takes(parsed.ServerName, "h2"))
	require.False(t, Takes("server.east.consul", "h2"))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(parsed.CA[0]))
	conn, err := grpc.NewClient(east.address, grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{
		RootCAs: roots, ServerName: parsed.ServerName})))
	require.NoError(t, err)
	defer conn.Close()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		assert.ErrorContains(c, conn.Invoke(t.Context(), "/any.Service/Method", &emptypb.Empty{}, &emptypb.Empty{}),
			unsupported)
	}, 20*time.Second, 5*time.Millisecond)
}

func TestServerWithoutTheProtocol(t *testing.T) {
	t.Parallel()
	east, west := newCluster(t, "east"), newCluster(t, "west")
	parsed, err := parse(east.token("west"))
	require.NoError(t, err)
	cert, err := east.now().newCertificate(t.Context())
	require.NoError(t, err)
	for _, protocols := range [][]string{{"h2"}, nil} {
		l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{*cert},
			NextProtos: protocols})
		require.NoError(t, err)
		defer l.Close()
		go func() {
			if conn, err := l.Accept(); err == nil {
				io.Copy(io.Discard, conn)
				conn.Close()
			}
		}()
		parsed.ServerAddresses = []string{l.Addr().String()}
		require.Contains(t, west.establish("east", parsed.encode()), errProtocol.Error())
	}
}

func TestAnotherTokenAfterAnUnknownOutcome(t *testing.T) {
	t.Parallel()
	a, b := newCluster(t, "a"), newCluster(t, "b")
	b.deposed.Store(true)
	resp := b.now().Do(t.Context(), &messages.EstablishPeering{Peer: &messages.PeerRequest{Name: "a", Token: a.token("b")}})
	require.Equal(t, messages.Unknown, resp.Code)
	require.Contains(t, resp.Err, "generate another one")
	require.Eventually(t, func() bool {
		return !slices.ContainsFunc(a.now().Links(), func(l messages.PeerLink) bool { return l.Connected })
	},
		20*time.Second, 5*time.Millisecond)
	require.Empty(t, b.establish("a", a.token("b")))
	b.reaches("a", catalog.PeeringActive)
}

func TestALateUndoSparesALaterPeering(t *testing.T) {
	t.Parallel()
	a, b := newCluster(t, "a"), newCluster(t, "b")
	require.Empty(t, b.establish("a", a.token("b")))
	route := *b.record("a")
	route.Key = ""
	require.NoError(t, b.now().closeRoute(&catalog.Peering{Name: "a"}, &route))
	require.NotNil(t, b.record("a"))
}
