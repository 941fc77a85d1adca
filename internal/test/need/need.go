// Package need decides what it means for a test that the machine lacks something: a program, a library or a privilege.
//
// The test skips, and says so even without -v. Where the variable CONCORD_MAY_LACK is set, as in .ci/run, it lists all
// that may be missing, and a test that misses anything else fails. CONCORD_SKIPS names a file that gets a line for each
// skip. Such tests belong in the system tier (see internal/test/tier).
//
// The cache of `go test` does not see what another process reads. So the result of a test that asks for a program is
// never cached.
package need

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"concord/internal/test/tier"
)

const (
	mayLack  = "CONCORD_MAY_LACK"
	skipFile = "CONCORD_SKIPS"
	noBuilds = "CONCORD_NO_SLOW_BUILDS"
)

// Program returns the path of a program.
func Program(t testing.TB, name string) string {
	t.Helper()
	DoNotCache()
	path, err := exec.LookPath(name)
	if err != nil {
		Missing(t, name, "it is not installed")
	}
	return path
}

// Go returns the path of the go command.
func Go(t testing.TB) string {
	t.Helper()
	return Program(t, "go")
}

// Programs asks for several programs.
func Programs(t testing.TB, names ...string) {
	t.Helper()
	for _, name := range names {
		Program(t, name)
	}
}

// Optional is Program for a test that can go on without it. Then the path is empty, and a subtest skips in its place.
// In the first tier the path is always empty, and nothing skips: the system tier runs such a test again.
func Optional(t testing.TB, name string) string {
	t.Helper()
	if !tier.System {
		return ""
	}
	DoNotCache()
	path, err := exec.LookPath(name)
	if err != nil {
		PartMissing(t, name, "it is not installed")
		return ""
	}
	return path
}

// Python asks for a module of Python.
func Python(t testing.TB, module string) {
	t.Helper()
	DoNotCache()
	if err := exec.Command("python3", "-c", "import "+module).Run(); err != nil {
		Missing(t, "python:"+module, "python3 cannot import it")
	}
}

// Node asks for a package of Node.js.
func Node(t testing.TB, name string) {
	t.Helper()
	DoNotCache()
	if err := exec.Command("node", "-e", fmt.Sprintf("require.resolve(%q)", name)).Run(); err != nil {
		Missing(t, "node:"+name, "node cannot find it")
	}
}

// Root asks for the superuser. A test whose namespaces, mounts or firewall rules are refused misses "root", too.
func Root(t testing.TB) {
	t.Helper()
	if os.Geteuid() != 0 {
		Missing(t, "root", "this is user %d", os.Geteuid())
	}
}

// Flag asks for a flag of the test binary that is off or empty by default.
func Flag(t testing.TB, name string) {
	t.Helper()
	if f := flag.Lookup(name); f.Value.String() == f.DefValue {
		Missing(t, "-"+name, "the flag is not given")
	}
}

// Commit returns the full hash of a commit of this repository.
func Commit(t testing.TB, name string) string {
	t.Helper()
	DoNotCache()
	out, err := exec.Command("git", "rev-parse", "--verify", "--quiet", name+"^{commit}").Output()
	if err != nil {
		Missing(t, "history", "this copy of the repository does not have %s", name)
	}
	return strings.TrimSpace(string(out))
}

// SlowBuild asks for the time to compile the whole agent once more, as another release. The gate leaves such tests to
// `.ci/run all`.
func SlowBuild(t testing.TB, release string) {
	t.Helper()
	if os.Getenv(noBuilds) != "" {
		Missing(t, "slow-builds", "it would build %s, and %s is set", release, noBuilds)
	}
}

// Missing ends a test that cannot run without what, which is one word. .ci/lacking has a probe for each such word.
func Missing(t testing.TB, what, why string, args ...any) {
	t.Helper()
	t.Skip(decide(t, what, fmt.Sprintf(why, args...)))
}

// PartMissing is Missing for a part of a test. The rest goes on.
func PartMissing(t testing.TB, what, why string, args ...any) {
	t.Helper()
	if test, ok := t.(*testing.T); ok {
		test.Run("with "+what, func(t *testing.T) { Missing(t, what, why, args...) })
		return
	}
	t.Log(decide(t, what, fmt.Sprintf(why, args...)))
}

// reported has the lines that were written.
var reported sync.Map

// decide fails the test if what must not be missing. Otherwise it reports the skip, and returns its reason.
func decide(t testing.TB, what, why string) string {
	t.Helper()
	reason := fmt.Sprintf("needs %s: %s", what, strings.TrimSpace(why))
	if allowed, set := os.LookupEnv(mayLack); set && !slices.Contains(strings.Fields(allowed), what) {
		t.Fatalf("%s\nThis skip is not expected, because %s does not list it. See .ci/lacking.", reason, mayLack)
	}
	test, _, _ := strings.Cut(t.Name(), "#") // subtests with the same name count once
	test = strings.TrimSuffix(filepath.Base(os.Args[0]), ".test") + "." + test
	if _, again := reported.LoadOrStore(test+what, true); again {
		return reason
	}
	DoNotCache()
	if name := os.Getenv(skipFile); name == "" {
		first, _, _ := strings.Cut(reason, "\n")
		Show(fmt.Sprintf("skip\t%s %s\n", test, first))
	} else if err := appendTo(name, what+" "+test+"\n"); err != nil {
		t.Fatalf("record the skip: %v", err)
	}
	return reason
}

// DoNotCache keeps `go test` from caching this run. It would repeat the "ok" after a program or its sources have
// changed, or a file outside the test's module, or without the skips. It caches no run whose log of inputs is gone.
func DoNotCache() {
	if log := flag.Lookup("test.testlogfile"); log != nil && log.Value.String() != "" {
		os.Remove(log.Value.String())
	}
}

func appendTo(name, text string) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.WriteString(text)
	return err
}
