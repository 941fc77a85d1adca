package archive

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"concord/agent/wire"
	"concord/catalog"
)

// A restore takes a few things over from the state that it replaces. The agent puts them into the chunks, so servers of
// all releases get the same state.

// presentAddresses are the virtual addresses of a cluster.
func presentAddresses(ctx context.Context, c Cluster) ([]*catalog.VirtualAddresses, error) {
	from, to := catalog.VirtualKeys()
	return present[*catalog.VirtualAddresses](ctx, c, from, to)
}

func presentTokens(ctx context.Context, c Cluster) ([]*catalog.Token, error) {
	from, to := catalog.TokenKeys()
	return present[*catalog.Token](ctx, c, from, to)
}

var (
	errExclusionKept = errors.New("its keys stay out of the history, although the snapshot does not exclude them")
	errExclusionLost = errors.New("the snapshot's list is full, so the history now records these keys: " +
		"write the history config entry again")
)

// keepExclusions lets the keys stay out of the history that the cluster's own entry excludes. An older snapshot would
// otherwise have their secrets recorded. Call it after the restore has begun, when there is a leader.
func (s *State) keepExclusions(ctx context.Context, c Cluster) error {
	if wanted, err := catalog.WantsHistory(s.l.st); err != nil || !wanted || s.Initial {
		return err
	}
	from, to := catalog.HistoryEntryKeys()
	entries, err := present[*catalog.ConfigEntry](ctx, c, from, to)
	if err != nil { // such as a limit on reads, which must not prevent a restore
		s.Replaced.Add("ExcludePrefixes", "All", fmt.Errorf("they could not be read (%w), so the history now has "+
			"those of the snapshot: check the history config entry", err))
	}
	if len(entries) == 0 {
		return nil
	}
	kept, lost, err := catalog.KeepExclusions(s.l.batch, s.Index, entries[0])
	if err != nil {
		return err
	}
	for _, prefix := range kept {
		s.l.needs = max(s.l.needs, catalog.Needs(entries[0]))
		s.Replaced.Add("ExcludePrefixes", strconv.Quote(prefix), errExclusionKept)
	}
	for _, prefix := range lost {
		s.Replaced.Add("ExcludePrefixes", strconv.Quote(prefix), errExclusionLost)
	}
	return s.l.commit()
}

// present returns the records of a cluster with keys in [from, to). It needs no other permission than a restore.
func present[T catalog.Portable](ctx context.Context, c Cluster, from, to []byte) (all []T, err error) {
	for range saveAttempts {
		if all, err = readRange[T](ctx, c, from, to); err == nil || ctx.Err() != nil {
			break
		}
	}
	return all, err
}

// readRange is one attempt of present.
func readRange[T catalog.Portable](ctx context.Context, c Cluster, from, to []byte) (all []T, err error) {
	p := newPages(c, wire.Default)
	defer p.release(ctx)
	if err := p.open(ctx); err != nil {
		return nil, err
	}
	err = p.rows(ctx, from, to, func(k, value []byte) error {
		of, err := catalog.Export(k, value)
		if err == nil {
			all = append(all, of.(T))
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return all, nil
}
