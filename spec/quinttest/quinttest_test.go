//go:build system

package quinttest

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const counter = "testdata/counter.qnt"

func TestValuesReturnAsTheyWereSent(t *testing.T) {
	t.Parallel()
	type names []string
	type step struct {
		By     uint64
		Names  names
		Sizes  []int
		Ages   map[string]int
		SentAt time.Duration
	}
	type result struct {
		Count uint64
		Step  *step
	}
	one := &step{1, names{"a", "b"}, []int{2, 2, -1}, map[string]int{"a": 3}, time.Second}
	most := &step{math.MaxUint64 - 1, names{}, []int{}, map[string]int{}, 0}
	e := Evaluation{File: counter, Calls: []Call{{Operator: "start"}, {"add", []any{Result{0, "count"}, one}},
		{"add", []any{Result{1, "count"}, most}}}}
	e.Convert = func(v any) any {
		if list, ok := v.(names); ok {
			return SetOf(append(list, list...))
		}
		return v
	}
	require.Equal(t, []result{{}, {1, one}, {math.MaxUint64, most}}, Evaluate[result](t, e))
	e.Field = "step"
	require.Equal(t, []*step{nil, one, most}, Evaluate[*step](t, e))
}
