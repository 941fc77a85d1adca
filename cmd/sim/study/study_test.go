//go:build system

package study

import (
	"encoding/csv"
	"encoding/xml"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/sim/study/agentstudy"
	"concord/sim/study/studytest"
)

// TestMain makes the test binary the command, so that tests see its output and exit code, and can interrupt it.
func TestMain(m *testing.M) {
	if os.Getenv("RUN_STUDY") == "" {
		os.Exit(m.Run())
	}
	Subjects[1] = Subjects[1].With(gaugeProtocol)
	Subjects = append(Subjects, agentstudy.Subject, toySubject)
	go func() {
		<-hanging
		self, _ := os.FindProcess(os.Getpid())
		_ = self.Signal(os.Interrupt) // the test fails otherwise
	}()
	os.Exit(Main(os.Args[1:]))
}

// folder is where a user runs the command.
type folder struct {
	*testing.T
	dir string
}

func newFolder(t *testing.T) folder {
	t.Parallel()
	return folder{t, t.TempDir()}
}

func (f folder) run(code int, line string) string {
	f.Helper()
	self, err := os.Executable()
	require.NoError(f, err)
	cmd := exec.Command(self, shellWords(line)...)
	cmd.Dir, cmd.Env = f.dir, append(os.Environ(), "RUN_STUDY=1")
	out, _ := cmd.CombinedOutput()
	require.Equal(f, code, cmd.ProcessState.ExitCode(), "%s\n%s", line, out)
	return string(out)
}

// shellWords splits a line at the spaces outside of single quotes.
func shellWords(line string) (words []string) {
	for _, word := range regexp.MustCompile(`(?:'[^']*'|\S)+`).FindAllString(line, -1) {
		words = append(words, strings.ReplaceAll(word, "'", ""))
	}
	return words
}

func (f folder) write(name, text string) {
	require.NoError(f, os.MkdirAll(filepath.Dir(filepath.Join(f.dir, name)), 0o755))
	require.NoError(f, os.WriteFile(filepath.Join(f.dir, name), []byte(text), 0o644))
}

func (f folder) files(dir string) map[string]string {
	all := map[string]string{}
	entries, _ := os.ReadDir(filepath.Join(f.dir, dir))
	for _, e := range entries {
		text, err := os.ReadFile(filepath.Join(f.dir, dir, e.Name()))
		require.NoError(f, err)
		if all[e.Name()] = string(text); strings.HasSuffix(e.Name(), ".svg") {
			require.NoError(f, xml.Unmarshal(text, new(any)), e.Name())
			require.NotContains(f, string(text), "NaN", e.Name())
			require.Less(f, len(text), 40_000, e.Name())
		} else if strings.HasSuffix(e.Name(), ".html") { // its command names the directory
			all[e.Name()] = strings.ReplaceAll(string(text), " study "+dir+"/", " study DIR/")
		}
	}
	return all
}

func (f folder) rows(dir, name string) [][]string {
	rows, err := csv.NewReader(strings.NewReader(f.files(dir)[name])).ReadAll()
	require.NoError(f, err)
	return rows
}

func TestTheWrittenFileRepeatsTheStudyWithAnyParallelism(t *testing.T) {
	f := newFolder(t)
	f.write("m.csv", "from,a,b\na,1,30-40\nb,30-40,1\n")
	f.run(0, "toy -latency=m.csv -vary loss=0..50 -vary backoff=on,off -seeds=20 -from=5 -parallel=1 -out first")
	require.NoError(t, os.Remove(filepath.Join(f.dir, "m.csv")))
	f.run(0, "first/toy.study.yaml -parallel=7 -out second")
	first := f.files("first")
	assert.Equal(t, first, f.files("second"))
	assert.Len(t, first, 8)
	assert.Regexp(t, `(?s)commit: .*#   retry-interval: 1s\n#   tries: 20\n`, first["toy.study.yaml"])
	assert.Regexp(t, `^loss,backoff,seed,delivery \(ms\),sent,waited \(ms\),censored,hash\n0,on,5,3\d\.`,
		first["toy-runs.csv"])
	assert.Equal(t, 1+6*2*20, strings.Count(first["toy-runs.csv"], "\n"))
}

