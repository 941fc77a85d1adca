package divergence

import (
	"encoding/hex"
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

// empty is a run of the entries in (from, to], without results or stamps.
func empty(from, to uint64) (run []Result) {
	for index := from + 1; index <= to; index++ {
		run = append(run, Result{Index: index})
	}
	return run
}

// wrongStamp is an entry whose stamp of the entry before it has z, which no server has computed.
func wrongStamp(index, term uint64) Result {
	return Result{Index: index, Stamp: Checksum{Term: term, From: index - 2, To: index - 1, Sum: sumOf(z)}}
}

func TestComparison(t *testing.T) {
	learns := step{learn(verdictFor(x, 1)), "Save x/1"}
	play(t, map[string]script{
		"a stamp in a later run": {"b", "abc", []step{{apply(command(1, x)), "Release"},
			{apply(firstRun(x, y)[1]), "Doubt y/0"}}},
		"a stamp of forgotten results passes": {"b", "abc", []step{{apply(command(1, x)), "Release"},
			{apply(empty(1, maxSums)...), "Release"}, {apply(Result{Index: maxSums + 1, Stamp: stampOf(y)}), "Release"}}},
		"a long run forgets none of its own": {"b", "abc", []step{
			{apply(append(empty(0, 2*maxSums), Result{Index: 2*maxSums + 1, Stamp: stampOf(y)})...), "Doubt y/0"}}},
		"AllowDivergence only reports": {"b", "abc", []step{just(func(r *rig) { r.cfg.AllowDivergence = true }),
			{applyFirst(x, y), "Tolerate, Release"}, {tick(0), ""}}},
		"a verdict voids the later stamps of its term": {"b", "abc", []step{learns,
			{apply(append(firstRun(x, y), wrongStamp(3, 1))...), "Release"}, {apply(wrongStamp(4, 2)), "Doubt z/0"}}},
		"a verdict voids no earlier stamp": {"b", "abc", []step{{learn(Checksum{Term: 1, From: 1, To: 2, Round: 1}), "Save ?/1"},
			differs}},
		"a server that agrees with the wrong stamp doubts the verdict": {"b", "abc", []step{{applyFirst(y, y), "Release"},
			{learn(verdictFor(x, 1)), "Save x/1, Doubt x/1"}}},
		"also if it applies the entries later": {"b", "abc", []step{learns, {applyFirst(y, y), "Doubt x/1"}}},
		"a run that ends during a doubt is withheld": {"b", "abc", []step{{applyFirst(y, y), "Release"},
			{learn(verdictFor(x, 1)), "Save x/1, Doubt x/1"}, {apply(empty(2, 3)...), ""}}},
	})
}

func TestRestarts(t *testing.T) {
	learns := step{learn(verdictFor(x, 1)), "Save x/1"}
	const announces = "Announce a, Announce c"
	play(t, map[string]script{
		"a replay meets the stamp again": {"b", "abc", []step{differs, {restart(2, Recollection{}, 0), ""}, differs}},
		"a replay that agrees goes on": {"b", "abc", []step{differs, {restart(2, Recollection{}, 0), ""},
			{applyFirst(y, y), "Release"}}},
		"a saved verdict lets a replay pass": {"b", "abc", []step{learns, {restart(2, Recollection{}, 0), ""},
			{applyFirst(x, y), "Release"}}},
		"a snapshot hides no difference from a later stamp": {"b", "abc", []step{{restart(2, recalled(command(1, x)), 1), ""},
			{apply(firstRun(x, y)[1]), "Doubt y/0"}}},
		"a snapshot hides no difference from a verdict": {"b", "abc", []step{learns,
			{restart(2, recalled(firstRun(y, y)...), 2), "Doubt x/1"}}},
		"a snapshot of concord.5 cannot be compared": {"b", "abc", []step{{restart(2, Recollection{}, 1), ""},
			{apply(firstRun(x, y)[1]), "Release"}}},
		"a durable machine's receipts differ": {"b", "abc", []step{{restart(2, recalled(firstRun(x, y)...), 2), "Doubt y/0"}}},
		"a verdict clears its receipts":       {"b", "abc", []step{learns, {restart(2, recalled(firstRun(x, y)...), 2), ""}}},
		"but not those of a later term": {"b", "abc", []step{
			{restart(4, recalled(append(firstRun(x, y), wrongStamp(3, 1), wrongStamp(4, 2))...), 4), "Doubt y/0"}, learns, saved,
			{tick(0), "Doubt z/0, Poll a, Poll c, " + announces + "; disputed"}}},
	})
}

func TestVerdicts(t *testing.T) {
	learns := step{learn(verdictFor(x, 1)), "Save x/1"}
	const announces, deposes = "Announce a, Announce n", "Announce a, Depose a in term 1, Announce n"
	play(t, map[string]script{
		"only a later round is news": {"b", "abN", []step{{learn(stampOf(x)), ""}, learns, {learn(verdictFor(x, 1)), ""},
			{learn(verdictFor(y, 2)), "Save y/2"}, {learn(verdictFor(x, 1)), ""}, {applyFirst(y, z), "Release"}}},
		"a majority overrules a verdict": {"b", "abc", []step{learns, saved, {applyFirst(y, z), "Doubt x/1"}, {vote("c", y), ""},
			{tick(0), "Save y/2, Poll a, Poll c, Announce a, Announce c; disputed"}, saved, {tick(0), "Release"}}},
		"they are repeated, and a new one at once": {"b", "abN", []step{learns, {tick(0), deposes}, {tick(timeout - 1), ""},
			{tick(1), deposes}, {learn(verdictFor(y, 2)), "Save y/2"}, {tick(0), deposes}}},
		"in a later term, until the results are forgotten": {"b", "abN", []step{learns, just(func(r *rig) { r.view.Term = 2 }),
			{apply(append(firstRun(x, y), empty(2, maxSums+1)...)...), "Release"}, {tick(0), announces},
			{apply(Result{Index: maxSums + 2}), "Release"}, {tick(timeout), ""}}},
		"in the overruled term, without end": {"b", "abN", []step{learns,
			{apply(append(firstRun(x, y), empty(2, maxSums+2)...)...), "Release"}, {tick(0), deposes}}},
	})
}

func TestVerdictsAreBounded(t *testing.T) {
	t.Parallel()
	var vs Verdicts
	for term := range uint64(2 * maxVerdicts) {
		vs = vs.with(Checksum{Term: term, To: term, Round: 1})
	}
	old := Checksum{Term: 1, To: 1, Round: 1}
	require.Len(t, vs, maxVerdicts)
	require.False(t, vs.lack(old), "servers would exchange it for ever")
	require.True(t, vs.with(old).Overrule(Checksum{Term: 1, To: 1}), "a replay must get past its own verdict")
}

func TestNextStamp(t *testing.T) {
	t.Parallel()
	stamped := just(func(r *rig) { r.Stamped(1) }).do
	for name, tt := range map[string]struct {
		before        []input
		appliedTerm   uint64
		from, to, sum uint64
	}{
		"a new result":             {[]input{apply(command(1, x))}, 1, 0, 1, sumOf(x)},
		"its own stamp covers it":  {[]input{apply(command(1, x)), stamped}, 1, 1, 1, 0},
		"another's stamp does":     {[]input{applyFirst(x, x)}, 1, 1, 2, 0},
		"an overruled one doesn't": {[]input{learn(verdictFor(x, 1)), applyFirst(x, y)}, 1, 0, 2, sumOf(x)},
		"a withheld run":           {[]input{applyFirst(x, y)}, 1, 0, 0, 0},
		"a loaded state":           {[]input{restart(1, recalled(command(1, x)), 1)}, 1, 1, 1, 0},
		"during a replay":          {[]input{restart(2, Recollection{}, 0), apply(command(1, x))}, 1, 0, 0, 0},
		"after a replay":           {[]input{restart(1, Recollection{}, 0), apply(command(1, x))}, 1, 0, 1, sumOf(x)},
		"in its own term":          {[]input{restart(2, Recollection{}, 0), apply(command(1, x))}, 2, 0, 1, sumOf(x)},
	} {
		r := newRig("a", "abc")
		for _, do := range tt.before {
			do(r)
		}
		require.Equal(t, Checksum{Term: 2, From: tt.from, To: tt.to, Sum: tt.sum}, r.NextStamp(2, tt.appliedTerm), name)
	}
}

// Other releases read these bytes, and compute these sums.
func TestFormats(t *testing.T) {
	t.Parallel()
	p, err := json.Marshal([]any{Vote{From: 1, To: 2}, Vote{1, 2, true, 3, 4}, Verdicts{{1, 2, 3, 4, 0}, {1, 2, 3, 4, 5}}})
	require.NoError(t, err)
	require.Equal(t, `[{"From":1,"To":2},{"From":1,"To":2,"Known":true,"Sum":3,"Progress":4},`+
		`[{"Term":1,"From":2,"To":3,"Sum":4},{"Term":1,"From":2,"To":3,"Sum":4,"Round":5}]]`, string(p))

	sums := recalled(command(1, "123456789")).Sums // its CRC-32C is e3069283, and entry 1 counts three times
	require.Equal(t, "0000000000000000"+"00000002a913b789", hex.EncodeToString(sums.EncodeAt(1)))
	require.Equal(t, sums, DecodeSums(sums.EncodeAt(1), 1))
	require.Empty(t, sums.EncodeAt(2))
	require.Equal(t, newSums(2), DecodeSums(nil, 2))
}
