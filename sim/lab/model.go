package lab

import (
	"errors"
	"fmt"
	"strings"

	lin "concord/linearizability"
	"concord/prng"
	"concord/protocol"
	"concord/sim/memdisk"
	"concord/sim/trace"
	"concord/sim/trace/labtrace"
	"concord/store/files"
)

// Model is what a protocol promises: to behave like one copy of an object that handles one request at a time.
// Requests are strings, and responses are compared as fmt.Sprint prints them.
type Model struct {
	// Initial is the first state. Equal states must be equal strings.
	Initial string
	// Request draws a request. number is unique in its run, which makes a good value to write.
	Request func(r *prng.Rand, number int) string
	// Step returns the state after a request, and its response.
	Step func(state, request string) (next, response string)
	// Key, if not nil, returns the key of a request. Each key then has a state of its own, and is checked alone.
	Key func(request string) string
}

// Register holds one value, at first "". "write VALUE" responds "ok", and "read" responds with the value.
var Register = Model{
	Request: func(r *prng.Rand, number int) string {
		if r.Chance(1, 3) {
			return fmt.Sprint("write ", number)
		}
		return "read"
	},
	Step: func(state, request string) (string, string) {
		if value, writes := strings.CutPrefix(request, "write "); writes {
			return value, "ok"
		}
		return state, state
	},
}

// Consensus decides on one value. "propose VALUE" responds with the value that was proposed first.
var Consensus = Model{
	Request: func(_ *prng.Rand, number int) string { return fmt.Sprint("propose ", number) },
	Step: func(state, request string) (string, string) {
		if state == "" {
			state = strings.TrimPrefix(request, "propose ")
		}
		return state, state
	},
}

// Protocol returns the system of a protocol's nodes. Its responses must be linearizable with respect to the model. A
// client whose request is refused tries the other nodes.
//
// When all faults have ended, some node must respond to each kind of request. The kind is the first word, such as
// "write". A refusal does not count as a response, so give the model's response instead, such as "the queue is empty".
// Set System.Tolerates to demand the same while some nodes are down.
//
// Every fourth seed runs twice, and the nodes must send and respond the same in both runs.
func Protocol(start protocol.Protocol, model Model) *System {
	s := &System{subject: &ownProtocol{start, model}}
	if start == nil || model.Request == nil || model.Step == nil {
		s.err = errors.New("lab: Protocol needs a function that starts a node, and a Model with Request and Step")
	}
	return s
}

type ownProtocol struct {
	protocol protocol.Protocol
	model    Model
}

func (o *ownProtocol) start(p *process, _ *prng.Rand) (protocol.Node, error) {
	return o.protocol(&p.env)
}

func (o *ownProtocol) draw(r *prng.Rand, number int) string { return o.model.Request(r, number) }

func (o *ownProtocol) stop(*process) {}

func (o *ownProtocol) kind(request string) string {
	return strings.TrimRight(labtrace.FirstWord(request), "0123456789")
}

// kindSamples is how many requests are drawn to learn their kinds.
const kindSamples = 128

// kinds takes no word for a kind that comes only once, because that may be a key. Reads come first, so that no write
// hides a value that was lost.
func (o *ownProtocol) kinds(r *prng.Rand, number int) []string {
	var reads, writes []string
	counts, changes := map[string]int{}, map[string]bool{}
	for i := range kindSamples {
		request := o.model.Request(r, number+i)
		kind := o.kind(request)
		next, _ := o.model.Step(o.model.Initial, request)
		changes[kind] = changes[kind] || next != o.model.Initial
		if counts[kind]++; counts[kind] == 2 && changes[kind] {
			writes = append(writes, kind)
		} else if counts[kind] == 2 {
			reads = append(reads, kind)
		}
	}
	return append(reads, writes...)
}

// shapeBytes is how much of a message makes its shape.
const shapeBytes = 48

// shape is the letters at the start of a text. It also has a single digit in the first field of JSON, which may be the
// number of a type. The shape of any other message is its first byte.
func (o *ownProtocol) shape(message []byte) string {
	var shape []byte
	head, firstField := message[:min(len(message), shapeBytes)], true
	for i, b := range head {
		switch {
		case b < ' ' && b != '\n' && b != '\t':
			return string(head[:1])
		case b == '[' && i > 0, b == ' ' && head[0] != '{': // what follows varies with the state
			return string(shape)
		case b == ',' && firstField && i >= 2 && head[i-2] == ':':
			shape = append(shape, head[i-1])
		case b >= 'A':
			shape = append(shape, b)
		}
		firstField = firstField && b != ','
	}
	return string(shape)
}

func (o *ownProtocol) perform(c *client) {
	r := record{input: c.text, call: c.co.now(), outcome: lin.Done}
	switch response, err := c.Call(c.co.ctx, c.text); {
	case err == nil:
		r.response = text(response)
	case c.gaveUp != nil:
		r.outcome = lin.Unknown
	default:
		r.outcome, r.response = lin.Failed, err.Error()
	}
	c.record(r)
}

func (o *ownProtocol) describe(message []byte) string { return printable(string(message)) }

func (o *ownProtocol) detail(message []byte) trace.Detail { return labtrace.Describe(message) }

// status is the node's String, or else what it has given to Env.Save.
func (o *ownProtocol) status(p *process) *trace.Status {
	if s, ok := p.node.(fmt.Stringer); ok {
		return &trace.Status{Text: printable(s.String())}
	}
	if saved, err := files.Read(p.disk, memdisk.Dir+"/state.json"); err == nil {
		return &trace.Status{Text: "saved " + printable(string(saved))}
	}
	return nil
}

func (o *ownProtocol) check(h *history, _ bool) (*checked, *Violation) {
	return newChecked(modelState(o.model.Initial), h.records, func(r *record) lin.Action {
		return modelAction{&o.model, r.input, r.response, r.outcome == lin.Done}
	}), nil
}

type modelState string

func (s modelState) Equal(other lin.State) bool { return s == other }
func (s modelState) String() string             { return fmt.Sprintf("%q", string(s)) }

type modelAction struct {
	model             *Model
	request, response string
	responded         bool
}

func (a modelAction) Apply(before lin.State) (lin.State, bool) {
	next, response := a.model.Step(string(before.(modelState)), a.request)
	return modelState(next), !a.responded || response == a.response
}

func (a modelAction) Name() string   { return firstWord(a.request) }
func (a modelAction) String() string { return describeOperation(a.request, a.response, a.responded) }

func firstWord(s string) string {
	word, _, _ := strings.Cut(s, " ")
	return word
}

func describeOperation(request, response string, responded bool) string {
	if !responded {
		return printable(request)
	}
	return printable(request) + " → " + printable(response)
}
