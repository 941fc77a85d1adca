//go:build system && unix

package examples

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func blocks(page, language string) (texts []string) {
	for _, found := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(page, -1) {
		texts = append(texts, found[1])
	}
	return texts
}

// requireShown demands that an output has the lines of a page, in which ... stands for anything.
func requireShown(t *testing.T, shown, output string) {
	var lines []string
	for line := range strings.Lines(shown) {
		lines = append(lines, strings.ReplaceAll(regexp.QuoteMeta(strings.TrimSpace(line)), `\.\.\.`, ".*"))
	}
	require.Regexp(t, strings.Join(lines, `\s*`), output)
}

// TestTutorial does what docs/tutorial.md says, outside the checkout and without a network.
func TestTutorial(t *testing.T) {
	needOtherModules(t)
	page := read(t, "../docs/tutorial.md")
	for _, code := range blocks(page, "go") {
		require.Contains(t, read(t, "counter/main.go")+read(t, "counter/main_test.go"), code)
	}
	commands, shown := blocks(page, "sh"), blocks(page, "text")
	require.Len(t, commands, 7)
	m := newModule(t)
	m.env = append(m.env, "TMPDIR="+t.TempDir())
	m.run(commands[0])
	require.Len(t, regexp.MustCompile(`(?m)^(require |\t)\S+\.\S+ v`).FindAllString(read(t, m.dir+"/go.mod"), -1), 1)

	const removed = "! wait %1\nkill %2 %3 %4\nwait"
	require.Equal(t, shown[0]+shown[1], m.run(withFreePorts(t, strings.Join(commands[1:4], "")+removed)))

	require.Contains(t, m.run(commands[4]), "100 seeds hold")
	failed := m.run(strings.TrimSpace(commands[5]) + " || true")
	requireShown(t, shown[2], failed)
	require.Contains(t, read(t, regexp.MustCompile(`report: (\S+)`).FindStringSubmatch(failed)[1]), "Concord lab")
	requireShown(t, shown[3], m.run(strings.TrimSpace(commands[6])+" || true"))
}

// TestOwnProtocol does what docs/protocols.md says.
func TestOwnProtocol(t *testing.T) {
	needOtherModules(t)
	page := read(t, "../docs/protocols.md")
	m := newModule(t)
	m.env = append(m.env, "TMPDIR="+t.TempDir())
	require.NoError(t, os.WriteFile(filepath.Join(m.dir, "register_test.go"), []byte(blocks(page, "go")[0]), 0o600))
	requireShown(t, blocks(page, "text")[0], m.run(strings.TrimSpace(blocks(page, "sh")[0])+" || true"))
}

// TestOwnProtocolInAStudy goes on with that page, and then draws the violation of an unsafe protocol.
func TestOwnProtocolInAStudy(t *testing.T) {
	needOtherModules(t)
	m := newModule(t)
	require.Contains(t, m.run(blocks(read(t, "../docs/protocols.md"), "sh")[1]), "5 checked for linearizability")
	for _, plot := range []string{"throughput", "read"} {
		require.Regexp(t, `(?s)>[^<]*raft<.*>[^<]*abd<`, read(t, m.dir+"/crash/"+plot+".svg"))
	}
	m.write("bug.go", "package main\nfunc init() { *bug = true }\n")
	table := m.run("go run . study raft -protocol=abd -events='0s delay a>c-e 20ms' -writes=20 -reads=200 -disk=none " +
		"-duration=10s -seeds=3 -measure=read")
	require.Contains(t, table, "UNSAFE")
	require.Contains(t, m.run(regexp.MustCompile(`go run .* -draw=\S+`).FindString(table)), "-violation-1-1.html")
}

