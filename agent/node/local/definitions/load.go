package definitions

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"concord/agent/node/local"
	"concord/internal/text/checksum"
)

// CorruptError tells that a file is no readable definition. The agent set it aside, and runs without it.
type CorruptError struct {
	Path string // where the file is now
	Err  error
}

// Error names the file and what to do.
func (e *CorruptError) Error() string {
	return fmt.Sprintf("definitions: a corrupt file was moved to %s, register its content again: %v", e.Path, e.Err)
}

// Unwrap returns why the file could not be read.
func (e *CorruptError) Unwrap() error { return e.Err }

// ErrVersion is wrapped by the error about a file from a newer version. The file stays where it is, for that version.
var ErrVersion = errors.New("the file has an unknown version")

func isNewer(err error) bool { return errors.Is(err, ErrVersion) || errors.Is(err, checksum.ErrNewer) }

func unknownVersion(v int) error {
	return fmt.Errorf("%w: it is %d, and this release supports %d: run a newer release", ErrVersion, v, version)
}

// Load returns the saved definitions; now is the wall clock. It leaves out files that it cannot use, and lists them in
// problems, *CorruptErrors among them. err means that it could read nothing. Files of Consul and of earlier releases
// get the present form.
func (s *Store) Load(now time.Time) (p local.Persisted, problems []error, err error) {
	p.States = map[string]local.CheckState{}
	for _, kind := range kinds {
		all, failed, err := s.readAll(kind)
		if err != nil {
			return p, problems, fmt.Errorf("definitions: %w", err)
		}
		problems = append(problems, failed...)
		p.StatesLost = p.StatesLost || kind == local.PersistCheckState && len(failed) > 0
		for _, path := range slices.Sorted(maps.Keys(all)) {
			f := all[path]
			f.addTo(&p, now)
			err := s.save(path, f.file)
			for _, other := range f.others {
				if err == nil {
					err = remove(other)
				}
			}
			if err != nil {
				problems = append(problems, fmt.Errorf("definitions: %s: %w", path, err))
			}
		}
	}
	if err := s.removeOldCopies(); err != nil {
		problems = append(problems, fmt.Errorf("definitions: %w", err))
	}
	if p.Ports, err = s.loadPorts(); err != nil {
		problems = append(problems, fmt.Errorf("definitions: %s is unreadable, so sidecars and exposed checks may "+
			"get other ports: %w", s.portsPath(), err))
	}
	s.newerPorts = isNewer(err)
	p.Unreadable = s.unreadable(&p)
	return p, problems, nil
}

// unreadable returns the services of the loaded checks that were not loaded themselves, although they have a file.
func (s *Store) unreadable(p *local.Persisted) (ids []string) {
	seen := map[string]bool{"": true}
	for _, def := range p.Services {
		seen[def.ID] = true
	}
	for _, def := range slices.Concat(p.Checks, p.Standby.Checks) {
		if !seen[def.ServiceID] && s.hasFile(def.ServiceID) {
			ids = append(ids, def.ServiceID)
		}
		seen[def.ServiceID] = true
	}
	return ids
}

// hasFile tells whether a service has a file under our name or Consul's, even one that was set aside.
func (s *Store) hasFile(id string) bool {
	for _, path := range []string{s.path(local.PersistService, id), s.hashed(local.PersistService, id)} {
		aside := filepath.Join(filepath.Dir(path), asideFolder, filepath.Base(path))
		for _, name := range []string{path, aside, aside + corruptSuffix} {
			if _, err := os.Lstat(name); !errors.Is(err, os.ErrNotExist) {
				return true
			}
		}
	}
	return false
}

// found is a definition on the disk.
type found struct {
	*file
	written time.Time
	others  []string // files of the same definition with other names
}

