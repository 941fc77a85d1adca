package archive

import (
	"bytes"
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	other "github.com/vmihailenco/msgpack/v5"

	"concord/catalog"
	"concord/store/memstore"
)

// Ports keep their virtual addresses. The released Concord refuses proxies with fields that it does not know.
func TestPortsOfProxiesMove(t *testing.T) {
	t.Parallel()
	from, to := newCluster(t), newCluster(t)
	register := func(ports ...catalog.Port) []byte {
		proxy := catalog.ProxyConfig{DestinationServiceName: "api", Mode: transparent, LocalServicePorts: ports,
			Upstreams: []catalog.Upstream{{DestinationName: "db", LocalBindPort: 1}}}
		from.do(&catalog.Register{Node: "n", Address: "192.0.2.1", Service: &catalog.NodeService{Kind: catalog.KindProxy,
			Service: "proxy", Port: 1, Mesh: catalog.Mesh{Proxy: proxy.Proxy()}}})
		return save(t, from, "")
	}
	require.NotContains(t, string(recordsOf(t, bytes.NewReader(register()))[kindRegister][1].Value), "DestinationPort")
	web, admin := catalog.Port{Name: "web", Port: 80, Default: true}, catalog.Port{Name: "admin", Port: 81}
	register(web)
	done, err := restoreFrom(context.Background(), to, bytes.NewReader(register(admin, web)), "")
	require.NoError(t, err)
	require.Empty(t, done.Missing)
	chain, err := read[*catalog.CompiledChain](t, to, &catalog.ChainQuery{Service: "api", Datacenter: "dc1"}).Unfold()
	require.NoError(t, err)
	require.Equal(t, map[string]string{"web": "240.0.0.2", "admin": "240.0.0.3"}, chain.PortVirtualIPs)
}

// Consul 1.22 stores a service with named ports without a Port, and earlier releases know nothing but that.
func TestNamedPortsMove(t *testing.T) {
	t.Parallel()
	ports := catalog.Ports{{Name: "admin", Port: 81}, {Name: "web", Port: 80, Default: true}}
	from, to := newCluster(t), newCluster(t)
	from.do(&catalog.Register{Node: "n", Address: "192.0.2.1", Service: &catalog.NodeService{Service: "s", Ports: ports}})
	saved := save(t, from, "")
	value, err := recordsOf(t, bytes.NewReader(saved))[kindRegister][1].Decode()
	require.NoError(t, err)
	service := value.(map[string]any)["Service"].(map[string]any)
	require.EqualValues(t, 80, service["Port"])
	require.Equal(t, "admin", service["Ports"].([]any)[0].(map[string]any)["Name"])
	done, err := restoreFrom(context.Background(), to, bytes.NewReader(saved), "")
	require.NoError(t, err)
	require.Empty(t, done.Missing)
	require.Equal(t, ports, read[[]*catalog.ServiceNode](t, to, &catalog.ServiceNodesQuery{Service: "s"})[0].ServicePorts)

	service["Port"] = 0
	var ofConsul bytes.Buffer
	e := other.NewEncoder(&ofConsul)
	e.UseCompactInts(true)
	require.NoError(t, e.Encode(value))
	taken, err := Record{kindRegister, ofConsul.Bytes()}.take()
	require.NoError(t, err)
	batch := memstore.Open(memstore.NewDisk()).NewBatch()
	for _, p := range append([]catalog.Portable{&catalog.Node{Node: "n"}}, taken...) {
		refusal, err := catalog.Restore(batch, p)
		require.NoError(t, err)
		require.Empty(t, refusal)
	}
	port := 0
	require.NoError(t, batch.Scan([]byte{catalog.FirstKey}, []byte{catalog.LastKey}, func(k, v []byte) bool {
		if p, _ := catalog.Export(k, v); p != nil {
			if i, is := p.(*catalog.Instance); is {
				port = i.Port
			}
		}
		return true
	}))
	require.Equal(t, 80, port)
}