// The page's last section, from an empty folder to the plot, and then on sockets.
func TestLatencyAgainstThroughput(t *testing.T) {
	needOtherModules(t)
	m, page := newModule(t), read(t, "../docs/protocols.md")
	code, commands := blocks(page, "go"), blocks(page, "sh")
	m.write("main.go", code[1])
	m.write("main_test.go", code[2])
	require.Contains(t, m.run(commands[2]), "PASS")

	table := m.run(commands[3])
	require.Regexp(t, `protocol=star .* processor of the primary a, \d+ %`, table)
	require.Regexp(t, `Verdict: no violation .* checked for linearizability`, table)
	require.NotContains(t, table, "Warning")
	require.Regexp(t, `(?s)requests \(mean, per s\).*>[^<]*raft<.*>[^<]*star<`, read(t, m.dir+"/curve/latency-throughput.svg"))

	table = m.run(commands[4])
	require.Contains(t, table, "Sockets against the simulator")
	require.Contains(t, table, "Verdict: no violation in 6 runs (6 checked for linearizability)")
	require.Regexp(t, `(?s)run-on=simulator<.*run-on=sockets<`, read(t, m.dir+"/real/latency-throughput.svg"))
}

// TestOwnMembership does what docs/membership.md says.
func TestOwnMembership(t *testing.T) {
	needOtherModules(t)
	m, page := newModule(t), read(t, "../docs/membership.md")
	m.write("main.go", blocks(page, "go")[0])
	requireShown(t, blocks(page, "text")[0], m.run(blocks(page, "sh")[0]))
	requireShown(t, blocks(page, "text")[1], m.run(blocks(page, "sh")[1]))

	m.write("main.go", strings.Replace(regexp.MustCompile(`(?s)func main.*?\n}\n`).ReplaceAllString(blocks(page, "go")[0],
		blocks(page, "go")[1]), "cmd/sim/labstudy", "protocol/console", 1))
	// The first node finds its predecessor absent. Then the second node starts, and broadcasts.
	m.run(withFreePorts(t, `go get .; go build -o node; mkfifo first; all=$(echo 127.0.0.1:{7001,7002,7003})
./node -dir a -listen 127.0.0.1:7001 $all > first &
exec 3< first; trap 'kill $(jobs -p)' EXIT
grep -m1 failed <&3
printf 'broadcast %s\n' {1..30} > requests
./node -dir b -listen 127.0.0.1:7002 $all < requests > second &
grep -m1 delivered <&3`))
}

func TestExamplesAreShort(t *testing.T) {
	t.Parallel()
	for example, most := range map[string]int{"counter": 50, "kv": 199, "paxos": 199, "abd": 199, "primarybackup": 199,
		"jobs": 399, "craq": 199, "pigpaxos": 199, "chain": 249, "epaxos": 349, "rapid": 199, "plumtree": 199} {
		files, err := os.ReadDir(example)
		require.NoError(t, err)
		lines := 0
		for _, f := range files {
			if !strings.HasSuffix(f.Name(), "_test.go") {
				lines += strings.Count(read(t, filepath.Join(example, f.Name())), "\n")
			}
		}
		require.LessOrEqual(t, lines, most, example)
	}
}

// The table of docs/libraries.md.
func TestImportsAreLight(t *testing.T) {
	t.Parallel()
	for packages, most := range map[string]int{
		"./raft/... ./swim ./gossip ./replica ./protocol ./protocol/runner ./transport/memory ./store/raftlog/wal": 0,
		"./transport/sockets ./protocol/console":          1,
		"./sim/lab":                                       2,
		"./gossip/runner ./transport/tcp ./transport/udp": 5,
	} {
		var modules []string
		for path, module := range list(t, "{{.ImportPath}} {{with .Module}}{{.Path}}{{end}}",
			append([]string{"-deps"}, strings.Fields(packages)...)...) {
			require.NotContains(t, path, "concord/catalog", packages)
			if module != "" && module != "concord" && !slices.Contains(modules, module) {
				modules = append(modules, module)
			}
		}
		require.Len(t, modules, most, packages)
	}
}
