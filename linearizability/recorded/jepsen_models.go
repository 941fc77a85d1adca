package recorded

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	lin "concord/linearizability"
)

// jepsenModel is a model, with the values of :f that it knows.
type jepsenModel struct {
	name, assumed string
	fs            []string
	initial       func(first form) (s lin.State, ok bool)
	action        func(j *jepsenReader, c *call, value form) (lin.Action, error)
}

var jepsenModels = []*jepsenModel{
	{"register", "Each register begins as %s.", []string{"write", "cas", "read"},
		func(first form) (lin.State, bool) { return register{value: first.String()}, true },
		(*jepsenReader).onRegister},
	{"counter", "Each counter begins as %s. It must be linearizable, which is more than Jepsen's bounds ask.",
		[]string{"add", "read"},
		func(first form) (lin.State, bool) {
			n, err := strconv.ParseInt(cmp.Or(first.text, "0"), 10, 64)
			return counter(n), err == nil
		}, (*jepsenReader).onCounter},
	{"lock", "Each lock begins %s, and its holder cannot take it again.", []string{"acquire", "release"},
		func(first form) (lin.State, bool) { return locks{}, first.isNil() }, (*jepsenReader).onLock},
	{"key", "Each key begins as %s.", []string{"get", "put", "append"},
		func(first form) (lin.State, bool) {
			return text{value: first.name()}, first.isNil() || first.isString()
		},
		(*jepsenReader).onText},
	{"multi-register", "Each of the registers begins as %s.", []string{"txn"},
		func(first form) (lin.State, bool) { return registers{initial: first.String()}, true },
		(*jepsenReader).onRegisters},
}

// otherModels are those that the checker lacks, by their :f.
var otherModels = map[string]string{"transfer": "a bank", "enqueue": "a queue", "dequeue": "a queue",
	"drain": "a queue", "send": "a log like Kafka's", "poll": "a log like Kafka's",
	"generate": "unique IDs", "insert": "a set or table"}

// isElles tells whether a value is a transaction such as [[:r 1 nil] [:append 1 2]].
func (f form) isElles() bool {
	return slices.ContainsFunc(f.items, func(s form) bool {
		return len(s.items) == 3 && slices.Contains([]string{"r", "w", "append"}, s.items[0].name())
	})
}

// unsupported refuses an event of another model. model may be empty.
func (e *event) unsupported(field, model string) error {
	what := brief(e.get(field).String()) + " cannot be judged: "
	if model != "" {
		what += "this is a history of " + model + ", which elle-cli or Jepsen can check. Here "
	}
	return e.wrong(field, "%sa history is of registers (:read, :write, :cas), counters (:read, :add), "+
		"locks (:acquire, :release), strings (:get, :put, :append) or a multi-register (:txn of :read and :write)", what)
}

// ended takes an operation that is over. The first one that is no read tells the model.
func (j *jepsenReader) ended(c *call) error {
	if j.model != nil {
		return j.record(c)
	}
	j.waiting = append(j.waiting, c)
	f := c.begin.f()
	if f == "read" {
		return nil
	}
	i := slices.IndexFunc(jepsenModels, func(m *jepsenModel) bool { return slices.Contains(m.fs, f) })
	if i < 0 {
		return c.begin.unsupported(":f", otherModels[f])
	}
	return j.choose(jepsenModels[i])
}

func (j *jepsenReader) choose(m *jepsenModel) error {
	first, more, err := firstForm(j.Initial, 1)
	plain := err == nil && !more && first.open == 0
	if !plain || first.isNil() {
		first = form{}
	}
	initial, ok := m.initial(first)
	if !plain || !ok {
		return fmt.Errorf("a %s cannot begin as %s", m.name, j.Initial)
	}
	j.model, j.initial, j.Notes = m, initial, append(j.Notes, fmt.Sprintf(m.assumed, initial))
	for _, c := range j.waiting {
		if err := j.record(c); err != nil {
			return err
		}
	}
	j.waiting = nil
	return nil
}

// record gives an operation to its object.
func (j *jepsenReader) record(c *call) error {
	f := c.begin.f()
	if !slices.Contains(j.model.fs, f) {
		return c.begin.unsupported(":f", otherModels[f])
	}
	key, value, err := j.split(c)
	if j.model.name == "counter" && f == "read" && value.open != 0 {
		return c.told().unsupported(":value", "a set")
	} else if err != nil {
		return err
	}
	op := lin.Op{Client: c.process, Kind: lin.Put, Call: c.begin.at, Return: c.end.at, Outcome: c.outcome,
		Source: c.end.source(), Node: strings.Trim(c.node().text, `"`)}
	if op.Action, err = j.model.action(j, c, value); err != nil {
		return err
	}
	if t, ok := op.Action.(*transaction); f == "read" || f == "get" || ok && t.reads() {
		op.Kind = lin.Get
	}
	j.add(strings.TrimSpace(j.model.name+" "+key), j.initial, op)
	return nil
}

// keyed tells whether the operation has one of Jepsen's independent keys in its value.
func (c *call) keyed() bool {
	v := c.begin.get(":value")
	return v.isPair() && (c.begin.f() != "cas" || v.items[1].isPair()) && (c.begin.f() != "txn" || v.items[0].open == 0)
}

// told is the event whose value counts: only an :ok has a reliable one of its own.
func (c *call) told() *event {
	if f := c.begin.f(); c.outcome == lin.Done && (f == "read" || f == "get" || !c.end.get(":value").isNil()) {
		return c.end
	}
	return c.begin
}

