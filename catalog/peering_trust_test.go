package catalog

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/ca"
)

// A trust domain belongs to one peering, and to this cluster its own. Only exported services hear of it.
func TestTrustHasOneOwner(t *testing.T) {
	t.Parallel()
	_, pair, err := ca.New(ca.Root{CommonName: "east", Valid: ca.Day}, time.Now())
	require.NoError(t, err)
	pem := string(pair.Cert)
	m, i := populated(t), uint64(100)
	apply := func(c Command) Result {
		t.Helper()
		require.NoError(t, Prepare(c))
		i++
		r, _ := m.apply(t, i, c)
		return r
	}
	apply(&WritePeering{Peering{ID: idB, Name: "west", State: PeeringActive, Key: "k"}})
	write := func(id, peer, domain string) Result {
		return apply(&WriteTrust{id, Trust{Peer: peer, Domain: domain, Roots: []string{pem}}})
	}
	domains := func(q *TrustQuery) (list []string) {
		for _, one := range m.run(t, q).Value.([]*Trust) {
			require.Equal(t, []string{pem}, one.Roots)
			list = append(list, one.Peer+" "+one.Domain)
		}
		return list
	}
	require.True(t, write(idA, "east", "East.consul").OK)
	require.Equal(t, []string{"east east.consul"}, domains(&TrustQuery{Peer: "east"}))
	require.Equal(t, []string{"east east.consul"}, domains(&TrustQuery{Service: "WEB"}))
	require.Empty(t, domains(&TrustQuery{Service: "db"}), "it is not exported")

	require.Contains(t, write(idB, "west", "east.consul").Err, `"east" has the trust domain`)
	require.Contains(t, write(idB, "west", "A.consul").Err, "of this cluster")
	require.False(t, write(idA, "west", "west.consul").OK, "another peering")
	require.Empty(t, domains(&TrustQuery{Peer: "west"}))

	require.True(t, write(idB, "west", "west.consul").OK)
	west := m.run(t, &PeeringsQuery{Name: "west", Secrets: true}).Value.([]*Peering)[0]
	west.State, west.TrustRoots = PeeringFailing, nil
	require.True(t, apply(&WritePeering{*west}).OK)
	require.Len(t, domains(&TrustQuery{Peer: "west"}), 1, "the same cluster")
	west = m.run(t, &PeeringsQuery{Name: "west", Secrets: true}).Value.([]*Peering)[0]
	west.Key = "that of another cluster"
	require.True(t, apply(&WritePeering{*west}).OK)
	require.Empty(t, domains(&TrustQuery{Peer: "west"}))

	for _, bad := range []Trust{{Domain: "a", Roots: []string{"x"}}, {Domain: "a"}, {Roots: []string{pem}},
		{Domain: "a/b", Roots: []string{pem}}, {Domain: "a", Roots: make([]string, maxTrustRoots+1)}} {
		require.ErrorIs(t, Prepare(&WriteTrust{idA, bad}), errTrust)
	}
}

// A root that is an intermediate may come with its chain. Those who trust it take only the first certificate.
func TestPeersRootMayHaveItsChain(t *testing.T) {
	t.Parallel()
	_, pair, err := ca.New(ca.Root{CommonName: "root", Valid: ca.Day}, time.Now())
	require.NoError(t, err)
	root := string(pair.Cert)
	prepare := func(text string) error { return Prepare(&WriteTrust{idA, Trust{Domain: "a", Roots: []string{text}}}) }
	require.NoError(t, prepare(root+root))
	for _, bad := range []string{"", root + "x", root + string(pair.Key)} {
		require.ErrorIs(t, prepare(bad), errTrust)
	}
}