func TestCensoredRunsAreCountedAndShown(t *testing.T) {
	f := newFolder(t)
	out := f.run(0, "toy -tries=1 -vary loss=0,20,100 -measure=delivery")
	censored := 0
	for _, row := range f.rows("figures/toy", "toy-runs.csv") {
		if row[0] == "20" && row[2] == "Inf" && row[5] == "delivery" {
			censored++
		}
	}
	assert.Equal(t, 4, censored)
	assert.Regexp(t, `median, ms\n0 .*\]\n20 +1\.\d+ .* \(4 of 30 censored\)\n100 +never \(30 of 30 censored\)`, out)
	assert.Regexp(t, `(?s)>4/30<.*>30/30<`, f.files("figures/toy")["delivery.svg"])
	assert.Contains(t, f.run(0, "toy -tries=1 -loss=20 -measure=delivery -statistic=mean"), "unknown (4 of 30 censored)")
}

func TestAPercentileOfTooFewRunsIsCalledOut(t *testing.T) {
	f := newFolder(t)
	const warning = "Warning: p99.9 needs at least 1000 runs. With fewer it is only the largest value."
	assert.Contains(t, f.run(0, "toy -seeds=999 -measure=delivery -statistic=p99.9"), warning)
	assert.Contains(t, f.files("figures/toy")["delivery.svg"], "Warning")
	assert.Contains(t, f.run(0, "toy -seeds=9 -measure=delivery -statistic=p10"), "only the smallest")
	assert.NotContains(t, f.run(0, "toy -seeds=1000 -measure=delivery -statistic=p99.9"), "Warning")
	assert.NotContains(t, f.run(0, "toy -seeds=1 -measure=delivery -statistic=max"), "Warning")
}

func TestRegionsWithoutAHostAreCalledOut(t *testing.T) {
	f := newFolder(t)
	for line, hosts := range map[string]string{"gossip -vary members=4,5": "4", "raft -servers=3": "3",
		"raft -servers=3 -scenario=join": "4"} {
		assert.Contains(t, f.run(0, line+" -latency=five-regions.csv -seeds=1"),
			"Warning: "+hosts+" hosts use only the first "+hosts+" of the 5 regions of five-regions.csv.")
	}
}

func TestPlotsNameTheSizeAndPercentages(t *testing.T) {
	f := newFolder(t)
	f.run(0, "raft -loss=10 -seeds=1 -measure=elected")
	assert.Contains(t, f.files("figures/raft")["elected.svg"], "servers=5, loss=10%;")
	f.run(0, "gossip -vary members=4,5 -vary loss=1,2% -seeds=1 -measure=dissemination")
	assert.Regexp(t, `(?s)>seeds 1 to 1.* loss=1%<.* loss=2%<`, f.files("figures/gossip")["dissemination.svg"])
}

func TestSettingsWithoutEffectAreCalledOut(t *testing.T) {
	f := newFolder(t)
	assert.Contains(t, f.run(0, "toy -vary ignored=1,2"), "no difference, for any seed: (ignored=1) = (ignored=2)")
	assert.Contains(t, f.run(2, "toy -vary backoff=on,off"), "backoff has no effect here: it needs loss")
	assert.Contains(t, f.run(2, "toy -backoff=off -vary tries=31 -vary loss=0,10"), "loss=0: tries must be")
	f.run(0, "toy -backoff=off -vary loss=0,10")
	assert.NotContains(t, f.run(0, "toy -vary tries=0,1"), "no difference")
	assert.Contains(t, f.run(2, "toy -measure=absent"), "no run measured absent")
}

