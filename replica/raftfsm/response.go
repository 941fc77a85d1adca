package raftfsm

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
)

// The first byte of a result says what follows. The result of a nil response is empty.
const (
	bytesResult = 'b'
	jsonResult  = 'j'
	errorResult = 'e' // the texts of the error and of those that it wraps, as a list in JSON
	lostResult  = '!' // why the response could not be encoded
)

// ErrResponse is wrapped in the error of a command that was applied, but whose response could not be encoded or
// decoded.
var ErrResponse = errors.New("the command was applied, but its response is lost")

// Error is an error that the FSM returned as its response. So the command has reached the FSM. Only the texts of errors
// travel between servers. So errors.Is matches a target whose text equals the text of the original error, or of an
// error that the original wrapped, and errors.As does not find the original's type.
type Error struct {
	text    string
	wrapped []string
}

// Error returns the text of the original error.
func (e *Error) Error() string { return e.text }

// Is reports whether target has the text of the original error, or of an error that the original wrapped. It lets
// errors.Is find the FSM's sentinel errors.
func (e *Error) Is(target error) bool {
	return target.Error() == e.text || slices.Contains(e.wrapped, target.Error())
}

// Response takes both results of [replica.Replica.Apply], and returns the FSM's response:
//
//	count, err := raftfsm.Response[int](r.Apply(ctx, command))
//
// The returned error is the error of Apply, an [*Error] from the FSM, or [ErrResponse]. If only the error matters, let
// T be any.
func Response[T any](result []byte, err error) (T, error) {
	var response, zero T
	if err != nil || len(result) == 0 {
		return zero, err
	}
	switch kind, data := result[0], result[1:]; kind {
	case bytesResult:
		if response, ok := any(data).(T); ok {
			return response, nil
		}
		err = fmt.Errorf("it is a []byte, not a %v: call Response[[]byte]", reflect.TypeFor[T]())
	case jsonResult:
		if err = json.Unmarshal(data, &response); err == nil {
			return response, nil
		}
	case errorResult:
		var texts []string
		if json.Unmarshal(data, &texts) == nil && len(texts) > 0 {
			return zero, &Error{texts[0], texts[1:]}
		}
		fallthrough
	default:
		err = errors.New("the result is not from a machine of this package, or from a newer release")
	case lostResult:
		err = errors.New(string(data))
	}
	return zero, fmt.Errorf("raftfsm: %w: %w", ErrResponse, err)
}

func encode(response any) []byte {
	value := reflect.ValueOf(response)
	if response == nil || value.Kind() == reflect.Pointer && value.IsNil() {
		return nil
	}
	switch response := response.(type) {
	case []byte:
		return append([]byte{bytesResult}, response...)
	case error:
		data, _ := json.Marshal(textsOf(response)) // strings cannot fail
		return append([]byte{errorResult}, data...)
	}
	data, err := marshal(value)
	if err != nil {
		return fmt.Appendf([]byte{lostResult}, "%T: %v: replace it in Options.Convert", response, err)
	}
	return append([]byte{jsonResult}, data...)
}

// textsOf returns the text of an error, and then those of all that it wraps.
func textsOf(err error) []string {
	var wrapped []error
	switch err := err.(type) {
	case nil:
		return nil
	case interface{ Unwrap() error }:
		wrapped = []error{err.Unwrap()}
	case interface{ Unwrap() []error }:
		wrapped = err.Unwrap()
	}
	texts := []string{err.Error()}
	for _, err := range wrapped {
		texts = append(texts, textsOf(err)...)
	}
	return texts
}
