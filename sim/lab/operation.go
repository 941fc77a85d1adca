package lab

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	lin "concord/linearizability"
	"concord/replica"
)

// exchange is a call that an operation has made to its server.
type exchange struct {
	kind     exchangeKind
	command  string
	at       time.Duration
	result   string // of a command
	response any    // to a call that is neither a command nor a read
	err      error
	gaveUp   bool // the context of the operation has ended
	// The server's machine had so many commands when the function of a read ran, and when the call returned.
	read, after int
}

type exchangeKind uint8

const (
	commandExchange exchangeKind = iota
	readExchange
	otherExchange
)

func kindOfExchange(q *replica.Request) exchangeKind {
	switch {
	case q.Command != nil:
		return commandExchange
	case q.Read != nil:
		return readExchange
	}
	return otherExchange
}

func countKind(exchanges []exchange, kind exchangeKind) (n int) {
	for _, e := range exchanges {
		if e.kind == kind {
			n++
		}
	}
	return n
}

// recorder is the server as an operation sees it.
type recorder struct {
	c      *client
	errors []error // that calls have returned
}

func (r *recorder) Call(ctx context.Context, request any) (any, error) {
	c, q, i := r.c, request.(*replica.Request), len(r.c.exchanges)
	c.exchanges = append(c.exchanges, exchange{kind: kindOfExchange(q), command: string(q.Command), at: c.co.now()})
	if q.Command != nil {
		id := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, uint32(c.number)), uint32(len(c.records)))
		q.Command = append(id, q.Command...)
	} else if read := q.Read; read != nil {
		q.Read = func() {
			c.exchanges[i].read = c.p.commands
			read()
		}
	}
	response, err := c.Call(ctx, q)
	e := &c.exchanges[i]
	if e.after, e.gaveUp = c.p.commands, c.gaveUp != nil; err != nil {
		e.err, r.errors = q.Explain(err), append(r.errors, err)
	}
	switch e.kind {
	case commandExchange:
		result, _ := response.([]byte)
		e.result = string(result)
		c.record(record{input: c.text + " " + printable(e.command), call: e.at, outcome: e.outcome(), response: e.result})
	case otherExchange:
		e.response = response
	}
	return response, err
}

func (e *exchange) outcome() lin.Outcome {
	switch {
	case e.err == nil:
		return lin.Done
	case errors.Is(e.err, replica.ErrUnknownOutcome):
		return lin.Unknown
	}
	return lin.Failed
}

// perform runs an operation. It records each command, and then what the operation has returned: as a read if it has
// seen only one state, and otherwise with all its exchanges.
func (m *ownMachine) perform(c *client) {
	op, server := record{input: c.text, call: c.co.now(), outcome: lin.Done, read: true}, &recorder{c: c}
	from := c.p.commands
	value, err := m.run(c.co.ctx, c.request, server, c.p.machine)
	op.response, op.erred = output(value, err), err != nil
	stopped := errors.Is(err, replica.ErrStopped) // a read gets that without a call, before the host learns of the stop
	switch {
	case c.gaveUp == errNodeDown || stopped ||
		slices.ContainsFunc(server.errors, func(e error) bool { return errors.Is(err, e) }):
		if c.refused = true; len(c.records) > 0 {
			return // its commands tell what has happened
		}
		op.outcome, op.response, op.erred = lin.Unknown, "", false
	case err != nil && len(server.errors)+countKind(c.exchanges, otherExchange) > 0:
		op.outcome, op.unchecked = lin.Unknown, true // the error may come from the server, or from the state
	case len(c.records) > 0 && c.records[len(c.records)-1].outcome != lin.Done:
		op.outcome, op.unchecked = lin.Unknown, true // it may report a success although its last command has failed
	case len(c.records) > 0 || countKind(c.exchanges, readExchange) > 1:
		op.from, op.exchanges = from, c.exchanges
		op.implied = len(c.exchanges) == 1 && err == nil && (value == nil || op.response == c.exchanges[0].result)
	}
	c.record(op)
}

func output(value any, err error) string {
	if err != nil {
		return "error: " + err.Error()
	}
	return text(value)
}
