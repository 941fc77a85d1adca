package httpapi

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/google/uuid"

	"concord/api/admission"
	"concord/catalog"
	"concord/internal/sleep"
	"concord/wire"
)

// pages are a long list of keys of one moment. The server keeps that moment, and this agent asks for a page when its
// client reads. So neither has the whole list in memory.
type pages struct {
	q     *request
	what  catalog.Paged
	at    string // the server
	first []*catalog.DirEntry
	next  string // the key with which the second page begins
}

// lookAgain is the pause before a page is asked for again, and between two looks at the members of a broadcast.
const lookAgain = 50 * time.Millisecond

// kvEntries returns the keys with a prefix, as a list or as *pages.
func (q *request) kvEntries() (any, error) {
	what := catalog.KVListQuery{Prefix: q.arg}
	if q.inPages && q.minIndex == 0 { // many may wait for the same change, and servers read it once for all of them
		what.View = uuid.NewString()
	}
	v, err := q.read(&what)
	if err != nil {
		return nil, err
	}
	list := v.([]*catalog.DirEntry)
	if q.next == "" {
		return list, nil
	}
	return q.pagesOf(&what, list), nil
}

// pagesOf returns the list whose first page the request has just read.
func (q *request) pagesOf(what catalog.Paged, first []*catalog.DirEntry) *pages {
	return &pages{q: q, what: what, at: q.from, first: first, next: q.next}
}

// entriesOf returns the keys of a page.
func entriesOf(page *catalog.Answer) []*catalog.DirEntry {
	if past, ok := page.Value.(*catalog.PastKeys); ok {
		return past.Entries
	}
	list, _ := page.Value.([]*catalog.DirEntry)
	return list
}

// each calls send for all pages, and reads the next one meanwhile.
func (p *pages) each(send func([]*catalog.DirEntry) error) error {
	list, next := p.first, p.next
	for p.first = nil; next != ""; {
		var coming *catalog.Answer
		var failed error
		read := make(chan struct{})
		go func() {
			defer close(read)
			coming, failed = p.read(next)
		}()
		err := send(list)
		had := p.q.conn.pauseEncoding()
		<-read
		p.q.conn.resumeEncoding(had)
		if err = errors.Join(err, failed); err != nil {
			return err
		}
		list, next = entriesOf(coming), coming.Next
	}
	return send(list)
}

// errCut ends an answer of which the client has a part.
var errCut = errors.New("the rest of the list cannot be read")

// read reads the page that begins with a key. The server may be busy, or the connection to it may break.
func (p *pages) read(from string) (*catalog.Answer, error) {
	view, _ := catalog.PageOf(p.what)
	what := p.what.WithPage(view, from)
	ctx := p.q.r.Context()
	for begun := clock(); ; {
		resp := p.ask(ctx, what)
		if resp.Code == wire.OK {
			// A server of an earlier release, started since at this address, answers with the whole list.
			if list := entriesOf(resp.Answer); len(list) > 0 && list[0].Key == from {
				return resp.Answer, nil
			}
			resp = &wire.Response{Code: wire.Refused, Err: "the server has restarted"}
		}
		if ctx.Err() != nil {
			return nil, errGone
		}
		if resp.Code == wire.Refused || resp.Code == wire.Denied || clock()-begun > admission.ResponseTimeout {
			p.q.s.log.Error("http: list response truncated",
				"url", p.q.r.URL.Path, "from", p.q.r.RemoteAddr, "error", resp.Err)
			return nil, errCut
		}
		sleep.For(ctx, lookAgain)
	}
}

// ask asks the server that keeps the list, in its turn.
func (p *pages) ask(ctx context.Context, what catalog.Query) *wire.Response {
	return p.q.s.limits.FetchPage(ctx, p.q.caller(), func() *wire.Response {
		return detached{p.q.agent(), p.q.s}.Do(ctx,
			&wire.Request{At: p.at, Read: &wire.Read{Query: what, Consistency: wire.Stale}})
	})
}

// sendPages encodes and sends pages as one list.
func (a *sender) sendPages(p *pages) error {
	a.b.WriteByte('[')
	if err := p.each(func(list []*catalog.DirEntry) error { return sendElements(a, list) }); err != nil {
		return err
	}
	return a.b.WriteByte(']')
}

// sendIndented does the same with the encoder of indented lists, which have that end.
func (a *sender) sendIndented(e *json.Encoder, p *pages, end string) error {
	err := p.each(func(list []*catalog.DirEntry) error {
		for some := range slices.Chunk(list, sliceOfList) {
			if err := a.partOfList(e, some, end); err != nil {
				return err
			}
		}
		return nil
	})
	a.b.WriteString(end)
	return err
}
