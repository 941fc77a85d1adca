// Package recorded reads histories that other programs recorded, and gives their operations a model: Concord's own
// JSON, Jepsen's EDN, JSON and logs, and the reports of etcd's robustness tests. docs/reports.md describes the formats.
//
// If a file contains something that cannot be checked, loading fails, or Recording.Notes names it.
package recorded

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"regexp"
	"slices"
	"time"

	lin "concord/linearizability"
)

// Recording is a history, ready to be checked. It is linearizable if each of its objects is.
type Recording struct {
	Format  string
	Objects []*lin.Object
	Spans   []lin.Span // the faults
	Notes   []string   // what was assumed, and what is not checked

	named    map[string]*lin.Object
	remarks  map[string]*remark
	answered bool
	reach    map[string]float64 // of each counter: how far its additions can take it
}

// Options supply what a Jepsen history leaves unsaid. Setting them for another format is an error.
type Options struct {
	// Initial is the first value of each register or counter, in EDN. If it is empty, a register starts as nil, and a
	// counter at 0.
	Initial string
	// LenientNil lets a read of nil match any state, as Jepsen does. That hides a store's loss of its data. By default
	// such a read means that the register was empty.
	LenientNil bool
	// Deprecated: JudgeNil has no effect, because reads of nil are judged unless LenientNil is set.
	JudgeNil bool
}

const maxTime = 1 << 60 // nanoseconds, 36 years

// Load reads a file, the folder of a Jepsen run, or the folder of one of etcd's robustness tests. It detects the format
// from the content.
func Load(path string, o Options) (*Recording, error) {
	return LoadContext(context.Background(), path, o)
}

// LoadContext is like Load, but gives up when ctx is done. It reads one operation at a time, and does not keep the
// file's text in memory.
func LoadContext(ctx context.Context, path string, o Options) (r *Recording, err error) {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return loadFolder(ctx, path, o)
	}
	if err := partOfEtcdFolder(path); err != nil {
		return nil, err
	}
	err = readFile(ctx, path, func(in *input) error {
		r, err = o.finish(readAny(in, o))
		return err
	})
	if err != nil {
		return nil, err
	}
	return r, nil
}

var (
	looksLikeJSON = regexp.MustCompile(`^\[?\s*\{\s*["'}]`)
	looksLikeEDN  = regexp.MustCompile(`^[\s,]*([;#(]|\[?\s*(;|#|\{\s*:))`)
	looksLikeEtcd = regexp.MustCompile(`^\[?\s*\{\s*"(ClientI[dD]|Input|Call|Output|Return|Metadata|Request)"`)
	looksEmpty    = regexp.MustCompile(`^(\[\s*\]\s*)?$`)
)

// looksLikeJepsen tells whether the first object of JSON has the fields of an event.
func looksLikeJepsen(head []byte) bool {
	d := json.NewDecoder(bytes.NewReader(bytes.TrimPrefix(head, []byte("["))))
	var first struct{ Op, F, Process json.RawMessage }
	return d.Decode(&first) == nil && first.Op == nil && (first.F != nil || first.Process != nil)
}

func readAny(in *input, o Options) (*Recording, error) {
	in.skip(isSpace)
	switch head := in.head(); {
	case looksEmpty.Match(head):
		return nil, errEmpty
	case looksLikeEtcd.Match(head):
		e := newEtcdReader()
		if err := e.readOperations("", in); err != nil {
			return nil, err
		}
		return e.finish()
	case looksLikeJepsen(head):
		return readJepsen(in, o, jepsenJSON, (*jepsenReader).readJSON)
	case looksLikeJSON.Match(head):
		return readOwn(in)
	case looksLikeEDN.Match(head):
		return readJepsen(in, o, jepsenEDN, (*jepsenReader).readEDN)
	}
	return readJepsen(in, o, jepsenLog, (*jepsenReader).readLog)
}

var errEmpty = errors.New("the history has no operations")

func (o Options) finish(r *Recording, err error) (*Recording, error) {
	switch {
	case err != nil:
		return nil, err
	case (o.Initial != "" || o.LenientNil) && !slices.Contains([]string{jepsenEDN, jepsenJSON, jepsenLog}, r.Format):
		return nil, fmt.Errorf("a first value and the meaning of nil are options for Jepsen's EDN, JSON and logs, "+
			"but this is %s", r.Format)
	case len(r.Objects) == 0:
		return nil, errEmpty
	case !r.answered:
		return nil, errors.New("no operation got an answer, so there is nothing to judge")
	}
	for _, text := range slices.Sorted(maps.Keys(r.remarks)) {
		m := r.remarks[text]
		r.Notes = append(r.Notes, fmt.Sprintf("%s (%d, first at %s).", text, m.count, m.first))
	}
	return r, nil
}

// add records an operation on the object with this name.
func (r *Recording) add(name string, initial lin.State, op lin.Op) {
	o := r.named[name]
	if o == nil {
		if r.named == nil {
			r.named, r.reach = map[string]*lin.Object{}, map[string]float64{}
		}
		o = &lin.Object{Name: name, Initial: initial, History: &lin.History{}}
		r.named[name], r.Objects = o, append(r.Objects, o)
	}
	if a, ok := op.Action.(count); ok && a.adds {
		r.reach[name] += math.Abs(float64(a.delta))
		if r.reach[name]+math.Abs(float64(initial.(counter))) >= math.MaxInt64 {
			r.remark("Counters do not wrap around, also where additions may take them beyond 64 bits", op.Source)
		}
	}
	o.History.Add(op)
	r.answered = r.answered || op.Outcome == lin.Done
}

func source(line int) string { return fmt.Sprint("line ", line) }

// nanoseconds reads a time since the beginning of a history.
func nanoseconds(n int64) (time.Duration, error) {
	if n < 0 || n > maxTime {
		return 0, fmt.Errorf("%d is not between 0 and %d nanoseconds", n, int64(maxTime))
	}
	return time.Duration(n), nil
}

// brief shortens a text for a message.
func brief(text string) string {
	const most = 200
	n := 0
	for i := range text {
		if n++; n > most {
			return text[:i] + "…"
		}
	}
	return text
}
