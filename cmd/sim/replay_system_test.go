//go:build system && unix

package main

import (
	"html"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
)

// goCommand makes a shell take an empty folder for the repository, so that no command writes into the real one.
const goCommand = `go() {
	case "$1 $2 $3" in
	'run ./cmd/sim mutants') shift 2; (cd "$ROOT" && "$SIM" "$@") ;;
	'run ./cmd/sim '*) shift 2; "$SIM" "$@" ;;
	*) (cd "$ROOT" && command go "$@") ;;
	esac
}
`

// replayCase is a command line, and the commands that follow from it.
type replayCase struct {
	first string
	// printed has a pattern for each further command, in the output of the command before it.
	printed []string
	// same is a pattern for what all of them must say alike.
	same string
}

const (
	violation  = `(?m)[\w ]+ violated at \S+ of seed \d+`
	replayLine = `(?m)replay: (.*)`
	onThePage  = `See it again: <code>(.*)</code>`
	// neverForms makes a run of whole agents fail at once.
	neverForms = "go run ./cmd/sim -quiet -preset=procedures -seed=1 -set election-timeout=1h"
	shrunk     = neverForms + " -shrink=1ms >/dev/null; "
	neverLeads = " -set prevote=off,election-spread=none -without=vote-is-due"
)

var replayCases = map[string]replayCase{
	"seed":         {neverForms + " -shrink=0", []string{replayLine, `log +(go test .*)`, `report +(go run .*)`}, violation},
	"shrunk seed":  {neverForms + " -shrink=1ms -html=page >/dev/null; cat page", []string{onThePage}, violation},
	"file":         {shrunk + "mv repro.json 'my run'; go run ./cmd/sim -quiet -repro='my run'", []string{replayLine}, violation},
	"pipe":         {shrunk + "cat repro.json | go run ./cmd/sim -quiet -repro=/dev/stdin", []string{replayLine}, violation},
	"walk":         {"go run ./cmd/sim walk -first" + neverLeads, []string{replayLine}, violation},
	"damaged walk": {"go run ./cmd/sim walk -first -damage -steered -unjudged" + neverLeads, []string{replayLine}, violation},
	"pool":         {"go run ./cmd/sim gossip -from=7 -seeds=1 -unjudged -set nacks=off", []string{replayLine}, violation},
	"hunt":         {"go run ./cmd/sim hunt -parallel=1 -duration=10m" + neverLeads, []string{`FAILED: (.*)`}, violation},
	"history": {`cp "$ROOT/linearizability/recorded/testdata/stale-read.json" "it's stale"; ` +
		`go run ./cmd/sim check "it's stale" -html=page >/dev/null; cat page`, []string{onThePage}, `no order has room for client \d+`},
	"torture": {`printf '#!/bin/sh\nexit 1\n' >'my server'; chmod +x 'my server'; ` +
		`go run ./cmd/sim torture -program='./my server' -html='my page' >/dev/null; cat 'my page'`, []string{onThePage}, `ended by itself`},
	"lab":    {"go test ./cmd/sim/testdata/failing -run=Lab -seed=5", []string{replayLine}, `seed 5 violates .*`},
	"repair": {"go test ./cmd/sim/testdata/failing -run=Repair", []string{replayLine}, `two-writes/\S+ .*has lost its data`},
	"planted bug": {`go run ./cmd/sim mutants -only=ack-before-disk -duration=1s -html="$PWD/my pages" >/dev/null; cat 'my pages'/*.html`,
		[]string{onThePage, replayLine}, violation},
	"planted bug in a walk": {"go run ./cmd/sim mutants -only=ack-before-disk -- walk -first", []string{replayLine}, violation},
}

// Each place that prints a command to repeat a run has a case here, and a shell runs the command as it is printed. The
// commands of studies and of the search are tested in their own packages.
func TestEachPrintedCommandReplaysItsRun(t *testing.T) {
	root, err := filepath.Abs("../..")
	require.NoError(t, err)
	program := filepath.Join(t.TempDir(), "sim")
	out, err := exec.CommandContext(t.Context(), need.Go(t), "build", "-o", program, ".").CombinedOutput()
	require.NoError(t, err, "%s", out)
	for name, c := range replayCases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			run := func(line string) string {
				cmd := exec.CommandContext(t.Context(), "sh", "-c", goCommand+line)
				cmd.Dir, cmd.Env = dir, append(os.Environ(), "ROOT="+root, "SIM="+program, "TMPDIR="+dir, "PWD="+dir)
				out, _ := cmd.CombinedOutput() // each run fails
				return html.UnescapeString(string(out))
			}
			line, out := c.first, run(c.first)
			want := regexp.MustCompile(c.same).FindString(out)
			require.NotEmpty(t, want, "%s\n%s", line, end(out))
			for _, pattern := range c.printed {
				found := regexp.MustCompile(pattern).FindStringSubmatch(out)
				require.NotNil(t, found, "%s prints no command:\n%s", line, end(out))
				line, out = found[1], run(found[1])
				require.True(t, strings.Contains(out, strings.TrimSpace(want)), "%s lacks %q:\n%s", line, want, end(out))
			}
		})
	}
}

func end(output string) string { return output[max(0, len(output)-2000):] }
