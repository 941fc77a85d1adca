package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"concord/agent/wire"
	"concord/catalog"
)

// State is what servers would have after they restored an archive. It is in a temporary store until Close.
type State struct {
	Meta
	// Missing are the records that Concord could not take.
	Missing Faults
	// Trimmed are the checks that Concord has taken without some fields.
	Trimmed Faults
	// Replaced says what Restore has made of settings of the replaced state that should outlast it.
	Replaced Faults
	// Kept are the cluster's tokens that stay valid although the archive lacks them, and Revoked the archive's tokens
	// that stay deleted.
	Kept, Revoked Faults
	// Revived names the first tokens that Restore has made valid again, and RevivedAccessors has all.
	Revived          Faults
	RevivedAccessors []string
	// Initial tells that this is the first state of a cluster, which has answered nobody yet.
	Initial bool
	// Credentials are the tokens that Restore keeps of the state that it replaces.
	Credentials Credentials
	Options
	// Copy is what the servers have kept of the state that Restore has replaced; nil: nothing.
	Copy *Copy

	l        *load
	least    uint64 // a lower bound for FirstIndex, which a restore sets if it keeps tokens
	standing *wire.Standing
	standby  []*catalog.Token // those of the archive that the cluster has too
}

// Load reads an archive into a store in dir (as Save does), and checks all of it. It asks no cluster.
func Load(archive io.Reader, dir string) (*State, error) {
	return loadState(archive, dir, func() ([]*catalog.VirtualAddresses, error) { return nil, nil })
}

// LoadFor is Load for a cluster that has a state. If the archive has no virtual addresses, services keep theirs.
func LoadFor(ctx context.Context, c Cluster, archive io.Reader, dir string) (*State, error) {
	return loadState(archive, dir, func() ([]*catalog.VirtualAddresses, error) { return presentAddresses(ctx, c) })
}

func loadState(archive io.Reader, dir string, former func() ([]*catalog.VirtualAddresses, error)) (_ *State,
	err error) {
	l, err := newLoad(dir)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, l.close())
		}
	}()
	in := &io.LimitedReader{R: archive, N: MaxSize + 1}
	meta, err := readTaken(in, l.add)
	if in.N <= 0 {
		return nil, ErrTooLarge
	}
	if err != nil {
		return nil, err
	}
	if !l.addressed {
		if l.former, err = former(); err != nil {
			return nil, fmt.Errorf("failed to read the virtual addresses: %w", err)
		}
	}
	if err := l.finish(meta.Index); err != nil {
		return nil, err
	}
	return &State{Meta: meta, Missing: l.missing, Trimmed: l.trimmed, l: l}, nil
}

// Close removes the store.
func (s *State) Close() error { return s.l.close() }

// Read answers a query, unless it is for the KV store.
func (s *State) Read(q catalog.Query) (any, error) {
	if slices.ContainsFunc(catalog.Topics(q), catalog.Topic.OfKeys) {
		return nil, errOnlySets
	}
	a, err := catalog.Run(s.l.st, q)
	return a.Value, err
}
