package catalog

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestUsesAreRecordedHourly(t *testing.T) {
	t.Parallel()
	m, index := newMachine(), uint64(0)
	do := func(c Command) (Result, []Topic) {
		index++
		return m.apply(t, index, c)
	}
	use := func(secret string, after time.Duration) Result {
		result, topics := do(&Guarded{Client: Client{Token: Fingerprint(idB)}, Time: dawn.Add(after),
			Command: &UseTokens{[]string{Fingerprint(secret)}}})
		require.Empty(t, topics)
		return result
	}
	last := func() time.Time {
		return m.run(t, &TokensQuery{Accessor: idA, Used: true}).Value.([]*Token)[0].LastUsedTime
	}
	create := &WriteToken{Token{AccessorID: idA, SecretID: idB}, true}
	do(create)
	require.True(t, use(idB, 0).Denied, "the history is off")
	do(historyEntry(t, ""))
	require.True(t, use("unknown", 0).Denied)
	require.True(t, use(idB, 0).OK)
	require.True(t, use(idB, 59*time.Minute).Denied)
	require.Equal(t, dawn, last())
	require.True(t, use(idB, time.Hour).OK)
	require.Equal(t, dawn.Add(time.Hour), last())
	require.Zero(t, m.run(t, &TokensQuery{Accessor: idA}).Value.([]*Token)[0].LastUsedTime)

	require.True(t, use(idB, 1000*time.Hour).OK)
	require.True(t, use(idB, 2*time.Hour).OK, "the clock was wrong")
	do(historyEntry(t, `,"Enabled":false`))
	require.Zero(t, last(), "it would be outdated")
	do(historyEntry(t, ""))
	require.Equal(t, dawn.Add(2*time.Hour), last())

	do(&DeleteToken{idA})
	do(create)
	require.Zero(t, last())
	require.Error(t, Validate(&UseTokens{make([]string, MaxTokenUses+1)}))
}

func TestEndTokensSparesALaterToken(t *testing.T) {
	t.Parallel()
	m, ends := newMachine(), dawn.Add(time.Hour)
	m.apply(t, 1, &WriteToken{Token{AccessorID: idA, SecretID: idB, CreateTime: dawn, ExpirationTime: ends}, true})
	m.apply(t, 2, &EndTokens{Accessors: []string{idA}, ExpiredBy: ends.Add(-1)})
	require.Len(t, m.run(t, &TokensQuery{Accessor: idA}).Value, 1)
	m.apply(t, 3, &EndTokens{Accessors: []string{idA}, ExpiredBy: ends})
	require.Empty(t, m.run(t, &TokensQuery{Accessor: idA}).Value)
}
