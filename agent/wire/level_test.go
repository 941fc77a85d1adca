package wire

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/catalog/level"
)

func TestEveryProcedureHasALevel(t *testing.T) {
	t.Parallel()
	rows := level.Releases()
	require.EqualValues(t, len(procedures)-1, rows[len(rows)-1].Procedure,
		"put the number into the last row of package level, or into a new row if that one is released")
}

func TestLevelsOfRequests(t *testing.T) {
	t.Parallel()
	for req, want := range map[*Request]uint8{
		{}:                               level.Oldest,
		{Procedure: &PeerLinks{}}:        level.Concord1,
		{Procedure: &Clients{}}:          level.Concord3,
		{Procedure: &UpgradeStatus{}}:    level.Concord4,
		{Procedure: &UnknownProcedure{}}: level.Newest + 1,

		{Read: &Read{Query: &catalog.RoutingQuery{}}}:                             level.Concord3,
		{Command: AppendCommand(nil, &catalog.DeleteAuthMethod{})}:                level.Concord1,
		{Command: AppendCommand(nil, &catalog.DeleteAuthMethod{LocalOnly: true})}: level.Concord3,
		{Command: []byte{Version, 0x91, 100}}:                                     100,
	} {
		require.Equal(t, want, req.Level(), "%+v", req)
	}
}
