package agenttest

import (
	"os"
	"strings"
	"sync"
	"testing"
)

// shownLines is how much of the log a failed test prints. All of it goes to a file.
const shownLines = 60

// journal has the logs of all agents, in the order of time.
type journal struct {
	mu    sync.Mutex
	lines []line
}

type line struct{ who, text string }

func (j *journal) add(who, text string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.lines = append(j.lines, line{who, text})
}

// of returns the log of one agent.
func (j *journal) of(who string) string {
	j.mu.Lock()
	defer j.mu.Unlock()
	var b strings.Builder
	for _, l := range j.lines {
		if l.who == who {
			b.WriteString(l.text)
		}
	}
	return b.String()
}

// failOnPanic fails the test if an agent has survived a panic, of which a client sees only a failed request.
func (j *journal) failOnPanic(t *testing.T) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, l := range j.lines {
		if strings.Contains(l.text, ": panic in ") {
			t.Errorf("%s: %s", l.who, l.text)
		}
	}
}

func (j *journal) report(t *testing.T) {
	j.mu.Lock()
	defer j.mu.Unlock()
	var all []string
	for _, l := range j.lines {
		all = append(all, l.who+"\t"+l.text)
	}
	t.Log("the end of the logs:\n" + strings.Join(all[max(0, len(all)-shownLines):], ""))
	f, err := os.CreateTemp("", "agenttest-*.log")
	if err == nil {
		defer f.Close()
		_, err = f.WriteString(strings.Join(all, ""))
	}
	if err != nil {
		t.Log("cannot save the logs:", err)
		return
	}
	t.Log("the whole logs are in", f.Name())
}

// logWriter takes the log of one agent.
type logWriter struct {
	journal *journal
	who     string
}

func (w logWriter) Write(p []byte) (int, error) {
	w.journal.add(w.who, string(p))
	return len(p), nil
}
