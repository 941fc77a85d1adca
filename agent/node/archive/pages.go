package archive

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/google/uuid"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/level"
)

var (
	errOtherVersion = errors.New("failed to read the snapshot: the servers run a different version")
	// errOtherState follows if a late duplicate of the first request has made the server begin the snapshot again.
	errOtherState = errors.New("failed to read the snapshot: its pages are of different states: try again")
)

// pages read the state of one moment, which a server holds until release.
type pages struct {
	c    Cluster
	mode wire.Consistency
	id   string
	// forRestore exempts the reading from rate limits.
	forRestore bool
	// response has the first page. It is nil until open succeeds.
	response *wire.Response
	first    *catalog.SnapshotPage
}

func newPages(c Cluster, mode wire.Consistency) *pages {
	return &pages{c: c, mode: mode, id: uuid.NewString()}
}

// open makes a server take the snapshot.
func (p *pages) open(ctx context.Context) (err error) {
	p.response, p.first, err = p.read(ctx, nil)
	return err
}

func (p *pages) read(ctx context.Context, cursor []byte) (*wire.Response, *catalog.SnapshotPage, error) {
	q := &catalog.SnapshotQuery{ID: p.id, Cursor: cursor, Level: level.Newest, Keep: true, ForRestore: p.forRestore}
	resp := p.c.Do(ctx, &wire.Request{Read: &wire.Read{Query: q, Consistency: p.mode}})
	if resp.Code != wire.OK {
		return nil, nil, &RequestError{resp}
	}
	page, ok := resp.Answer.Value.(*catalog.SnapshotPage)
	if !ok {
		return nil, nil, errOtherVersion
	}
	if p.first != nil && page.Index != p.first.Index {
		return nil, nil, errOtherState
	}
	return resp, page, nil
}

// each calls fn with the encoded rows of the first page, and of all further pages that have keys in [from, to).
func (p *pages) each(ctx context.Context, from, to []byte, fn func(rows []byte) error) error {
	for page := p.first; ; {
		err := fn(page.Records)
		if err != nil || len(page.Next) == 0 || bytes.Compare(page.Next, to) >= 0 {
			return err
		}
		if _, page, err = p.read(ctx, slices.MaxFunc([][]byte{page.Next, from}, bytes.Compare)); err != nil {
			return err
		}
	}
}

// rows calls fn with each row that has a key in [from, to).
func (p *pages) rows(ctx context.Context, from, to []byte, fn func(k, value []byte) error) error {
	return p.each(ctx, from, to, func(rows []byte) error {
		for len(rows) > 0 {
			k, value, rest, ok := catalog.CutRecord(rows)
			if !ok {
				return catalog.ErrCorrupt
			}
			if rows = rest; bytes.Compare(k, from) < 0 || bytes.Compare(k, to) >= 0 {
				continue
			}
			if err := fn(k, value); err != nil {
				return err
			}
		}
		return nil
	})
}

// release lets the server free the snapshot, also if the client has gone. If that fails, the server frees it later.
func (p *pages) release(ctx context.Context) {
	if p.response == nil && ctx.Err() == nil { // no server has taken one, or none can be reached
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
	defer cancel()
	p.c.Do(ctx, &wire.Request{Read: &wire.Read{Query: catalog.ReleaseSnapshot(p.id), Consistency: p.mode}})
}
