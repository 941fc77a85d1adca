package endpoint

import (
	"context"
	"reflect"
	"strconv"
	"strings"

	"concord/agent/api/call"
	"concord/catalog"
	"concord/catalog/filter"
	"concord/internal/sys/cputime"
)

// request is what a handler works with, during one Invoke.
type request struct {
	*Input
	api     *API
	call    *call.Call
	result  Result // its status and headers so far
	notUTF8 bool   // the JSON of the body has bytes that decoding replaces
}

// ctx ends when the client no longer waits for the response.
func (q *request) ctx() context.Context { return q.call.Context() }

func (q *request) has(name string) bool {
	_, ok := q.Params[name]
	return ok
}

// flag tells whether a parameter is given and not "false" or "0".
func (q *request) flag(name string) (bool, error) {
	v, ok := q.Params[name]
	if !ok || len(v) == 0 || v[0] == "" {
		return ok, nil
	}
	b, err := strconv.ParseBool(v[0])
	if err != nil {
		return false, BadRequest("Invalid value for ?%s", name)
	}
	return b, nil
}

// nodeMeta reads the parameters node-meta=key:value.
func (q *request) nodeMeta() map[string]string {
	pairs := q.Params["node-meta"]
	if len(pairs) == 0 {
		return nil
	}
	meta := map[string]string{}
	for _, p := range pairs {
		k, v, _ := strings.Cut(p, ":")
		meta[k] = v
	}
	return meta
}

// badFilter is what errors about filters begin with.
const badFilter = "Failed to create boolean expression evaluator: "

// filter compiles the parameter filter for elements of a type; nil if there is none.
func (q *request) filter(elements reflect.Type) (*filter.Filter, error) {
	expr := q.Params.Get("filter")
	if expr == "" {
		return nil, nil
	}
	f, err := filter.Compile(expr, elements)
	if err != nil {
		return nil, &userError{badFilter + err.Error()}
	}
	f.Run = cputime.MeterOf(q.call.Context()).Run
	return f, nil
}

// filtered applies the parameter filter to a list or map.
func (q *request) filtered(v any) (any, error) {
	f, err := q.filter(reflect.TypeOf(v).Elem())
	if err != nil {
		return nil, err
	}
	return f.Apply(v), nil
}

// write applies a command, and returns its result.
func (q *request) write(c catalog.Command) (*catalog.Result, error) {
	result, err := q.call.Write(c)
	if err == nil && result.Tree != nil {
		q.addHeader("X-Concord-Recorded", strconv.FormatUint(result.Tree.Recorded, 10))
	}
	return result, q.namePrimary(err)
}
