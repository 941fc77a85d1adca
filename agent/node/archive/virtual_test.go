package archive

import (
	"bytes"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// Consul 2.0.3 gave these addresses. They stay in a migration, in a backup, and in the records for a rollback.
func TestAddressesOfOtherRangesStay(t *testing.T) {
	t.Parallel()
	for file, want := range map[string][]string{
		"range.snap": {"10.99.0.1", "10.99.0.2", "10.99.0.3"},
		"ipv6.snap":  {"2000::ffff:0:1", "2000::ffff:0:2", "2000::ffff:0:3"},
	} {
		check := func(c *cluster, when string) {
			for i, name := range []string{"web", "db", "api"} {
				chain, err := read[*catalog.CompiledChain](t, c, &catalog.ChainQuery{Service: name}).Unfold()
				require.NoError(t, err)
				got := chain.AutoVirtualIPs[0]
				if chain.VirtualInIPv6 {
					got = chain.InIPv6(got)
				}
				require.Equal(t, want[i], got, "%s of %s %s", name, file, when)
			}
			proxy := read[[]*catalog.CheckServiceNode](t, c, &catalog.HealthServiceQuery{Service: "db", Mesh: true})[0]
			require.Equal(t, want[1], proxy.Service.VirtualTags()["db"], "the tag in %s %s", file, when)
		}
		distances := func(archive []byte) map[string]string {
			all := map[string]string{}
			for _, r := range recordsOf(t, bytes.NewReader(archive))[kindVirtualIP] {
				var v virtualIP
				require.NoError(t, decode(r.Value, &v))
				all[v.Service.ServiceName.Name] = v.IP
			}
			return all
		}
		restored := func(archive []byte) *cluster {
			c := newCluster(t)
			_, err := restoreFrom(t.Context(), c, bytes.NewReader(archive), "")
			require.NoError(t, err)
			return c
		}
		consuls, err := os.ReadFile(filepath.Join(filepath.Dir(consul1_22), file))
		require.NoError(t, err)
		c := restored(consuls)
		check(c, "at once")
		early := save(t, c, "")
		check(restored(early), "in a backup before the leader has set the range")
		require.Equal(t, distances(consuls), distances(early), file)
		require.True(t, c.do(&catalog.SetVirtualRanges{Ranges: catalog.VirtualRanges{IPv4: "10.99.0.0/16"}}).OK)
		check(c, "with the configured range")
		own := save(t, c, "")
		check(restored(own), "in a backup")
		require.Len(t, distances(own), 3)
		require.Equal(t, distances(consuls), distances(own), file)
	}
}

func TestManualAddressesStayInBothFamilies(t *testing.T) {
	t.Parallel()
	from, to, want := newCluster(t), newCluster(t), []string{"10.0.0.1", "fd00::1"}
	native := &catalog.NodeService{ID: "web", Service: "web", Port: 80}
	native.Connect.Native = true
	require.True(t, from.do(&catalog.Register{Node: "n", Address: "10.1.0.1", Service: native}).OK)
	without := save(t, from, "")
	require.True(t, from.do(&catalog.AssignAddresses{Service: "web", Addresses: want}).OK)
	for _, archive := range [][]byte{save(t, from, ""), without} { // one without addresses leaves those of the cluster
		_, err := restoreFrom(t.Context(), to, bytes.NewReader(archive), "")
		require.NoError(t, err)
		chain, err := read[*catalog.CompiledChain](t, to, &catalog.ChainQuery{Service: "web"}).Unfold()
		require.NoError(t, err)
		require.Equal(t, want, chain.ManualVirtualIPs)
	}
}

// After a rollback, Consul has the distance from a full range to 240.0.0.1.
func TestAnOverflowHidesNoRange(t *testing.T) {
	t.Parallel()
	var n numbering
	for name, away := range map[string]string{"a": "0.0.0.1", "late": "229.157.0.1"} {
		n.postpone(taken{all: []catalog.Portable{&catalog.VirtualAddresses{Service: name, Chosen: netip.MustParseAddr(away)}}})
	}
	for _, tags := range []map[string]string{{"a": "10.99.0.1"}, {"late": "240.0.0.1"}} {
		start, _ := n.startByTags(tags)
		require.Equal(t, "10.99.0.0", start.String())
	}
}
