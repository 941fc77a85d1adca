package call

import (
	"context"
	"errors"
	"time"

	"concord/agent/api/admission"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/sys/sleep"
)

// Pages are a long list of keys of one moment. The server keeps that moment, and this agent asks for a page when its
// client reads. So neither has the whole list in memory.
type Pages struct {
	of     *Call
	what   catalog.Paged
	at     string // the server
	moment uint64
	first  []*catalog.DirEntry
	next   string // the key with which the second page begins

	// Show, unless it is nil, returns what the client gets of a page.
	Show func([]*catalog.DirEntry) []*catalog.DirEntry
}

// pageRetry is the pause before a page is requested again.
const pageRetry = 50 * time.Millisecond

// HasMorePages tells whether the last result is only the first page of a list.
func (c *Call) HasMorePages() bool { return c.reads.next != "" }

// PagesOf returns the list whose first page the request has just read.
func (c *Call) PagesOf(what catalog.Paged, first []*catalog.DirEntry) *Pages {
	return &Pages{of: c, what: what, at: c.reads.server, moment: c.reads.moment, first: first, next: c.reads.next}
}

// entriesOf returns the keys of a page.
func entriesOf(page *catalog.Answer) []*catalog.DirEntry {
	if past, ok := page.Value.(*catalog.PastKeys); ok {
		return past.Entries
	}
	list, _ := page.Value.([]*catalog.DirEntry)
	return list
}

// Each calls send for all pages, and reads the next one meanwhile. It calls pause, which may be nil, before it
// waits for that, and the returned function afterwards.
func (p *Pages) Each(pause func() (resume func()), send func([]*catalog.DirEntry) error) error {
	list, next := p.first, p.next
	for p.first = nil; next != ""; {
		var coming *catalog.Answer
		var failed error
		read := make(chan struct{})
		go func() {
			defer close(read)
			coming, failed = p.read(next)
		}()
		err := send(p.shown(list))
		resume := func() {}
		if pause != nil {
			resume = pause()
		}
		<-read
		resume()
		if err = errors.Join(err, failed); err != nil {
			return err
		}
		list, next = entriesOf(coming), coming.Next
	}
	return send(p.shown(list))
}

func (p *Pages) shown(list []*catalog.DirEntry) []*catalog.DirEntry {
	if p.Show == nil {
		return list
	}
	return p.Show(list)
}

// errTruncated ends a response of which the client has a part.
var errTruncated = errors.New("the rest of the list cannot be read")

// read reads the page that begins with a key. The server may be busy, or the connection to it may break.
func (p *Pages) read(from string) (*catalog.Answer, error) {
	view, _ := catalog.PageOf(p.what)
	what := p.what.WithPage(view, from)
	ctx := p.of.ctx
	for begun := time.Now(); ; {
		resp := p.ask(ctx, what)
		if resp.Code == wire.OK && resp.Answer.Filtered && !p.of.Meta.Filtered { // too late for the header
			resp = &wire.Response{Code: wire.Denied, Err: "the token has lost a permission since the first page"}
		}
		if resp.Code == wire.OK {
			// A request for the first page that arrives again, late, makes the server keep a later moment.
			if list := entriesOf(resp.Answer); len(list) > 0 && list[0].Key == from && resp.Applied == p.moment {
				return resp.Answer, nil
			}
			resp = &wire.Response{Code: wire.Refused, Err: "the server no longer has the state of the first page"}
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if resp.Code == wire.Refused || resp.Code == wire.Denied || time.Since(begun) > admission.ResponseTimeout {
			p.of.pipeline.log.Error("http: list response truncated",
				"url", p.of.name, "from", p.of.Caller.Address, "error", resp.Err)
			return nil, errTruncated
		}
		sleep.For(ctx, pageRetry)
	}
}

// ask asks the server that keeps the list, in its turn.
func (p *Pages) ask(ctx context.Context, what catalog.Query) *wire.Response {
	return p.of.pipeline.cfg.Limits.FetchPage(ctx, p.of.account(), func() *wire.Response {
		return detached{p.of.agent(), p.of.pipeline.limited}.Do(ctx,
			&wire.Request{At: p.at, Read: &wire.Read{Query: what, Consistency: wire.Stale}})
	})
}
