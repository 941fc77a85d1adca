package archive

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"concord/agent/wire"
	"concord/catalog"
	"concord/store"
	"concord/store/memstore"
)

// A restore takes a few things over from the state that it replaces. The agent puts them into the chunks, so servers of
// all releases get the same state.

// takeOver turns the archive's state into the state that the cluster is to get. A restore calls it after it has begun,
// when no other one can end any more.
func (s *State) takeOver(ctx context.Context, c Cluster) error {
	if s.Initial {
		return s.keepIndexes(nil)
	}
	now, err := presentRows(ctx, c, catalog.RestoreInputs()...)
	if err != nil {
		return fmt.Errorf("read the tokens and settings that a restore has to keep: %w", err)
	}
	if err := s.exchangeTokens(now); err != nil {
		return err
	}
	if err := s.keepIndexes(&now.epoch); err != nil {
		return err
	}
	return s.keepHistory(now.View, now.epoch)
}

// excerpt is some rows of a cluster's state at one index.
type excerpt struct {
	catalog.View
	epoch catalog.Epoch
	index uint64
}

var (
	errExclusionKept = errors.New("its keys stay out of the history, although only one side excludes them")
	errExclusionLost = errors.New("the list is full, so the history now records these keys: " +
		"write the history config entry again")
	errHistoryOn  = errors.New("it stays on, although the snapshot has it off")
	errHistoryOff = errors.New("it stays off, although the snapshot has it on")
)

// keepHistory lets a cluster that is in use keep the history's settings, and thereby its records.
func (s *State) keepHistory(present catalog.View, epoch catalog.Epoch) error {
	if s.Undoes != 0 && s.Undoes == epoch.Restore { // the exclusions of the wrong snapshot go with it
		if changed, err := catalog.HistoryChangedAfter(present, s.Undoes); err != nil || !changed {
			return err
		}
	}
	m, err := catalog.MergeHistory(s.l.batch, s.Index, present, s.standing.Data != "" || s.continued())
	if err != nil {
		return err
	}
	if m.Enabled != m.Saved {
		s.Replaced.Add("History", "global", map[bool]error{true: errHistoryOn, false: errHistoryOff}[m.Enabled])
	}
	for _, prefix := range m.Added {
		s.Replaced.Add("ExcludePrefixes", strconv.Quote(prefix), errExclusionKept)
	}
	for _, prefix := range m.Lost {
		s.Replaced.Add("ExcludePrefixes", strconv.Quote(prefix), errExclusionLost)
	}
	s.l.needs = max(s.l.needs, m.Needs)
	return s.l.commit()
}

// presentAddresses are the virtual addresses of a cluster.
func presentAddresses(ctx context.Context, c Cluster) (all []*catalog.VirtualAddresses, err error) {
	view, err := presentRows(ctx, c, catalog.VirtualRows()...)
	if err != nil {
		return nil, err
	}
	failed := view.Scan([]byte{catalog.FirstKey}, []byte{catalog.LastKey}, func(k, value []byte) bool {
		var of catalog.Portable
		if of, err = catalog.Export(k, value); err == nil {
			all = append(all, of.(*catalog.VirtualAddresses))
		}
		return err == nil
	})
	return all, errors.Join(err, failed)
}

// presentRows returns some rows of a cluster, all of one moment. It needs no other permission than a restore.
func presentRows(ctx context.Context, c Cluster, ranges ...catalog.RowRange) (view *excerpt, err error) {
	for range saveAttempts {
		if view, err = readRows(ctx, c, ranges); err == nil || ctx.Err() != nil {
			break
		}
	}
	return view, err
}

// readRows is one attempt of presentRows.
func readRows(ctx context.Context, c Cluster, ranges []catalog.RowRange) (*excerpt, error) {
	p := newPages(c, wire.Default)
	p.forRestore = true
	defer p.release(ctx)
	if err := p.open(ctx); err != nil {
		return nil, err
	}
	st := memstore.Open(memstore.NewDisk())
	b := st.NewBatch()
	defer b.Close()
	for _, r := range ranges {
		if err := p.rows(ctx, r.From, r.To, b.Set); err != nil {
			return nil, err
		}
	}
	return &excerpt{st, p.response.Answer.Epoch, p.first.Index}, b.Commit(store.NoSync)
}