// readAll reads the files of a kind, by the paths that they should have. Consul gives them other names, so there may be
// two of one definition. Then the younger one counts.
func (s *Store) readAll(kind local.PersistKind) (all map[string]*found, problems []error, err error) {
	entries, err := ownFiles(s.dir(kind))
	if err != nil {
		return nil, nil, err
	}
	all = map[string]*found{}
	for _, entry := range entries {
		if entry.IsDir() || strings.HasSuffix(entry.Name(), copySuffix) {
			continue
		}
		name := filepath.Join(s.dir(kind), entry.Name())
		info, err := entry.Info()
		if err != nil {
			problems = append(problems, fmt.Errorf("definitions: %w", err))
			continue
		}
		f, err := s.read(kind, name)
		if err != nil {
			problems = append(problems, err)
			continue
		}
		path := s.path(kind, f.id(kind))
		if all[path] == nil {
			all[path] = &found{}
		}
		at := all[path]
		if at.file == nil || info.ModTime().After(at.written) {
			at.file, f, at.written = f, at.file, info.ModTime()
		}
		if f != nil {
			at.keepRivals(f, kind)
		}
		if name != path {
			at.others = append(at.others, name)
		}
	}
	return all, problems, nil
}

// keepRivals takes the definitions of an older file whose IDs this one has only in another case.
func (f *file) keepRivals(older *file, kind local.PersistKind) {
	rivals := older.Standby
	if older.Service != nil {
		rivals.Services = append(rivals.Services, older.Service.ServiceDefinition)
	}
	if older.Check != nil {
		rivals.Checks = append(rivals.Checks, *older.Check)
	}
	has := func(id string) bool { return id == f.id(kind) || f.Standby.Has(id) }
	rivals.Services = slices.DeleteFunc(rivals.Services, func(d local.ServiceDefinition) bool { return has(d.ID) })
	rivals.Checks = slices.DeleteFunc(rivals.Checks, func(d local.CheckDefinition) bool { return has(d.ID) })
	f.Standby.Add(rivals)
}

func (f *file) addTo(p *local.Persisted, now time.Time) {
	p.Standby.Add(f.Standby)
	switch {
	case f.Service != nil:
		p.Services = append(p.Services, f.Service.ServiceDefinition)
	case f.Check != nil:
		p.Checks = append(p.Checks, *f.Check)
	default:
		p.States[f.State.CheckID] = local.CheckState{
			Status: f.State.Status, Output: f.State.Output, Remaining: f.State.Expires.Sub(now),
		}
	}
}

func (s *Store) read(kind local.PersistKind, path string) (*file, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("definitions: %w", err)
	}
	var f *file
	if data, err = checksum.Open(data); err == nil {
		f, err = s.parse(data)
	}
	if isNewer(err) || errors.Is(err, errUnread) {
		return nil, fmt.Errorf("definitions: %s: %w", path, err)
	}
	if err == nil && f.id(kind) == "" {
		err = errors.New("it has no name, or its content belongs in another directory")
	}
	if err == nil {
		return f, nil
	}
	aside, failed := setAside(path)
	if failed != nil {
		return nil, fmt.Errorf("definitions: %s is corrupt and cannot be moved aside, remove it: %w", path,
			errors.Join(err, failed))
	}
	return nil, &CorruptError{Path: aside, Err: err}
}

// setAside moves a file to where neither program looks for definitions.
func setAside(path string) (string, error) {
	dir := filepath.Join(filepath.Dir(path), asideFolder)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	to := filepath.Join(dir, filepath.Base(path))
	return to, os.Rename(path, to)
}

var errNoVersion = errors.New("it has no version")

// parse reads a file's content. It ignores unknown fields: a later version wrote them, and this one can do without.
func (s *Store) parse(data []byte) (*file, error) {
	var of struct {
		Version int `json:"version"`
	}
	if err := json.Unmarshal(data, &of); err != nil {
		return nil, err
	}
	if of.Version == 0 {
		return s.parseConsuls(data)
	}
	if of.Version < 0 || of.Version > version {
		return nil, unknownVersion(of.Version)
	}
	var f file
	err := json.Unmarshal(data, &f)
	s.remember(f.Token)
	return &f, err
}

// id returns the ID of what a file of this kind must hold, or "".
func (f *file) id(kind local.PersistKind) string {
	switch {
	case kind == local.PersistService && f.Service != nil && f.Service.Name != "":
		return f.Service.ID
	case kind == local.PersistCheck && f.Check != nil:
		return f.Check.ID
	case kind == local.PersistCheckState && f.State != nil:
		return f.State.CheckID
	}
	return ""
}
