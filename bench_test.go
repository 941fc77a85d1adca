// Package concord has only what `go test -bench ./bench` runs. In that command "./bench" is no folder, but a pattern:
// any benchmark of this package, and its part "bench". So that part runs the main benchmarks of the folder.
package concord

import (
	"bufio"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/sys/durable"
)

// groups are the benchmarks of the folder bench that this package runs.
var groups = []struct {
	about      string
	benchmarks []string
	onDisk     bool
}{
	{"The Raft library, on real sockets and disks.", []string{"ReplicaCommit", "ReplicaFailover"}, true},
	{"Raft and SWIM in virtual time, as means over seeds. 'go run ./cmd/sim study' varies their settings.",
		[]string{"Failover", "FailureDetection", "Dissemination"}, false},
	{"The speed of the simulator.", []string{"Simulator"}, false},
	{"Whole servers, on real sockets and disks.", []string{"HTTP/servers=3/put", "HTTP/servers=1/get", "DNS/A"}, true},
}

// BenchmarkTable prints results in the format that benchstat reads, which ignores the lines with #.
func BenchmarkTable(b *testing.B) {
	b.Run("bench", func(b *testing.B) {
		fmt.Println("# Compiling. The first time takes minutes.")
		program := filepath.Join(b.TempDir(), "bench.exe") // Windows needs the suffix
		out, err := exec.Command("go", "test", "-c", "-o", program, "./bench").CombinedOutput()
		require.NoError(b, err, "%s", out)
		first := true
		for _, g := range groups {
			fmt.Printf("\n# %s\n", g.about)
			if err := durable.CheckSystem(); err != nil && g.onDisk {
				fmt.Printf("# Not measured: %v.\n", err)
				continue
			}
			measure(b, program, g.benchmarks, first)
			first = false
		}
		fmt.Println("\n# docs/figures.md compares Concord with other systems. All benchmarks: go test -bench . ./bench")
		b.SkipNow() // the time of the whole table is no result, and it is not to be repeated
	})
}

// measure prints each result as it comes. With header it also prints the lines that describe the machine.
func measure(b *testing.B, program string, benchmarks []string, header bool) {
	var patterns []string
	for _, name := range benchmarks {
		patterns = append(patterns, "^Benchmark"+strings.ReplaceAll(name, "/", "$/^")+"$")
	}
	cmd := exec.Command(program, "-test.run=^$", "-test.bench="+strings.Join(patterns, "|"))
	flag.Visit(func(f *flag.Flag) {
		switch strings.TrimPrefix(f.Name, "test.") {
		case "benchtime", "benchmem", "count", "cpu":
			cmd.Args = append(cmd.Args, "-"+f.Name+"="+f.Value.String())
		case "cpuprofile", "memprofile", "blockprofile", "mutexprofile", "trace":
			b.Fatalf("another process runs the benchmarks: to profile one, use go test ./bench -run x -bench NAME")
		}
	})
	cmd.Dir, cmd.Stderr = "bench", os.Stderr
	out, err := cmd.StdoutPipe()
	require.NoError(b, err)
	require.NoError(b, cmd.Start())
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if line := lines.Text(); line != "PASS" && (header || !machine.MatchString(line)) {
			fmt.Println(line)
		}
	}
	require.NoError(b, cmd.Wait())
}

var machine = regexp.MustCompile(`^(goos|goarch|pkg|cpu): `)

// A pattern that matches nothing would leave its benchmark out silently.
func TestTheFolderHasTheBenchmarks(t *testing.T) {
	files, err := filepath.Glob("bench/*_test.go")
	require.NoError(t, err)
	var source strings.Builder
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		source.Write(text)
	}
	for _, g := range groups {
		for _, name := range g.benchmarks {
			function, _, _ := strings.Cut(name, "/")
			require.True(t, strings.Contains(source.String(), "\nfunc Benchmark"+function+"("), name)
		}
	}
}
