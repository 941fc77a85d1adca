package busy

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// Variable switches the mode on in which fixtures put their clusters to use. It is the absolute path of a file, which
// gets a line for each load that has ended, and for each test that is excused.
const Variable = "CONCORD_BUSY"

// excused has the names of tests.
var excused sync.Map

// Wanted tells whether a test's clusters are to be in use.
func Wanted(t testing.TB) bool {
	for name := t.Name(); os.Getenv(Variable) != ""; {
		if _, is := excused.Load(name); is {
			return false
		}
		parent := strings.LastIndex(name, "/")
		if parent < 0 {
			return true
		}
		name = name[:parent]
	}
	return false
}

// Excuse lets a test and its subtests run on idle clusters in every mode.
func Excuse(t testing.TB, why string) {
	excused.Store(t.Name(), true)
	Note(t, "excused", why)
}

// Finish stops the load of a test, which fails if the load has found a loss. Unless the test has stopped a quorum of
// the servers, the cluster must serve a last round.
func (l *Load) Finish(t testing.TB, hasQuorum bool) {
	t.Helper()
	stop, remark := l.Stop, ""
	if t.Failed() || !hasQuorum {
		stop, remark = l.Abandon, ", no last round"
	}
	result, err := stop()
	if err != nil {
		t.Errorf("the cluster in use, after %v: %v", result, err)
		return
	}
	Note(t, "ran", result.String()+remark)
}

// Note adds a line to the file of the mode, if that is on.
func Note(t testing.TB, verdict, detail string) {
	t.Helper()
	name := os.Getenv(Variable)
	if name == "" {
		return
	}
	if !filepath.IsAbs(name) {
		t.Fatalf("%s must be the absolute path of a file for the report", Variable)
	}
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err == nil {
		defer f.Close()
		_, err = fmt.Fprintf(f, "%s %s.%s: %s\n", verdict, strings.TrimSuffix(filepath.Base(os.Args[0]), ".test"), t.Name(), detail)
	}
	if err != nil {
		t.Errorf("report on the cluster in use: %v", err)
	}
}
