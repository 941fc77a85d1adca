package raftfsm_test

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"math/big"
	"testing"
	"time"

	"concord/replica"
	"concord/replica/raftfsm"
)

func resultOf(response any) []byte {
	return raftfsm.New(&stub{response: response}, raftfsm.Options{}).Apply(1, nil)
}

func returns[T any](t *testing.T, response any, want T) {
	t.Helper()
	got, err := raftfsm.Response[T](resultOf(response), nil)
	check(t, err)
	equal(t, fmt.Sprintf("the response %T", response), got, want)
}

func survives[T any](t *testing.T, response T) {
	t.Helper()
	returns(t, response, response)
}

func TestResponsesComeBack(t *testing.T) {
	t.Parallel()
	type inner struct{ N int }
	type outer struct {
		inner
		At    time.Time
		Big   big.Int
		Raw   []byte
		Any   any
		Next  *outer
		Local chan int `json:"-"`
	}
	returns(t, nil, 0)
	returns[any](t, (*fs.PathError)(nil), nil)
	returns[any](t, []byte("x"), []byte("x"))
	survives(t, []byte{})
	survives(t, []byte{0xff, 0})
	survives(t, false)
	survives(t, "<é>")
	survives(t, uint64(math.MaxUint64))
	survives(t, map[int][]string{1: {"a"}})
	survives(t, &outer{inner: inner{1}, At: time.Unix(9, 9).UTC(), Big: *big.NewInt(7), Raw: []byte{0xff}, Any: "x"})
}

func TestErrorsKeepTheirSentinels(t *testing.T) {
	t.Parallel()
	original := fmt.Errorf("pay: %w", errors.Join(errFunds, &fs.PathError{Op: "open", Path: "x", Err: io.EOF}))
	_, err := raftfsm.Response[int](resultOf(original), nil)
	fromFSM, _ := errors.AsType[*raftfsm.Error](err)
	equal(t, "the text", fromFSM.Error(), original.Error())
	for target, want := range map[error]bool{original: true, errFunds: true, io.EOF: true,
		errStub: false, raftfsm.ErrResponse: false, replica.ErrUnknownOutcome: false} {
		equal(t, target.Error(), errors.Is(err, target), want)
	}
}

func TestErrorOfApplyPassesThrough(t *testing.T) {
	t.Parallel()
	_, err := raftfsm.Response[int](nil, replica.ErrUnknownOutcome)
	equal(t, "the error", err, replica.ErrUnknownOutcome)
}

func TestNoResponseIsLostSilently(t *testing.T) {
	t.Parallel()
	type hidden struct{ err error }
	type cycle struct{ Next *cycle }
	loop := new(cycle)
	loop.Next = loop
	for _, c := range []struct {
		response any
		want     string
	}{
		{&hidden{err: errStub}, "unexported field err"},
		{[]hidden{{}}, "unexported field err"},
		{struct{ hidden }{}, "unexported field err"},
		{struct{ Err error }{}, "field Err, which has the interface type error"},
		{struct{ Data any }{errStub}, "unexported field"},
		{struct{ Big big.Int }{}, "unexported field"}, // only a pointer to it encodes itself
		{"\xff", "not UTF-8"},
		{map[string]int{"\xff": 1}, "not UTF-8"},
		{math.NaN(), "NaN"},
		{make(chan int), "chan int"},
		{loop, "cycle"},
	} {
		_, err := raftfsm.Response[any](resultOf(c.response), nil)
		mentions(t, err, c.want)
		mentions(t, err, "replace it in Options.Convert")
		equal(t, "ErrResponse", errors.Is(err, raftfsm.ErrResponse), true)

		m := raftfsm.New(&stub{response: c.response}, raftfsm.Options{Convert: func(v any) any {
			return fmt.Sprintf("%T", v)
		}})
		got, err := raftfsm.Response[string](m.Apply(1, nil), nil)
		check(t, err)
		equal(t, "the converted response", got, fmt.Sprintf("%T", c.response))
	}
}

func TestResultsDoNotDependOnTheOrderOfAMap(t *testing.T) {
	t.Parallel()
	for _, response := range []map[int]any{{1: 1, 2: 2, 3: 3}, {1: "\xff", 2: errStub, 3: struct{ Err error }{}}} {
		want := resultOf(response)
		for range 200 {
			equal(t, "the result", string(resultOf(response)), string(want))
		}
	}
}

func TestResponseOfAnotherTypeIsAnError(t *testing.T) {
	t.Parallel()
	for result, want := range map[string]string{
		string(resultOf([]byte("7"))): "call Response[[]byte]",
		string(resultOf("7")):         "cannot unmarshal string",
		"7":                           "not from a machine of this package",
		"e[]":                         "not from a machine of this package",
	} {
		_, err := raftfsm.Response[int]([]byte(result), nil)
		mentions(t, err, want)
		equal(t, "ErrResponse", errors.Is(err, raftfsm.ErrResponse), true)
	}
}