// split returns the independent key of an operation, if it has one, and its value.
func (j *jepsenReader) split(c *call) (key string, value form, err error) {
	if value, err = j.value(c); err != nil {
		return "", form{}, err
	}
	j.noteOverridden(c, value)
	given, line := c.begin.get(":key"), j.first.begin.line
	switch {
	case given.line != 0 && j.model.name != "key":
		return "", value, c.begin.wrong(":key", "cannot be judged: Jepsen has independent keys in the value, as [key value]")
	case (given.line == 0) != (j.first.begin.get(":key").line == 0):
		return "", value, c.begin.wrong(":key", "only one of this and line %d has it", line)
	case given.line != 0:
		return given.String(), value, nil
	case c.keyed() != j.first.keyed():
		return "", value, c.begin.wrong(":value", "only one of this and line %d has the form [key value]", line)
	case !c.keyed():
		return "", value, nil
	}
	key = c.begin.get(":value").items[0].String()
	if !value.isPair() || value.items[0].String() != key {
		return "", value, c.told().wrong(":value", "must be [%s value], as in line %d", brief(key), c.begin.line)
	}
	return key, value.items[1], nil
}

const nilRead = "Reads of nil are not judged, as in Jepsen"

func (j *jepsenReader) onRegister(c *call, value form) (lin.Action, error) {
	f, values := c.begin.f(), []form{value}
	if f == "cas" {
		if !value.isPair() {
			return nil, c.told().wrong(":value", "must be [old new], not %s", brief(value.String()))
		}
		values = value.items
	}
	for _, v := range values {
		if v.open != 0 {
			return nil, c.told().wrong(":value", "%s cannot be judged: a register holds no collections, "+
				"and the checker has no model of a set, a list or a bank", brief(v.String()))
		}
	}
	switch {
	case f == "cas":
		return swap{expect: values[0].String(), value: values[1].String()}, nil
	case f == "write" && c.told().get(":value").line == 0:
		return nil, c.told().wrong(":value", "is missing")
	case f == "write":
		if value.isNil() && c.outcome == lin.Unknown {
			j.remark("Writes of nil with an unknown outcome are taken to write nil, not a value chosen later", c.end.source())
		}
		return write{f, value.String()}, nil
	case c.outcome == lin.Done && value.isNil() && j.LenientNil:
		j.remark(nilRead, c.end.source())
		return unjudged{f}, nil
	}
	return read{f, value.String()}, nil
}

func (j *jepsenReader) onCounter(c *call, value form) (lin.Action, error) {
	f := c.begin.f()
	if f == "read" && c.outcome != lin.Done {
		return unjudged{f}, nil
	}
	n, err := strconv.ParseInt(value.text, 10, 64)
	switch {
	case err != nil && f == "add" && !value.isNil():
		return nil, c.told().wrong(":value", "must be a whole number of 64 bits, not %s; a set cannot be judged",
			brief(value.String()))
	case err != nil:
		return nil, c.told().wrong(":value", "must be a whole number of 64 bits, not %s", brief(value.String()))
	case f == "read":
		return count{name: f, shows: true, sum: counter(n)}, nil
	}
	return count{name: f, adds: true, delta: counter(n)}, nil
}

// onLock reads a mutex, or a fenced lock as Jepsen's tests of Hazelcast have it: {:client "a", :fence 7}.
func (j *jepsenReader) onLock(c *call, value form) (lin.Action, error) {
	client, fence := value.get(":client"), value.get(":fence")
	j.noteLock(c, value)
	var l locking
	if !client.isNil() {
		l.session = client.String()
	}
	if c.begin.f() == "release" {
		return release{l}, nil
	}
	if fence.isNil() {
		return acquire{locking: l}, nil
	}
	token, err := strconv.ParseUint(fence.text, 10, 64)
	if err != nil {
		return nil, c.told().wrong(":value", "its :fence must be a whole number, not %s", brief(fence.String()))
	}
	return acquire{locking: l, token: token}, nil
}

// onText reads a store of strings, as Porcupine's test data has it.
func (j *jepsenReader) onText(c *call, value form) (lin.Action, error) {
	f := c.begin.f()
	switch {
	case value.isString():
		return textOp{f, value.name()}, nil
	case f != "get" || !value.isNil():
		return nil, c.told().wrong(":value", "must be a string, not %s", brief(value.String()))
	case c.outcome == lin.Done && j.LenientNil:
		j.remark(nilRead, c.end.source())
		return unjudged{f}, nil
	}
	return textOp{f, ""}, nil
}

// onRegisters reads a transaction of Knossos' multi-register: [[:read :x 1] [:write :y 2]].
func (j *jepsenReader) onRegisters(c *call, value form) (lin.Action, error) {
	if value.open != '[' && value.open != '(' {
		return nil, c.begin.unsupported(":f", "")
	}
	t := &transaction{}
	for _, s := range value.items {
		if len(s.items) != 3 {
			return nil, c.told().unsupported(":value", "")
		}
		switch f, key, v := s.items[0].name(), s.items[1].String(), s.items[2]; {
		case f != "read" && f != "write" || v.open != 0:
			return nil, c.told().unsupported(":value", "")
		case f == "read" && c.outcome != lin.Done:
		case f == "read" && v.isNil() && j.LenientNil:
			j.remark(nilRead, c.end.source())
		default:
			t.steps = append(t.steps, step{f == "write", key, v.String()})
		}
	}
	return t, nil
}
