package catalog

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog/level"
)

// The last row of the table has exactly the numbers that exist. Package wire checks those of the procedures.
func TestEveryNumberHasALevel(t *testing.T) {
	t.Parallel()
	const remedy = "put the number into the last row of package level, or into a new row if that one is released"
	rows := level.Releases()
	last := rows[len(rows)-1]
	require.EqualValues(t, level.Newest, last.Level)
	require.EqualValues(t, len(commands.list)-1, last.Level, remedy)
	require.EqualValues(t, len(queries.list)-1, last.Query, remedy)
	require.EqualValues(t, len(answers.list)-1, last.Answer, remedy)

	exist, listed := []byte{tableHistoryHead, tableHistory}, []byte{} // the history is no part of the list of tables
	for table, read := range tables {
		if read != nil {
			exist = append(exist, byte(table))
		}
	}
	for i, row := range rows {
		listed = append(listed, row.Tables...)
		if i > 0 {
			was := rows[i-1]
			if row.Level <= was.Level {
				was.Name, was.Tables = row.Name, nil
				require.Equal(t, was, row, "%s has new numbers, so it needs a level of its own", row.Name)
			}
			require.True(t, row.Query >= was.Query && row.Answer >= was.Answer && row.Procedure >= was.Procedure, row.Name)
		}
	}
	require.ElementsMatch(t, exist, listed, remedy)
}

func TestQueryLevels(t *testing.T) {
	t.Parallel()
	for q, want := range map[Query]uint8{
		&MeshGatewaysQuery{}:                                  level.Concord1,
		&VirtualRangesQuery{}:                                 level.Concord2,
		&InitialTokensQuery{}:                                 level.Concord3,
		&KVListQuery{View: "v"}:                               level.Concord1,
		&KVListQuery{Exact: true}:                             level.Concord8,
		&PastQuery{Exact: true}:                               level.Concord8,
		&PastQuery{View: "v"}:                                 level.Concord3,
		&NearQuery{Query: &NodesQuery{}}:                      level.Concord1,
		&NearQuery{Query: &PeerQuery{Query: &RoutingQuery{}}}: level.Concord3,
	} {
		require.Equal(t, want, QueryLevel(q), "%#v", q)
	}
	for _, q := range Queries() {
		v := reflect.ValueOf(q).Elem()
		for i := range v.NumField() {
			if v.Field(i).Type() == reflect.TypeFor[Query]() {
				v.Field(i).Set(reflect.ValueOf(&PastQuery{}))
				require.EqualValues(t, level.Concord3, QueryLevel(q), "QueryLevel must look into a %T", q)
			}
		}
	}
}
