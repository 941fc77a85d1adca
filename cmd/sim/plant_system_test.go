//go:build system

package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
	"concord/sim/mutants"
)

// repository is a copy of the small one of sim/mutants, as the working directory, with the bugs to plant in it.
type repository struct {
	t    *testing.T
	bugs []mutants.Mutant
}

func newRepository(t *testing.T, bugs ...string) *repository {
	need.Go(t)
	root := t.TempDir()
	require.NoError(t, os.CopyFS(root, os.DirFS("../../sim/mutants/testdata/small")))
	t.Chdir(root)
	r := &repository{t: t}
	for _, name := range bugs {
		r.bugs = append(r.bugs, mutants.Mutant{Name: name, File: "raft/raft.go", Old: `"none"`, New: `"` + name + `"`})
	}
	return r
}

// plant runs the command, checks its exit code, and returns its standard output.
func (r *repository) plant(code int, args string) string {
	r.t.Helper()
	out, err := os.Create(filepath.Join(r.t.TempDir(), "out"))
	require.NoError(r.t, err)
	defer func(stdout *os.File) { os.Stdout = stdout }(os.Stdout)
	os.Stdout = out
	got := plant(r.bugs, strings.Fields(args))
	require.NoError(r.t, out.Close())
	require.Equal(r.t, code, got, r.read(out.Name()))
	return r.read(out.Name())
}

// remedy carries out the command that another one has printed.
func (r *repository) remedy(printed string) {
	r.t.Helper()
	command := regexp.MustCompile(`: go run ./cmd/sim mutants (.*)`).FindStringSubmatch(printed)
	require.NotNil(r.t, command, printed)
	r.plant(0, command[1])
}

func (r *repository) read(path string) string {
	text, err := os.ReadFile(path)
	require.NoError(r.t, err)
	return string(text)
}

func (r *repository) edit(path, old, changed string) {
	require.NoError(r.t, os.WriteFile(path, []byte(strings.Replace(r.read(path), old, changed, 1)), 0o600))
}

func TestStaleSeedsAndTracesAreNoticedAndRenewed(t *testing.T) {
	r := newRepository(t, "talk", "leaders", "harmless")
	r.bugs[0].Preset, r.bugs[2].Missed = mutants.Pools, "it does no harm"
	r.plant(0, "-explore -update -only=leaders")
	printed := r.plant(1, "-check")
	require.Contains(t, printed, "FAIL talk: it has neither a seed nor a trace\n")
	r.remedy(printed)
	const good = "3 planted bugs: 1 found by a seed, 1 by a trace, 0 by both, 0 by a verdict alone; " +
		"1 known to be missed, 0 failed\n"
	require.Equal(t, good, r.plant(0, "-check"))

	r.edit("raft/raft.go", "Shift = 0", "Shift = 2")
	r.edit("sim/testdata/golden.txt", "00", "01")
	before := r.read(record)
	printed = r.plant(1, "-check")
	require.Contains(t, printed, "FAIL leaders: its trace no longer finds it by Election Safety\n"+
		"FAIL talk: its seed no longer finds it by rest: pools seed 3 passes\nThe golden hashes have changed")
	require.Equal(t, before, r.read(record))
	r.remedy(printed)
	require.Equal(t, good, r.plant(0, "-check"))
	golden, err := mutants.Golden(".")
	require.NoError(t, err)
	require.Regexp(t, golden+`\ntalk +pools +5  rest\n`, r.read(record))
}

// Each engine has a verdict for one bug. Other checkers, and rules that refuse without the bug too, do not count.
func TestVerdictsAreFoundReplayedAndRenewed(t *testing.T) {
	r := newRepository(t, "walked", "explored", "seeded", "leaders")
	const verdicts = records + "/judged.txt"
	r.plant(0, "-explore -update -only=leaders")
	printed := r.plant(0, "-judge -update -seeds=6")
	require.Regexp(t, `walked +breaks one-vote in walk seed 130 \(CPU: walk [\d.]+s\)\n`, printed)
	require.Regexp(t, `leaders +NOT FOUND \(CPU: walk .*, explorer .*, late .*, swarm .*, torture .*\)\n`, printed)
	require.Regexp(t, `^walked +walk +130  one-vote\nexplored +raft/\S+ +trace  quorum\n`+
		`seeded +swarm +3  lease\nleaders +not found\n$`, r.read(verdicts))
	r.plant(1, "-judge -seeds=1 -duration=1ms -only=leaders")
	const good = "0 found by a seed, 1 by a trace, 0 by both, 3 by a verdict alone; 0 known to be missed, 0 failed\n"
	require.Contains(t, r.plant(0, "-check"), good)

	r.edit(verdicts, "one-vote", "two-votes")
	printed = r.plant(1, "-check -only=walked")
	require.Contains(t, printed, "FAIL walked: the judge no longer finds it by two-votes: a breaks the rule one-vote")
	r.remedy(printed)

	r.edit("raft/raft.go", "Shift = 0", "Shift = 2")
	printed = r.plant(1, "-check")
	require.Contains(t, printed, "FAIL seeded: the judge no longer finds it by lease: swarm seed 3 passes\n")
	require.Regexp(t, `FAIL explored: the judge no longer finds it by quorum: a trace of \S+ passes\n`, printed)
	before := r.read(verdicts)
	r.plant(1, "-judge -update -seeds=1 -only=seeded")
	require.Contains(t, r.plant(1, "-update -seeds=1 -only=seeded"), "FAIL seeded: the judge no longer finds it\n")
	require.Equal(t, before, r.read(verdicts), "a lost verdict stays")
	r.plant(0, "-update -seeds=6")
	require.Contains(t, r.plant(0, "-check"), good)
	require.NotContains(t, r.read(record), "walked", "a verdict needs no seed")
}

func TestALostBugKeepsFailing(t *testing.T) {
	r := newRepository(t, "keys")
	r.plant(0, "-seeds=3 -write="+record)
	before := r.read(record)
	require.Regexp(t, `keys +torture +2  votes\n`, before)

	r.edit("raft/raft.go", "Shift = 0", "Shift = 2")
	printed := r.plant(1, "-update -seeds=3")
	require.Contains(t, printed, "FAIL keys: none of 6 seeds finds it by votes\n")
	require.Equal(t, before, r.read(record))
	r.plant(1, "-check")
	r.remedy(printed)
	r.plant(0, "-check")
}