func TestFinishedRunsSurvive(t *testing.T) {
	f := newFolder(t)
	assert.Contains(t, f.run(130, "toy -vary loss=0,10 -hangs=4 -parallel=1"), "only 6 of 60 runs have ended")
	assert.Len(t, f.rows("figures/toy", "toy-runs.csv"), 1+6)
	assert.Contains(t, f.run(1, "toy -vary loss=0,10 -fails=3 -parallel=1"), "loss=0, seed=3: broken invariant")
	assert.Len(t, f.rows("figures/toy-2", "toy-runs.csv"), 1+4)
}

func TestBadCommandLinesAreRefusedBeforeAnyRun(t *testing.T) {
	f := newFolder(t)
	for line, want := range map[string]string{
		"":                                  "name a subject",
		"tyo":                               `did you mean "toy"`,
		"none.yaml":                         "no such file",
		"toy -trys=3":                       `did you mean "tries"`,
		"toy -max-tries=3":                  `is named "tries"`,
		"toy -seed=3":                       `did you mean "seeds"`,
		"toy -from=18446744073709551615":    "below 2^64",
		"toy -vary trys=1,2":                `did you mean "tries"`,
		"toy -vary interval=1s,2s":          `did you mean "retry-interval"`,
		"toy -preset=fsat":                  `did you mean "fast"`,
		"toy -measure=delivry":              `did you mean "delivery"`,
		"toy -tries=1 -tries=2":             "-tries is given twice",
		"toy -seeds=1 -seeds=2":             "-seeds is given twice",
		"toy -vary tries=1 -vary tries=2":   "varied twice",
		"toy -tries=1 -vary tries=2,3":      "both fixed and varied",
		"toy -vary tries=1,2,31":            "with tries=31: tries must be at most 30",
		"toy -vary retry-interval=1s,0":     "retry-interval cannot be 0",
		"toy -retry-interval=150":           "with its unit",
		"toy -tries=-1":                     "not negative",
		"toy -tries=1.5":                    "whole number",
		"toy -tries=":                       "write a number",
		"toy -backoff=maybe":                "on or off",
		"toy -loss=101":                     "percentage",
		"toy -loss=NaN":                     "percentage",
		"toy -bandwidth=10":                 "such as 10Mbit",
		"toy -latency=9ms-1ms":              "or name a CSV file",
		"toy -vary tries":                   "NAME=VALUES",
		"toy -vary tries=1, 2":              "without spaces",
		"toy -seeds=0":                      "must be positive",
		"toy -seeds=99999999":               "seeds must be 1 to",
		"toy -measure=sent -plot=series":    "not measured over time",
		"toy -measure=sent -statistic=p100": "no statistic",
		"toy -tries=\x1b[2J":                "tries= [2J",
	} {
		assert.Contains(t, f.run(2, line), want)
	}
	assert.Empty(t, f.files("figures"))
}

const paper = `subject: toy
title: <b>"A" & B</b>
seeds: 40
settings: {latency: m.csv}
vary: {loss: [0, 50]}
variants:
  - {name: paper, set: {backoff: off, retry-interval: 10ms}}
  - {name: "=with\e[2J, backoff", add: {backoff: on}}
table:
  - {measure: delivery, statistic: max, percent-of: {variant: paper}}
plots:
  - {name: all, kind: cdf, measure: delivery, log: x}
  - {name: gains, measure: delivery, x: variant, where: {loss: 50}, log: y}
  - {name: lines, measure: sent, log: xy}
  - {measure: waited}
published:
  - {measure: delivery, statistic: median, where: {loss: 0}, value: 8, source: figure 1}
  - {measure: sent, where: {loss: 50}, value: 1, bound: over, source: figure 2}
quick: {seeds: 2, vary: {loss: [0, 10]}}
`

