package torture

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"concord/internal/text/escape"
	lin "concord/linearizability"
)

const (
	searchTimeout = 30 * time.Second // for each search; one that is not finished is a failure
	window        = 40               // the first operations of a group, which are also searched across keys without indexes
)

// judgement is what the answers of a run show.
type judgement struct {
	broken []error // promises, and searches that were not finished
	// Consul does not promise these. They are only set for a foreign program.
	stale   error // its default reads are not linearizable
	indexes error // its X-Consul-Index misleads
	history *lin.History
}

// undecided tells whether all that is wrong is a search that was not finished.
func undecided(errs ...error) bool {
	return len(errs) > 0 && !slices.ContainsFunc(errs, func(err error) bool { return !errors.Is(err, lin.ErrUndecided) })
}

// check decides whether the cluster's answers keep the promises of its program.
func (t *test) check(strange []string) judgement {
	j := judgement{history: t.workload.history}
	ops := j.history.Ops()
	if t.program.Foreign {
		if _, j.indexes = lin.Observed(ops); j.indexes != nil {
			ops = withoutQueryIndexes(ops)
		}
	}
	j.broken = linearizable(ops)
	if t.program.Foreign && len(j.broken) > 0 {
		// A deposed leader of Consul may answer default reads for a short time.
		found := linearizable(withoutQueryIndexes(t.workload.strong.Ops()))
		if err := invented(ops); err != nil {
			found = append(found, err)
		} else {
			j.history = &t.workload.strong
		}
		if len(found) == 0 {
			j.stale = j.broken[max(0, slices.IndexFunc(j.broken, func(err error) bool { return !undecided(err) }))]
		}
		j.broken = found
	}
	if len(strange) > 0 {
		j.broken = append(j.broken, fmt.Errorf("answers that the API may not give:\n%s", strings.Join(strange, "\n")))
	}
	return j
}

// linearizable finds where no single copy of the data could have given the answers.
func linearizable(ops []lin.Op) (found []error) {
	indexed, err := lin.Observed(ops)
	if err != nil {
		found = append(found, err)
		indexed = ops
	}
	for _, g := range lin.Groups(indexed) {
		if err := lin.Gated(g.Ops, searchTimeout); err != nil {
			found = append(found, fmt.Errorf("keys %s: %w", g.Prefix, err))
		}
	}
	for _, g := range lin.Groups(ops) {
		err := lin.BlackBox(g.Ops, 0, searchTimeout)
		if err == nil {
			err = lin.BlackBox(lin.First(g.Ops, window), window, searchTimeout)
		}
		if err != nil {
			found = append(found, fmt.Errorf("keys %s: %w", g.Prefix, err))
		}
	}
	return found
}

// withoutQueryIndexes forgets X-Consul-Index. Consul tells its clients that it may go back.
func withoutQueryIndexes(ops []lin.Op) []lin.Op {
	out := slices.Clone(ops)
	for i := range out {
		out[i].QueryIndex = 0
	}
	return out
}

// invented finds a read of a value that no client had written to its key. Even a stale read may not show one.
func invented(ops []lin.Op) error {
	written := map[[2]string]time.Duration{}
	for _, op := range ops {
		if op.Kind == lin.Put || op.Kind == lin.CAS && (op.Swapped || op.Outcome == lin.Unknown) {
			written[[2]string{op.Key, op.Value}] = op.Call
		}
	}
	for _, op := range ops {
		for key, value := range op.Got {
			if call, ok := written[[2]string{key, value}]; !ok || call > op.Return {
				return &lin.Violation{Tier: "reads", Ops: []lin.Op{op},
					Text: fmt.Sprintf("client %d read %s = %q, which no client had written", op.Client, key, value)}
			}
		}
	}
	return nil
}

// page is the report of the run.
func (t *test) page(r *result, spans []lin.Span) *lin.Report {
	facts := [][2]string{
		{"program", t.program.Path + ": " + r.version},
		{"servers, clients", fmt.Sprintf("%d, %d", t.options.servers, t.options.clients)},
		{"time", t.watch.now().Truncate(time.Millisecond).String()},
	}
	for _, kind := range slices.Sorted(maps.Keys(r.faults)) {
		facts = append(facts, [2]string{"fault " + kind, fmt.Sprint(r.faults[kind])})
	}
	return &lin.Report{Title: fmt.Sprintf("Torture of %s, seed %d", t.program.Name, t.options.seed), Verdict: r.failure(),
		Undecided: r.code() == exitUndecided, Notes: r.notes(), History: r.history, Spans: spans, Facts: facts,
		Replay: "go run ./cmd/sim torture " + escape.Shell(t.options.args()...)}
}
