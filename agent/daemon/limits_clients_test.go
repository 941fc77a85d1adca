package daemon

import (
	"strconv"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/node"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/entry"
)

func limitsOfClients(t *testing.T, fields string) *limits {
	e, err := entry.Read(entry.KindRequestLimit, `{"Name":"a","Mode":"enforcing",`+fields+`}`)
	require.NoError(t, err)
	l := newLimits(Config{Node: node.Config{Server: true}, Log: hclog.NewNullLogger()})
	l.clients.Store(&[]*clientLimit{newClientLimit(e.(*entry.RequestLimit), "dc1")})
	return l
}

func readBy(from wire.Origin, q catalog.Query) *wire.Request {
	return &wire.Request{Origin: from, Read: &wire.Read{Query: q}}
}

// An agent that does not tell its clients apart is limited as one, except for what may be its anti-entropy.
func TestAgentsThatStandForTheirClients(t *testing.T) {
	t.Parallel()
	l := limitsOfClients(t, `"Overrides":[{"Node":"N","ReadRate":0,"WriteRate":0}]`)
	for from, want := range map[wire.Origin][2]bool{
		{Agent: "n"}:                        {false, false},
		{Agent: "n", Opaque: true}:          {true, false},
		{Agent: "n", Address: "127.0.0.1"}:  {true, true},
		{Agent: "n2", Address: "127.0.0.1"}: {false, false},
	} {
		refused := func(c catalog.Command) bool {
			return l.take(&wire.Request{Origin: from, Command: wire.AppendCommand(nil, c)}) != nil
		}
		require.Equal(t, want, [2]bool{refused(&catalog.KVWrite{}), refused(&catalog.Register{})}, "%+v", from)
		require.Equal(t, want, [2]bool{l.take(readBy(from, &catalog.KVGetQuery{})) != nil,
			l.take(readBy(from, &catalog.NodeChecksQuery{})) != nil}, "%+v", from)
		require.Nil(t, l.take(readBy(from, &catalog.SnapshotQuery{Cursor: []byte{1}})), "a backup that has begun")
	}
}

// Each category that can be limited has requests, and takes no others.
func TestCategoriesOfRequests(t *testing.T) {
	t.Parallel()
	from := wire.Origin{Agent: "n", Address: "::1"}
	requests := map[string]*wire.Request{"DNS": readBy(wire.Origin{Address: "::1", DNS: true}, &catalog.UsageQuery{})}
	for category, q := range map[string]catalog.Query{"ACL": &catalog.RolesQuery{}, "Catalog": &catalog.NodesQuery{},
		"ConfigEntry": &catalog.ConfigEntriesQuery{}, "ConnectCA": &catalog.RootsQuery{},
		"Coordinate": &catalog.CoordinatesQuery{}, "DiscoveryChain": &catalog.ChainQuery{},
		"FederationState": &catalog.MeshGatewaysQuery{}, "Health": &catalog.NearQuery{Query: &catalog.HealthServiceQuery{}},
		"Intention": &catalog.IntentionsQuery{}, "Internal": &catalog.OverviewQuery{}, "KV": &catalog.KVKeysQuery{},
		"Peering": &catalog.PeeringsQuery{}, "PreparedQuery": &catalog.FindQuery{}, "Session": &catalog.SessionsQuery{},
		"Txn": &catalog.TxnQuery{}} {
		requests[category] = readBy(from, q)
	}
	for limited := range requests {
		l := limitsOfClients(t, `"`+limited+`":{"ReadRate":1e-9}`)
		for category, req := range requests {
			require.Nil(t, l.take(req))
			require.Equal(t, category == limited, l.take(req) != nil, "%s with a rate for %s", category, limited)
		}
	}
}

// Endlessly varied addresses take bounded memory, and do not free a client that goes on flooding.
func TestBucketsAreBounded(t *testing.T) {
	t.Parallel()
	l := limitsOfClients(t, `"ReadRate":1e-9`)
	take := func(address string) bool {
		return l.take(readBy(wire.Origin{Address: address}, &catalog.KVGetQuery{})) == nil
	}
	require.True(t, take("flooder"))
	for i := range 3 * maxBuckets {
		if !take(strconv.Itoa(i)) || i%1000 == 0 && take("flooder") {
			t.Fatal("wrong at address", i)
		}
	}
	all := &l.ofClients()[0].buckets
	require.LessOrEqual(t, len(all.young)+len(all.old), 2*maxBuckets)
}