func TestAStudyFileComparesVariantsWithPublishedFigures(t *testing.T) {
	f := newFolder(t)
	f.write("in/paper.yaml", "\ufeff"+strings.ReplaceAll(paper, "\n", "\r\n"))
	f.write("in/m.csv", "RTT;a;b\na;1;20\nb;20;1\n")
	out := f.run(0, "in/paper.yaml")
	assert.Regexp(t, `delivery: median, ms +loss=0% +8 +10 \(\+25 %\) +10 \(\+25 %\) +figure 1`, out)
	assert.Regexp(t, `sent: mean +loss=50% +over 1 .*figure 2`, out)
	assert.Regexp(t, `\n50 +paper +100\n`, out)
	assert.NotContains(t, out, "\x1b")
	assert.Equal(t, "'=with [2J, backoff", f.rows("figures/paper", "paper-runs.csv")[41][1])
	files := f.files("figures/paper")
	assert.Contains(t, files["all.svg"], "&lt;b&gt;")
	assert.Contains(t, files["all.svg"], "published")
	f.run(0, "figures/paper/paper.study.yaml -out again")
	assert.Equal(t, files, f.files("again"))

	assert.NotContains(t, f.run(0, "in/paper.yaml -quick -out quick"), "figure 2")
	assert.NotContains(t, f.files("quick"), "gains.svg")
	f.run(0, "quick/paper.study.yaml -out quick-again")
	assert.Equal(t, f.files("quick"), f.files("quick-again"))
}

func TestBadStudyFilesAreRefused(t *testing.T) {
	f := newFolder(t)
	f.write("m.csv", sample)
	for _, c := range [][3]string{
		{"seeds: 40", "seed: 40", `line 3: there is no key "seed": did you mean "seeds"?`},
		{"seeds: 40", "seeds: many", "line 3: the value `many` must be a whole number"},
		{"seeds: 40", "seeds: 0", "seeds must be 1 to"},
		{"seeds: 40", "seeds: 40\nseeds: 4", "already defined"},
		{"subject: toy", "", "needs a line such as"},
		{"quick:", "---\nquick:", "has one study"},
		{"latency: m.csv", "tries: 1, tries: 2", `"tries" is given twice`},
		{"latency: m.csv", "tries: ", `"tries" needs a value`},
		{"add: {backoff: on}", "add: {loss: 1}", "both varied and set"},
		{"name: all", "name: ../all", "a name of its own"},
		{"name: all", "name: lines", "a name of its own"},
		{"where: {loss: 0}", "where: {loss: 1}", `no value of loss "1"`},
		{"where: {loss: 0}", "where: {tries: 1}", `no varied setting "tries"`},
		{"{variant: paper}", "{variant: papr}", `did you mean "paper"`},
		{", source: figure 1", "", "needs a value and its source"},
		{"kind: cdf", "knid: cdf", `did you mean "kind"`},
	} {
		f.write("bad.yaml", strings.Replace(paper, c[0], c[1], 1))
		assert.Contains(t, f.run(2, "bad.yaml"), c[2])
	}
}

func TestHelpListsSettingsAndMeasures(t *testing.T) {
	f := newFolder(t)
	assert.Regexp(t, `(?s)-retry-interval=1s +time between tries.*-backoff=on .*delivery +ms +time until.*-seeds`,
		f.run(0, "toy -help"))
	for _, s := range Subjects {
		assert.Contains(t, f.run(0, "-help"), s.About)
		assert.Contains(t, f.run(0, s.Name+" -help"), s.Measures[0].About)
	}
}

func TestEverySettingOfTheToy(t *testing.T) {
	t.Parallel()
	subject := *toySubject
	subject.Names = map[string]string{"MaxTries": "tries", "Ignored": "-", "Fails": "-", "Hangs": "-"}
	studytest.EverySetting(t, &subject, "loss=90", "tries=1", "header-bytes=28 bandwidth=10kB loss=0", "retry-interval=0 refused")
}
