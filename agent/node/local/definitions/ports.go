package definitions

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"concord/agent/node/local"
	"concord/internal/sys/durable"
	"concord/internal/text/checksum"
)

// portsFile is the content of services/ports/assigned. It has a folder of its own, because Consul and earlier releases
// take each file in services for a definition.
type portsFile struct {
	Version int `json:"version"`
	local.AssignedPorts
}

// noPort stands among the shared ports of a file with tags that concord.7 has written. It means nothing.
const noPort = 0

func (s *Store) portsPath() string { return filepath.Join(s.dir(local.PersistPorts), "assigned") }

// savePorts removes the file if ports is nil. It leaves the file of a newer release alone, which Load has reported.
func (s *Store) savePorts(ports *local.AssignedPorts) error {
	if s.newerPorts {
		return nil
	}
	err := os.Mkdir(s.dir(local.PersistPorts), 0o700)
	if err == nil {
		err = durable.SyncDir(s.dir(local.PersistService))
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if ports == nil {
		return remove(s.portsPath())
	}
	data, err := json.Marshal(portsFile{version, *ports})
	if err != nil {
		return err
	}
	return update(s.portsPath(), checksum.Append(data), true)
}

// loadPorts sets a damaged file aside. An agent that assigns no more ports would otherwise report it for ever.
func (s *Store) loadPorts() (none local.AssignedPorts, err error) {
	data, err := os.ReadFile(s.portsPath())
	if errors.Is(err, fs.ErrNotExist) {
		return none, nil
	} else if err != nil {
		return none, err
	}
	var f portsFile
	if data, err = checksum.Open(data); err == nil {
		err = json.Unmarshal(data, &f)
	}
	switch {
	case errors.Is(err, checksum.ErrNewer):
		return none, err
	case f.Version > version:
		return none, unknownVersion(f.Version)
	case err != nil || f.Version < 1:
		_, failed := setAside(s.portsPath())
		return none, errors.Join(cmp.Or(err, errNoVersion), failed)
	}
	if f.Shared = slices.DeleteFunc(f.Shared, func(port int) bool { return port == noPort }); len(f.Shared) == 0 {
		f.Shared = nil
	}
	return f.AssignedPorts, nil
}
