package node

import (
	"fmt"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"

	"concord/agent/node/clusterid"
	"concord/agent/node/identity"
	"concord/swim"
)

// Until a server has confirmed its cluster, an agent stays with its servers while one of them lives.
func TestWhichClusterAnAgentFollows(t *testing.T) {
	t.Parallel()
	r := newRoster()
	for _, step := range []struct {
		servers string // the name of the cluster of each, in capitals if it is alive; -: none
		want    clusterid.ID
	}{
		{"", ""}, {"-", ""}, {"-Xyy", "X"}, {"XYY", "X"}, {"xYY", "Y"}, {"XYy", "Y"}, {"xy", "Y"}, {"XXYY", "Y"}, {"XXZ", "X"},
	} {
		r.servers = map[string]serverInfo{}
		for i, c := range step.servers {
			s := serverInfo{Server: identity.Server{ID: fmt.Sprint(i), Cluster: clusterid.ID(strings.Trim(strings.ToUpper(string(c)), "-")), State: swim.StateDead}}
			if unicode.IsUpper(c) {
				s.State = swim.StateAlive
			}
			r.servers[s.ID] = s
		}
		r.dropOtherClusters("")
		require.Equal(t, step.want, r.cluster, step.servers)
		for _, s := range r.servers {
			require.True(t, s.Cluster.Matches(r.cluster), step.servers)
		}
	}
	r.dropOtherClusters("Z")
	require.EqualValues(t, "Z", r.cluster)
}
