package call

import (
	"time"

	"concord/agent/api/admission"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/sys/cputime"
)

// readState is what a call remembers of its reads, besides Meta.
type readState struct {
	copies catalog.Copies // of the last result; nil: no other call shares it
	next   string         // the key with which its next page begins; empty: there is none
	server string         // the address of the server that has that page; empty: this one
	moment uint64         // the index of the state that all its pages show

	age      time.Duration // of the oldest result
	combined bool          // see Combine
	newest   uint64        // the highest index of the combined results
}

// Read queries the catalog with the call's options, and updates Meta. The result is shared and must not be changed.
func (c *Call) Read(what catalog.Query) (any, error) {
	return c.ValueOf(c.Query(what))
}

// Query is the first half of Read, for callers that may ignore the response.
func (c *Call) Query(what catalog.Query) *wire.Response {
	return c.SendRead(&wire.Request{
		Read: &wire.Read{Query: what, Consistency: c.Consistency, MinIndex: c.MinIndex, Wait: c.Wait,
			Pinned: c.Pinned}})
}

// entryWork estimates the processor time for one record of a result that no meter sees: the event loop decodes the
// record, and a handler may sum it up.
const entryWork = 250 * time.Nanosecond

// ValueOf is the second half of Read.
func (c *Call) ValueOf(resp *wire.Response) (any, error) {
	if err := ErrorOf(resp); err != nil {
		c.Meta.NoteFailedRead()
		return nil, err
	}
	if c.Meta.Applied == 0 || resp.Applied < c.Meta.Applied { // a response made of two reads is as old as the older one
		c.Meta.Applied = resp.Applied
	}
	if meter := cputime.MeterOf(c.ctx); meter != nil {
		meter.Add(time.Duration(admission.Footprint(resp.Answer.Value)/admission.EntrySize) * entryWork)
	}
	c.NoteRead(resp)
	c.reads.copies, c.reads.next, c.reads.server = resp.Answer.Copies, resp.Answer.Next, resp.From
	c.reads.moment = resp.Applied
	return resp.Answer.Value, nil
}

// NoteRead adds the response to a read to Meta.
func (c *Call) NoteRead(resp *wire.Response) {
	c.Meta.SetIndex(max(1, c.indexOf(resp)))
	c.Meta.Backend = BlockingQuery
	c.Meta.NoteFiltered(resp.Answer.Filtered)
	c.NoteFreshness(resp)
}

// NoteFreshness adds only the state of its server.
func (c *Call) NoteFreshness(resp *wire.Response) {
	m := &c.Meta
	if m.Leader = NoLeader; resp.KnownLeader {
		m.Leader = KnownLeader
	}
	c.reads.age = max(c.reads.age, resp.LastContact)
	m.LastContact, m.Consistency, m.HasFreshness = c.reads.age, resp.Consistency, true
}

// largestCopy bounds the responses that are encoded once for all clients, in elements. It is as much as a server
// caches.
const largestCopy = 65536

// Shared returns an encoding of the last result, which is made once for all calls that have that result. form names
// the encoding. It returns nil if the result is not shared, or is too large.
func (c *Call) Shared(result any, form string, encode func() []byte) []byte {
	if !c.IsShared() || admission.Footprint(result) > largestCopy*admission.EntrySize {
		return nil
	}
	return c.reads.copies.Of(result, form, encode)
}

// IsShared tells whether other calls may have the last result too.
func (c *Call) IsShared() bool { return c.reads.copies != nil }
