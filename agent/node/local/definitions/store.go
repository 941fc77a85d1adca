// Package definitions keeps an agent's registrations on disk, so that they survive a restart.
//
// In the data directory, services/HASH and checks/HASH hold one definition each. checks/state/HASH holds the state of a
// TTL check. HASH is the SHA-256 of the ID. A file is replaced as a whole or not at all, even when the power fails, and
// ends in a checksum. Consul reads these files, too, and this package reads Consul's (consul.go).
// services/ports/assigned holds the ports and the active rivals that the agent has chosen, and its denied claims (ports.go).
package definitions

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"concord/agent/internal/nesting"
	"concord/agent/node/local"
	"concord/internal/sys/durable"
	"concord/internal/text/checksum"
)

const (
	version = 1
	// asideFolder has the files that cannot be read. Consul looks into no folder, and would not start with some of them.
	asideFolder   = "corrupt"
	corruptSuffix = ".corrupt" // of such files of earlier releases
)

// file is what a file holds: one of Service, Check and State.
type file struct {
	Version int                    `json:"version"`
	Service *service               `json:"service,omitempty"`
	Check   *local.CheckDefinition `json:"check,omitempty"`
	State   *state                 `json:"state,omitempty"`
	// Standby are further definitions, whose IDs differ only in case.
	Standby local.Standby `json:"standby,omitzero"`
	forConsul
}

type state struct {
	CheckID string    `json:"check_id"`
	Status  string    `json:"status"`
	Output  string    `json:"output"`
	Expires time.Time `json:"expires"`
}

// Store is the folder of an agent's definitions. It must not be used concurrently.
type Store struct {
	root    string
	secrets map[string]string // of tokens, by their fingerprints
	// copies are the paths of the copies for Consul, by the path of the record that has the check. owners is the reverse.
	copies map[string][]string
	owners map[string]string

	newerPorts bool // a newer release wrote the file of the ports
}

func newStore(root string) *Store {
	return &Store{root: root, secrets: map[string]string{}, copies: map[string][]string{}, owners: map[string]string{}}
}

// Open makes the missing folders in the data directory, and removes files that a crash left half written.
func Open(dataDir string) (*Store, error) {
	s := newStore(dataDir)
	for _, kind := range kinds {
		dir := s.dir(kind)
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return nil, fmt.Errorf("definitions: cannot create the directory: %w", err)
		}
		if err := tidy(dir); err != nil {
			return nil, fmt.Errorf("definitions: %w", err)
		}
	}
	return s, nil
}

// hashedName matches the names that both programs give to their files.
var hashedName = regexp.MustCompile(`^[0-9a-f]{32}`)

// ownFiles lists a folder of definitions, without the files of an agent that has its data directory there.
func ownFiles(dir string) ([]fs.DirEntry, error) {
	entries, err := os.ReadDir(dir)
	if nesting.HasAgent(dir) { // asked after the listing, because that agent may be starting
		entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return !hashedName.MatchString(e.Name()) })
	}
	return entries, err
}

// tidy removes files that a crash left half written, and puts those aside that an earlier release could not read.
// It also removes HASH.tags.tmp, where concord.5 has saved overridden tags.
func tidy(dir string) error {
	names, err := ownFiles(dir)
	for _, e := range names {
		path := filepath.Join(dir, e.Name())
		switch {
		case e.IsDir():
		case strings.HasSuffix(path, corruptSuffix):
			_, failed := setAside(path)
			err = errors.Join(err, failed)
		case strings.HasSuffix(path, durable.TempSuffix) && !strings.HasSuffix(path, copySuffix):
			err = errors.Join(err, remove(path))
		}
	}
	return err
}

var kinds = [...]local.PersistKind{local.PersistService, local.PersistCheck, local.PersistCheckState}

func (s *Store) dir(kind local.PersistKind) string {
	switch kind {
	case local.PersistService:
		return filepath.Join(s.root, "services")
	case local.PersistCheck:
		return filepath.Join(s.root, "checks")
	case local.PersistPorts:
		return filepath.Join(s.root, "services", "ports")
	}
	return filepath.Join(s.root, "checks", "state")
}

