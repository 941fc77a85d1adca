package playground

import (
	"fmt"
	"strings"
	"time"

	"concord/internal/invariant"
	"concord/sim/trace"
)

// Protocols are those that a link can name. The first is the default.
var Protocols = []*Protocol{&raftProtocol, &swimProtocol}

// Protocol is Raft or SWIM, with its settings.
type Protocol struct {
	Name  string `json:"name"`
	Title string `json:"title"`
	// Nodes is the default number of nodes, between Fewest and Most.
	Nodes  int     `json:"nodes"`
	Fewest int     `json:"fewest"`
	Most   int     `json:"most"`
	Rules  []*Rule `json:"rules"`
	// Wait is the time that the action wait lets pass.
	Wait time.Duration `json:"wait"`

	// start returns the running nodes of a link. They may report a violation at any time.
	start func(l Link, violation func(error)) (cluster, error)
}

// Rule is a part of a protocol that can be switched off.
type Rule struct {
	Name  string `json:"name"`
	Title string `json:"title"`
	About string `json:"about"`
}

// cluster is the nodes of a protocol with their drivers. An input panics if a node's own assertion fails.
type cluster interface {
	receive(m message, now time.Duration)
	tick(node string, now time.Duration)
	request(node string, a Action, now time.Duration)
	restart(node string, now time.Duration)
	crash(node string)
	// sent returns the messages that were sent since its last call.
	sent() []message
	// responses returns what a node has responded to requests since the last call.
	responses(node string) []response

	up(node string) bool
	deadline(node string) time.Duration
	status(node string) trace.Status
	// recipient returns the node that gets the request of a client or an operator, or why there is none.
	recipient(a Action) (string, error)
	// explain tells a beginner what an input did, in whole sentences.
	explain(in input) []string
	// check returns an invariant that the nodes violate.
	check() error
}

type message struct {
	from, to string
	detail   trace.Detail
	body     any
}

// response has a few words for the trace, and a sentence for the page.
type response struct{ note, text string }

// input is a message or a timer at a node, with its effects.
type input struct {
	node          string
	received      *message // nil: it was no message
	before, after trace.Status
	sent          []message
}

// receivers returns those to which the node sent a message of a type.
func (in input) receivers(kind string) (nodes []string) {
	for _, m := range in.sent {
		if m.detail.Type == kind {
			nodes = append(nodes, m.to)
		}
	}
	return nodes
}

// series joins words as in "a, b and c".
func series(words []string) string {
	if last := len(words) - 1; last > 0 {
		return strings.Join(words[:last], ", ") + " and " + words[last]
	}
	return strings.Join(words, "")
}

// catch returns the panic of f.
func catch(f func()) (err error) {
	defer func() {
		p := recover()
		if v, ok := p.(invariant.Violation); ok {
			p = v.Message
		} else if p != nil && invariant.IsAccident(p) {
			p = invariant.Describe(p)
		}
		if err, _ = p.(error); err == nil && p != nil {
			err = fmt.Errorf("%v", p)
		}
	}()
	f()
	return nil
}
