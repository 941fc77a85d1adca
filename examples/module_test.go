//go:build system && unix

package examples

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/test/freeport"
	"concord/internal/test/need"
)

// Go compiles a fetched copy again, with all modules that it needs.
var allFromGit = flag.Bool("all-from-git", false, "build all packages from the Git URL, not only three")

// withExample are the packages whose Example runs in the other module.
var withExample = []string{"raft", "replica", "store/raftlog", "swim", "transport", "linearizability"}

func needOtherModules(t *testing.T) {
	if testing.Short() {
		t.Skip("compiles")
	}
	t.Parallel()
	need.Programs(t, "bash", "curl", "git")
	if err := exec.Command(need.Go(t), "mod", "graph").Run(); err != nil { // `go mod tidy` needs each go.mod in the cache
		need.Missing(t, "modules", "the graph of the modules cannot be fetched: %v", err)
	}
}

// TestOtherModule does what docs/libraries.md says, outside the checkout and without a network.
func TestOtherModule(t *testing.T) {
	needOtherModules(t)
	fromGit := blocks(read(t, "../docs/libraries.md"), "sh")[0]

	t.Run("folder", func(t *testing.T) {
		t.Parallel()
		m := newModule(t)
		m.writeExamples(withExample, importable(t))
		m.run(`go mod init mystore; go mod edit -replace "concord=$CONCORD"; go get ./all
mkdir members; cp "$CONCORD"/examples/members/main.go members`)
		require.Equal(t, m.want, m.run("go build -o /dev/null ./members; go run ./all"))
	})
	t.Run("git", func(t *testing.T) {
		t.Parallel()
		m := newModule(t)
		m.serveGit("https://git.example.com/you/concord")
		if *allFromGit {
			m.writeExamples(withExample, importable(t))
		} else {
			m.writeExamples([]string{"raft", "replica", "swim"}, nil)
		}
		require.Equal(t, m.want, m.run("go mod init mystore; cd all\n"+fromGit+"go run ."))
		require.Regexp(t, `replace concord => git.example.com/\S+ v0.0.0-\d+-\w+`, read(t, m.dir+"/go.mod"))
		m.run("go list -find " + strings.Join(importable(t), " "))
	})
}

// importable are the paths of the offered packages.
func importable(t *testing.T) []string {
	all := list(t, "{{if .GoFiles}}{{.ImportPath}}{{end}}", offered(t)...)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), isInternal)
}

func read(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

func withFreePorts(t *testing.T, commands string) string {
	free := map[string]string{}
	return regexp.MustCompile(`\b[78]00\d\b`).ReplaceAllStringFunc(commands, func(port string) string {
		if free[port] == "" {
			found, err := freeport.Find()
			require.NoError(t, err)
			free[port] = fmt.Sprint(found)
		}
		return free[port]
	})
}

// module is a folder outside the checkout, with the environment of its commands.
type module struct {
	t    *testing.T
	dir  string
	env  []string
	want string // what its program "all" has to print
}

func newModule(t *testing.T) *module {
	root, err := filepath.Abs("..")
	require.NoError(t, err)
	m := &module{t: t, dir: t.TempDir(), env: append(os.Environ(), "CONCORD="+root, "GOWORK=off", "no_proxy=*")}
	cache := strings.TrimSpace(m.run("go env GOMODCACHE"))
	m.env = append(m.env, "GOPROXY=file://"+cache+"/cache/download", "GOSUMDB=off")
	return m
}

// run runs commands, and returns their standard output. No process outlives them.
func (m *module) run(commands string) string {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(m.t.Context(), 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-ec", commands)
	cmd.Dir, cmd.Env, cmd.Stderr, cmd.WaitDelay = m.dir, m.env, m.t.Output(), 10*time.Second
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	out, err := cmd.Output()
	if err != nil && cmd.Process != nil {
		cmd.Cancel()
	}
	require.NoError(m.t, err, "%s\n%s", commands, out)
	return string(out)
}

func (m *module) write(name, text string) {
	path := filepath.Join(m.dir, name)
	require.NoError(m.t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(m.t, os.WriteFile(path, []byte(text), 0o644))
}

// serveGit puts the checkout into a bare repository, which Git takes for the URL. Git may reach nothing else.
func (m *module) serveGit(url string) {
	dir := m.t.TempDir()
	m.write("gitconfig", fmt.Sprintf(`[url "file://%s/concord"]
insteadOf = %s
[protocol]
allow = never
[protocol "file"]
allow = always
[core]
compression = 0
[user]
name = test
email = test@example.com
`, dir, url))
	m.env = append(m.env, "GIT_CONFIG_GLOBAL="+m.dir+"/gitconfig", "GIT_CONFIG_NOSYSTEM=1")
	m.run(`unset GIT_INDEX_FILE; export GIT_DIR='` + dir + `/concord.git'; git init -q --bare -b main
cd "$CONCORD"; git --work-tree=. add -A; git --work-tree=. commit -qm all`)
	// The copy must not stay in the user's cache of modules.
	flags := strings.TrimSpace(m.run("go env GOFLAGS"))
	m.env = append(m.env, "GOMODCACHE="+dir+"/modules", "GOFLAGS="+flags+" -modcacherw")
}

// writeExamples writes the program "all". It runs copies of the examples of some packages, and imports others.
func (m *module) writeExamples(some, others []string) {
	var imports, calls string
	for _, path := range others {
		imports += fmt.Sprintf("import _ %q\n", path)
	}
	for _, path := range some {
		name, text := filepath.Base(path), read(m.t, "../"+path+"/example_test.go")
		m.write("all/"+name+"/example.go", strings.Replace(text, name+"_test", name, 1))
		imports += fmt.Sprintf("import \"mystore/all/%s\"\n", name)
		calls += name + ".Example()\n"
		_, output, _ := strings.Cut(text, "// Output:\n")
		m.want += strings.ReplaceAll(strings.TrimSuffix(output, "}\n"), "\t// ", "")
	}
	m.write("all/main.go", "package main\n"+imports+"func main() {\n"+calls+"}\n")
}
