package lab

import (
	"context"
	"fmt"
	"maps"
	"slices"

	lin "concord/linearizability"
	"concord/prng"
	"concord/protocol"
)

// Keys is a [Register] for each of so many keys, with the requests "write KEY VALUE" and "read KEY" that a study sends.
// [protocol.ParseAccess] reads them. Two or three keys suffice: with more keys, fewer requests conflict. With fewer than
// two keys, Keys returns Register.
func Keys(keys int) Model {
	if keys < 2 {
		return Register
	}
	return Model{
		Request: func(r *prng.Rand, number int) string {
			a, _ := protocol.ParseAccess(Register.Request(r, number))
			a.Key = fmt.Sprint("k", r.IntN(keys))
			return a.String()
		},
		Key: func(request string) string {
			a, _ := protocol.ParseAccess(request)
			return a.Key
		},
		Step: func(state, request string) (string, string) {
			a, _ := protocol.ParseAccess(request)
			a.Key = ""
			return Register.Step(state, a.String())
		},
	}
}

// byKey splits an object whose model has keys. Linearizability is local, and the searches of the keys are far shorter.
func byKey(whole *lin.Object) (objects []*lin.Object) {
	parts := map[string]*lin.Object{}
	for _, op := range whole.History.All() {
		a, ok := op.Action.(modelAction)
		if !ok || a.model.Key == nil {
			break
		}
		key := a.model.Key(a.request)
		if parts[key] == nil {
			parts[key] = &lin.Object{Name: "key " + printable(key), Initial: whole.Initial, History: &lin.History{}}
		}
		parts[key].History.Add(op)
	}
	if len(parts) == 0 {
		return []*lin.Object{whole}
	}
	for _, key := range slices.Sorted(maps.Keys(parts)) {
		objects = append(objects, parts[key])
	}
	return objects
}

// search checks one key after the other, until a key does not hold.
func (c *checked) search(ctx context.Context) {
	for _, object := range byKey(&c.object) {
		c.finding = object.Check(ctx, nil)
		if c.findings = append(c.findings, c.finding); c.finding.Err != nil {
			return
		}
	}
}
