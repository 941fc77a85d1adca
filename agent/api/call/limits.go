package call

import (
	"io"

	"concord/agent/api/admission"
	"concord/agent/wire"
)

// account names the share of the agent's budgets that the call uses.
func (c *Call) account() admission.Caller {
	by := &c.Caller
	return admission.Caller{Agent: by.Origin.Agent, Address: by.Origin.Address, Token: by.Secret,
		Datacenter: c.RemoteDC,
		Client:     by.Conn}
}

// Arrive starts the timeouts of a write.
func (c *Call) Arrive() { c.held.Arrive() }

// NoteDelay notes that the call has waited while nobody watched its connection, so its client may have gone.
func (c *Call) NoteDelay() { c.held.NoteDelay() }

// AdmitRead waits until a read that does not block may begin, among so many active connections.
func (c *Call) AdmitRead(kind admission.ReadKind, connections int) error {
	return refusalError(c.pipeline.cfg.Limits.AdmitRead(c.ctx, &c.held, c.account(), kind, connections))
}

// ReadBody waits until the rest of a large body of at most size bytes is admitted, and passes it to read. The size that
// read returns is charged until End.
func (c *Call) ReadBody(to admission.Destination, size int, rest io.Reader, read func(io.Reader) (size int)) error {
	return refusalError(c.pipeline.cfg.Limits.ReadBody(c.ctx, &c.held, c.account(), to, size, rest, read))
}

func refusalError(refusal *wire.Response) error {
	if refusal == nil {
		return nil
	}
	return ErrorOf(refusal)
}

// Provisional returns a function that frees the results of all later reads. A handler that discards those calls it
// before it waits.
func (c *Call) Provisional() (drop func()) {
	mark := c.held.Mark()
	return func() { c.held.DropSince(mark) }
}

// ErrNoMemory is the error of a call for which Hold has failed.
var ErrNoMemory = NewError(statusTooManyRequests, admission.NoMemory)

// Hold charges a part of the response until End, and tells whether there is memory for it. It does not wait.
func (c *Call) Hold(value any, size int) bool {
	return c.pipeline.cfg.Limits.Hold(&c.held, c.account(), value, size)
}
