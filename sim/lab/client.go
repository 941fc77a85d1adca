package lab

import (
	"context"
	"fmt"
	"iter"
	"runtime/debug"
	"slices"
	"time"

	lin "concord/linearizability"
	"concord/protocol"
)

// request is something that a client does at a node.
type request struct {
	number   int
	cue      int           // that it follows, from 1; 0: none
	at       time.Duration // after its cue, or after the start
	node     int
	text     string
	seed     uint64
	avoids   bool          // it goes to no node that a cue has cut off
	deadline time.Duration // by its node's clock; 0: the node is not told
	retries  int           // how many more nodes it goes to, if they refuse it
}

// record is an operation of the history.
type record struct {
	request
	nth       int // among the records of the request
	input     string
	call, ret time.Duration
	outcome   lin.Outcome
	response  string
	read      bool // it changes nothing
	erred     bool // the response is an error of the operation's own
	unchecked bool

	// An operation of a Machine that has a command, or several reads, also has a record with all its exchanges. from is
	// how many commands the server's machine had at its start.
	exchanges []exchange
	from      int
	implied   bool // the record of its one command says it all
}

// history is all that the clients and the state machines of a run have seen.
type history struct {
	records []record
	applied []application
	// bubble runs a function with a clock that time.Sleep advances at once; nil: there is none.
	bubble func(func())
}

// client is a coroutine that runs blocking code, such as the user's, in step with its node. It is a protocol.Caller.
type client struct {
	request
	p       *process
	records []record
	began   time.Duration

	call      *protocol.Call // that it waits for
	responded bool
	response  any
	err       error
	gaveUp    error
	refused   bool       // the operation has returned an error of its server
	exchanges []exchange // of an operation; they also tell the explorer where its code is

	co coroutine
}

type coroutine struct {
	ctx    context.Context
	cancel context.CancelFunc
	next   func() (struct{}, bool)
	yield  func(struct{}) bool
	now    func() time.Duration
}

// begin runs a client until it waits.
func (p *process) begin(r request, now func() time.Duration, body func(*client)) *client {
	c := &client{request: r, p: p, began: now(), co: coroutine{now: now}}
	c.co.ctx, c.co.cancel = context.WithCancel(context.Background())
	c.co.next, _ = iter.Pull(func(yield func(struct{}) bool) { // it always runs to its end
		defer func() {
			if p := recover(); p != nil { // the caller's stack does not have the place
				panic(fmt.Sprintf("%v\n%s", p, debug.Stack()))
			}
		}()
		c.co.yield = yield
		body(c)
	})
	p.clients = append(p.clients, c)
	c.resume()
	return c
}

func (c *client) resume() {
	if _, waits := c.co.next(); waits {
		return
	}
	c.co.cancel()
	c.p.clients = slices.DeleteFunc(c.p.clients, func(o *client) bool { return o == c })
	if len(c.p.clients) == 0 {
		c.p.clients = nil
	}
	c.p.finished = append(c.p.finished, c)
}

func (c *client) Call(ctx context.Context, request any) (any, error) {
	if c.gaveUp != nil {
		return nil, c.gaveUp
	}
	if err := ctx.Err(); err == context.Canceled { // a deadline would be in real time
		return nil, err
	}
	call := &protocol.Call{Request: request, Responder: c, Deadline: c.deadline}
	c.call = call
	c.p.queue = append(c.p.queue, func() { c.p.node.OnRequest(call) })
	c.co.yield(struct{}{})
	response, err := c.response, c.err
	c.call, c.responded, c.response, c.err = nil, false, nil, nil
	return response, err
}

// Finish implements protocol.Responder.
func (c *client) Finish(response any, err error) {
	if c.p.alive() {
		c.responded, c.response, c.err = true, response, err
	}
}

// giveUp fails the call that the client waits for, and all later ones.
func (c *client) giveUp(err error) {
	if c.call == nil {
		return
	}
	c.call.Abandon()
	c.co.cancel()
	c.gaveUp, c.response, c.err = err, nil, err
	c.resume()
}

// record adds an operation that has just ended.
func (c *client) record(r record) {
	r.request, r.nth, r.ret = c.request, len(c.records), c.co.now()
	c.records = append(c.records, r)
}
