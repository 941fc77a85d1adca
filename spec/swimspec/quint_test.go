//go:build system

package swimspec_test

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/spec/quinttest"
	"concord/spec/swimspec"
)

// idInQuint is a number, because Quint cannot order strings. The tests' IDs have one digit or letter.
func idInQuint(id string) int64 {
	n, _ := strconv.ParseInt(id, 36, 64) // an empty one is 0
	return n
}

// inQuint translates the values that the text models in another way, or under another name.
func inQuint(value any) any {
	switch v := value.(type) {
	case netip.AddrPort:
		return strings.TrimPrefix(v.String(), netip.AddrPort{}.String())
	case swimspec.ID:
		return idInQuint(string(v))
	case swimspec.State:
		return v.String()
	case swimspec.Claim:
		fields := quinttest.Fields(v)
		fields["id"], fields["tagged"], fields["patience"] = idInQuint(v.ID), v.Tags != nil, swimspec.PatienceOf(v.Tags)
		return fields
	case swimspec.Message:
		fields := quinttest.Fields(v)
		fields["kind"], fields["targetID"] = v.Type, idInQuint(v.TargetID)
		delete(fields, "type")
		delete(fields, "copy")
		return fields
	case swimspec.Settings:
		fields := quinttest.Fields(v)
		delete(fields, "exact")
		return fields
	}
	return value
}

// comparison has the calls that go to Quint, and what the judge has said of each.
type comparison struct {
	text            *text
	calls           []quinttest.Call
	verdicts, about []string
}

// add lets Quint take a move in the given state.
func (c *comparison) add(state any, m move) (after quinttest.Result) {
	args := []any{state}
	for _, name := range c.text.parameters[m.Name] {
		args = append(args, argument(m.args, name).Interface())
	}
	c.calls, c.verdicts = append(c.calls, quinttest.Call{Operator: m.Name, Args: args}), append(c.verdicts, m.verdict())
	c.about = append(c.about, fmt.Sprintf("%s with %+v", m.Name, args[1:]))
	return quinttest.Result{Call: len(c.calls) - 1, Field: "next"}
}

// compare requires Quint's state to be the one that the judge has after the move.
func (c *comparison) compare(state quinttest.Result, m move) {
	c.calls = append(c.calls, quinttest.Call{Operator: "compareState", Args: []any{state, m.after().InQuint()}})
	c.verdicts, c.about = append(c.verdicts, ""), append(c.about, "the state after "+c.about[len(c.about)-1])
}

// Quint follows one whole trace. For the other moves, right and wrong, it is given the judge's state.
func TestQuintAndTheJudgeAgree(t *testing.T) {
	t.Parallel()
	c := comparison{text: readText(t)}
	right, trace := rightMoves(t)
	state := c.add(trace[0].before.InQuint(), trace[0])
	for _, m := range trace[1:] {
		state = c.add(state, m)
	}
	c.compare(state, trace[len(trace)-1])
	for _, act := range swimspec.Actions {
		for _, m := range right[act.Name][:min(12, len(right[act.Name]))] {
			c.compare(c.add(m.before.InQuint(), m), m)
		}
	}
	for _, m := range variants(c.text, right) {
		c.add(m.before.InQuint(), m)
	}
	t.Logf("Quint gets %d calls", len(c.calls))
	e := quinttest.Evaluation{File: "testdata/agreement.qnt", Calls: c.calls, Field: "broken", Convert: inQuint}
	for i, broken := range quinttest.Evaluate[[]string](t, e) {
		if verdict := append(broken, "")[0]; verdict != c.verdicts[i] {
			t.Errorf("%s: the judge says %q, and Quint %q", c.about[i], c.verdicts[i], verdict)
		}
	}
}

// The run also checks the types of the text.
func TestPoolInQuint(t *testing.T) {
	t.Parallel()
	printed := quinttest.Command(t, "run", "../swim/pool.qnt", "--seed=1", "--max-samples=3", "--max-steps=12",
		"--invariant=safe")
	require.Regexp(t, `someoneFails was observed in [1-9]`, printed)
	require.Regexp(t, `someoneRefutes was observed in [1-9]`, printed)
}
