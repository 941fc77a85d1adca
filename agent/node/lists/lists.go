// Package lists has a client agent's copies of lists, so that servers need send only what has changed.
//
// Each read still goes to a server, which checks its token and its consistency mode. It carries the version of the
// copy, and its response is made whole again before the caller gets it. So no caller knows of the copies, and losing
// one costs only a whole list. DESIGN.md has more.
package lists

import (
	"container/list"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/tick"
)

const (
	// MaxBytes is the bound on the memory of an agent's copies.
	MaxBytes = 64 << 20
	// idleTimeout is how long a copy outlasts its last read. It covers clients that poll, and a restart of the servers.
	idleTimeout = 5 * time.Minute
	// maxUnpaged is the largest copy that serves a read which asks for pages. The slow client of a longer list would
	// hold all of it in memory.
	maxUnpaged = 4 << 20
)

// Copies has the copies of one agent. It is single-threaded, and does no I/O.
type Copies struct {
	limit, used int
	readers     map[readerKey]*reader
	shared      map[copyKey]*sharedCopy
	idle        list.List       // the readers without a read, the least recently used first
	reads       map[uint64]read // those under way, by the numbers of their callers
}

// readerKey has all of a request that decides its result.
type readerKey struct{ datacenter, query, token, prepared, failoverFrom string }

// reader is one token's use of one list. It gets a copy only when a server has named the rights of that token.
type reader struct {
	key   readerKey
	copy  *sharedCopy
	reads int           // under way
	idle  *list.Element // nil while there are reads
	used  time.Duration // when the last one ended
}

type copyKey struct{ datacenter, query, rights string }

// sharedCopy is a list as all readers with the same rights see it.
type sharedCopy struct {
	key     copyKey
	latest  *content
	readers int
}

// content is one version of a list. A read keeps the one that it has named, because other reads may replace that
// before its changes arrive.
type content struct {
	version  catalog.ListVersion
	list     any
	size     int
	received time.Duration // when a server last named this version
	holders  int
}

// read is a request under way. Its reader and its base are nil if it has named no copy.
type read struct {
	key    readerKey
	query  catalog.Query
	reader *reader
	base   *content
}

// New returns Copies that take at most about so many bytes.
func New(limit int) *Copies {
	return &Copies{limit: limit, readers: map[readerKey]*reader{}, shared: map[copyKey]*sharedCopy{},
		reads: map[uint64]read{}}
}

// Ask returns the request to send in the place of a caller's. Complete or Cancel must follow, with the same number.
func (c *Copies) Ask(now time.Duration, caller uint64, req *wire.Request) *wire.Request {
	if req.Read == nil || !catalog.Followable(req.Read.Query) {
		return req
	}
	sent, asked := *req, *req.Read
	sent.Read, asked.Copy = &asked, &catalog.ListVersion{}
	r := read{query: catalog.WholeList(asked.Query)}
	r.key = readerKey{req.Datacenter, string(wire.AppendQuery(nil, r.query)), req.Token, req.Prepared, asked.FailoverFrom}
	view, _ := catalog.PageOf(asked.Query)
	if known := c.readers[r.key]; known != nil && (view == "" || known.copy.latest.size <= maxUnpaged) {
		r.reader, r.base = known, known.copy.latest
		c.beginRead(r.reader)
		c.hold(r.base)
		*asked.Copy, asked.CopyAge = r.base.version, now-r.base.received
	}
	c.reads[caller] = r
	return &sent
}

// Complete returns the response for a caller, with the whole list in the place of its changes.
func (c *Copies) Complete(now time.Duration, caller uint64, resp *wire.Response) *wire.Response {
	r, asked := c.reads[caller]
	if !asked {
		return resp
	}
	if c.Cancel(now, caller); resp.Code != wire.OK || resp.Answer == nil {
		return resp
	}
	next := c.contentOf(&r, resp.Answer)
	if next == nil {
		return &wire.Response{Code: wire.Failed,
			Err: "a server sent changes that do not fit this agent's copy of the list: please report this bug"}
	}
	if next.received = now; next.version.Index != 0 {
		c.keep(now, r.key, next)
	}
	whole, answer := *resp, *resp.Answer
	whole.Answer, answer.Value, answer.Version = &answer, next.list, catalog.ListVersion{}
	return &whole
}

// contentOf returns the list that an answer stands for, or nil if that makes no sense for the read.
func (c *Copies) contentOf(r *read, a *catalog.Answer) *content {
	changes, partial := a.Value.(*catalog.Changes)
	if !partial && a.Version.Index == 0 { // it is a page, or has no version
		return &content{list: a.Value}
	}
	if !partial {
		next := &content{version: a.Version, list: a.Value, size: sizeOf(a.Value)}
		if next.size <= c.limit {
			detach(next.list)
		}
		return next
	}
	if r.base == nil || changes.Since != r.base.version.Index || a.Version.Rights != r.base.version.Rights {
		return nil
	}
	if latest := r.reader.copy.latest; latest.version == a.Version { // another read has brought the same changes
		return latest
	}
	detach(changes.Changed)
	patched, dropped := catalog.Patch(r.query, r.base.list, changes)
	if patched == nil {
		return nil
	}
	return &content{version: a.Version, list: patched, size: r.base.size + sizeOf(changes.Changed) - sizeOf(dropped)}
}

// Cancel forgets the read of a caller.
func (c *Copies) Cancel(now time.Duration, caller uint64) {
	if r := c.reads[caller]; r.reader != nil {
		c.release(r.base)
		c.endRead(now, r.reader)
	}
	delete(c.reads, caller)
}

// NextDeadline is when Tick is due.
func (c *Copies) NextDeadline() time.Duration {
	if oldest := c.idle.Front(); oldest != nil {
		return oldest.Value.(*reader).used + idleTimeout
	}
	return tick.Never
}

// Tick drops the copies that nobody reads any more.
func (c *Copies) Tick(now time.Duration) {
	for c.NextDeadline() <= now {
		c.evict(c.idle.Front().Value.(*reader))
	}
}
