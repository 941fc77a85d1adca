package invariants

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

func instances(status string, ids ...string) (list []*catalog.CheckServiceNode) {
	for _, id := range ids {
		list = append(list, &catalog.CheckServiceNode{Node: &catalog.Node{ID: "1", Node: "n"},
			Service: &catalog.NodeService{ID: id, Service: "web"},
			Checks:  []*catalog.HealthCheck{{Node: "n", CheckID: "c", ServiceID: id, Status: status}}})
	}
	return list
}

func TestDifferenceNamesTheElement(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", 1000)
	for want, sides := range map[string][2]any{
		`\[n/a\]: only in A`:   {instances("", "a", "b", "c"), instances("", "b", "c")},
		`\[n/a#2\]: only in B`: {instances("", "a"), instances("", "a", "a")},
		`\[n/a\].Checks\[n/c\].Status: "passing" in A, "critical" in B`: {instances("passing", "a"), instances("critical", "a")},
		`\[a\] \[b\] in A, \[b\] \[a\] in B`:                            {[]string{"a", "b"}, []string{"b", "a"}},
		`null in A, {Key:"k"} in B`:                                     {(*catalog.DirEntry)(nil), &catalog.DirEntry{Key: "k"}},
		`\.\.\.x{40}ax{36}\.\.\. in A, \.\.\.x{40}b" in B`:              {long + "a" + long, long + "b"},
		`(\[\d\]: only in A\n  ){4}and 2 more`:                          {[]int{1, 2, 3, 4, 5, 6}, []int{}},
		`\d+5 in A, \d+4 in B`:                                          {^uint64(0), ^uint64(1)},
		`A and B differ in a field that JSON does not show`:             {struct{ n int }{1}, struct{ n int }{2}},
	} {
		require.Regexp(t, "^\n  "+want+"$", Difference("A", sides[0], "B", sides[1]))
	}
}

func TestComparisonsOfLargeValuesNameOneElement(t *testing.T) {
	t.Parallel()
	var ids []string
	for i := range 100 {
		ids = append(ids, fmt.Sprint("web-", i))
	}
	results := Results{Query: &catalog.HealthServiceQuery{Service: "web"}}
	var outcome SameOutcome
	var state SameState
	var copies Copies
	compare := func(ids []string) []error {
		answer := catalog.Answer{Value: instances("passing", ids...), Index: 7}
		rows := map[string]string{}
		for _, id := range ids {
			rows["\x10"+id] = "\xff"
		}
		text, err := json.Marshal(answer.Value)
		require.NoError(t, err)
		defer copies.Was(7, string(text))
		_, err = results.After(answer, Effect{Wakes: true})
		return []error{err, state.At("a", 7, rows), copies.Has(7, string(text)),
			outcome.Applied("a", 7, string(wire.AppendResponse(nil, &wire.Response{Result: &catalog.Result{Record: &answer}})))}
	}
	require.Equal(t, make([]error, 4), compare(ids))
	for _, err := range compare(ids[:99]) {
		require.Regexp(t, `^.{1,120}\n  .{0,30}web-99.: only in .{1,30}$`, err)
	}
}
