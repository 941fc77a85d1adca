package machine

import (
	"fmt"
	"slices"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/level"
	"concord/store"
)

// readLevels sets Newest, which is at least level.Oldest, and Levels. Records in any table may have fields of that
// number. If this release does not know it, the error is store.ErrNewer.
func (a *Applied) readLevels(r store.Reader) (err error) {
	if a.Newest, err = readNewest(r); err != nil {
		return err
	}
	if a.Newest > catalog.NewestCommand() {
		return store.ErrNewer
	}
	p, found, err := r.Get(keyLevels)
	if found {
		a.Levels, err = wire.DecodeLevels(p)
	}
	if err != nil {
		return fmt.Errorf("state: the format levels are unreadable: %w", err)
	}
	return checkTables(r)
}

// readNewest returns Applied.Newest of a state.
func readNewest(r store.Reader) (uint8, error) {
	p, _, err := r.Get(keyNewest)
	return slices.Max(append([]byte{level.Oldest}, p...)), err
}

// recordLevels applies a wire.Levels. A malformed one has no effect, like any such command.
func (a *Applied) recordLevels(batch store.Batch, entry []byte) error {
	if levels, err := wire.DecodeLevels(entry); err == nil {
		a.Levels = levels
		return batch.Set(keyLevels, entry)
	}
	return nil
}

// checkTables returns store.ErrNewer if the state has tables that this release does not know.
func checkTables(r store.Reader) error {
	for table := catalog.FirstKey; table < catalog.LastKey; table++ {
		if catalog.KnowsTable(table) {
			continue
		}
		for _, half := range []byte{0, topBit} {
			found := false
			err := r.Scan([]byte{table | half}, []byte{(table + 1) | half}, func(_, _ []byte) bool {
				found = true
				return false
			})
			if err != nil {
				return err
			}
			if found {
				return store.ErrNewer
			}
		}
	}
	return nil
}