func (s *Store) path(kind local.PersistKind, id string) string {
	return s.hashed(kind, strings.ToLower(id))
}

func (s *Store) hashed(kind local.PersistKind, id string) string {
	sum := sha256.Sum256([]byte(id))
	return filepath.Join(s.dir(kind), hex.EncodeToString(sum[:]))
}

// Apply carries out the ops; now is the wall clock. Once it returns nil, the definitions survive a crash. States of TTL
// checks are replaced atomically but not flushed, because they change with every heartbeat. If one is lost, its check
// is critical until the next heartbeat. After an error Apply goes on with the other ops, and failed has those that it
// did not carry out.
func (s *Store) Apply(ops []local.PersistOp, now time.Time) (failed []*SaveError) {
	changed := map[string][]local.PersistOp{}
	for _, op := range ops {
		if err := s.apply(op, now); err != nil {
			failed = append(failed, s.failure(op, err))
			continue
		}
		if op.Kind != local.PersistCheckState {
			changed[s.dir(op.Kind)] = append(changed[s.dir(op.Kind)], op)
		}
	}
	for dir, ops := range changed {
		if err := durable.SyncDir(dir); err != nil {
			for _, op := range ops {
				failed = append(failed, s.failure(op, err))
			}
		}
	}
	return failed
}

// SaveError tells that an op was not carried out.
type SaveError struct {
	Op   local.PersistOp
	Kept local.PersistOp // the record that is on the disk instead
	Err  error
}

// Error names the definition.
func (e *SaveError) Error() string {
	return fmt.Sprintf("cannot save the definition %q: %v", e.Op.ID, e.Err)
}

// Unwrap returns why it was not saved.
func (e *SaveError) Unwrap() error { return e.Err }

func (s *Store) failure(op local.PersistOp, err error) *SaveError {
	e := &SaveError{Op: op, Kept: local.PersistOp{Kind: op.Kind, ID: op.ID}, Err: err}
	if old, err := s.read(op.Kind, s.path(op.Kind, op.ID)); err == nil {
		if e.Kept.Check, e.Kept.Standby = old.Check, old.Standby; old.Service != nil {
			e.Kept.Service = &old.Service.ServiceDefinition
		}
	}
	return e
}

func (s *Store) apply(op local.PersistOp, now time.Time) error {
	if op.Kind == local.PersistPorts {
		return s.savePorts(op.Ports)
	}
	f := file{Check: op.Check, Standby: op.Standby}
	if op.Service != nil {
		f.Service = &service{ServiceDefinition: *op.Service}
	}
	if st := op.State; st != nil {
		f.State = &state{CheckID: op.ID, Status: st.Status, Output: st.Output, Expires: now.Add(st.Remaining).UTC()}
	}
	path := s.path(op.Kind, op.ID)
	if op.Removes() {
		return errors.Join(remove(path), s.copyChecks(path, nil))
	}
	err := s.save(path, &f)
	if err != nil && f.State != nil {
		_ = os.Remove(path) // a missing state makes a check critical, an outdated one may make it healthy
	}
	return err
}

// save writes a file, and the copies of the checks in it.
func (s *Store) save(path string, f *file) error {
	f.Version = version
	s.addConsuls(f)
	data, err := json.Marshal(f)
	if err == nil {
		err = update(path, checksum.Append(data), f.State == nil)
	}
	if err != nil || f.State != nil {
		return err
	}
	return s.copyChecks(path, f.checks())
}

// checks are the definitions of checks in a file.
func (f *file) checks() []local.CheckDefinition {
	if f.Service != nil {
		return f.Service.Checks
	}
	return []local.CheckDefinition{*f.Check}
}

func remove(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// update replaces a file unless it has that content already.
func update(path string, data []byte, flush bool) error {
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, data) {
		return nil
	}
	return durable.Replace(path, data, flush)
}
