package salvage

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"

	"concord/agent/node/archive"
	"concord/agent/node/machine"
	"concord/agent/node/runner"
	"concord/catalog"
	"concord/store"
	"concord/store/pebblestore"
)

// batchBytes is how much is copied in one batch.
const batchBytes = 512 << 10

// state is a temporary copy of a state's readable records.
type state struct {
	store   watchedStore
	machine *machine.Machine
	located bool // it says which entries it contains
}

func hasTables(folder string) bool {
	tables, _ := fs.Glob(os.DirFS(folder), "state/*/*.sst") // the pattern is valid
	return len(tables) > 0
}

// appliedIndex is that of the state in a server's folder; 0: it is unreadable.
func appliedIndex(folder string) uint64 {
	st, err := runner.Volume{}.ReadState(folder)
	if err != nil {
		return 0
	}
	defer st.Close()
	return machine.ReadableIndex(st)
}

// emptyState returns a state that must be closed, also after an error.
func emptyState(tempDir string) (s *state, err error) {
	s = &state{located: true}
	if s.store.Store, err = archive.TempStore(tempDir); err != nil {
		return s, err
	}
	return s, s.openMachine()
}

// copyState is emptyState with the records of a server's folder.
func copyState(folder, tempDir string, progress io.Writer) (*state, error) {
	s, err := emptyState(tempDir)
	if err == nil {
		err = s.fill(folder, progress)
	}
	if err == nil {
		s.located, err = machine.PrepareSalvaged(s.store.Store)
	}
	if err == nil {
		err = s.openMachine()
	}
	if err == nil && s.machine.Index() == 0 {
		err = errors.New("the state has no readable record")
	}
	return s, err
}

func (s *state) fill(folder string, progress io.Writer) error {
	from, err := runner.Volume{}.ReadState(folder)
	if err != nil {
		return err
	}
	defer from.Close()
	batch := s.store.NewWriteBatch()
	defer func() { batch.Close() }()
	s.store.gaps, err = from.Salvage(func(key, value []byte) error {
		progress.Write(value)
		if err := batch.Set(key, value); err != nil || batch.Len() < batchBytes {
			return err
		}
		full := batch
		batch = s.store.NewWriteBatch()
		return full.Commit(store.NoSync)
	})
	slices.SortFunc(s.store.gaps, func(a, b pebblestore.Gap) int { return bytes.Compare(a.First, b.First) })
	s.store.merged = merge(s.store.gaps)
	return errors.Join(err, batch.Commit(store.NoSync))
}

// openMachine also drops all that an earlier machine has cached.
func (s *state) openMachine() (err error) {
	s.machine, err = machine.Open(runner.StoresFrom(&s.store))
	return err
}

func (s *state) close() {
	if s.store.Store != nil {
		_ = s.store.Close() // it is temporary
	}
}

// isWorseThan compares the state with a log that begins with the first entry.
func (s *state) isWorseThan(all tail) bool {
	if !s.located {
		return all.lost == nil
	}
	return len(s.store.gaps) > 0 && all.end.Index >= s.machine.Index()
}

// losses names what the copy may lack.
func (s *state) losses() (all []catalog.Loss, err error) {
	for _, gap := range s.store.gaps {
		all = append(all, s.machine.Losses(gap.First, gap.Last)...)
	}
	keys, err := s.machine.Dangling()
	for _, k := range keys {
		all = append(all, catalog.Losses(k, k)...)
	}
	return sorted(all), err
}

func sorted(all []catalog.Loss) []catalog.Loss {
	slices.SortFunc(all, func(a, b catalog.Loss) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Which, b.Which))
	})
	return slices.Compact(all)
}
