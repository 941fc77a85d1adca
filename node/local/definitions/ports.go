package definitions

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"concord/internal/checksum"
	"concord/internal/durable"
	"concord/node/local"
)

// portsFile is the content of services/ports/assigned. It has a folder of its own, because Consul and earlier releases
// take each file in services for a definition.
type portsFile struct {
	Version int `json:"version"`
	local.AssignedPorts
}

func (s *Store) portsPath() string { return filepath.Join(s.dir(local.PersistPorts), "assigned") }

// savePorts removes the file if ports is nil.
func (s *Store) savePorts(ports *local.AssignedPorts) error {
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

func (s *Store) loadPorts() (local.AssignedPorts, error) {
	var f portsFile
	data, err := os.ReadFile(s.portsPath())
	if errors.Is(err, fs.ErrNotExist) {
		return f.AssignedPorts, nil
	}
	if err == nil {
		data, err = checksum.Open(data)
	}
	if err == nil {
		err = json.Unmarshal(data, &f)
	}
	if err == nil && f.Version != version {
		err = ErrVersion
	}
	if err != nil {
		return local.AssignedPorts{}, fmt.Errorf("definitions: %s is unreadable, so sidecars and exposed checks may "+
			"get other ports: %w", s.portsPath(), err)
	}
	return f.AssignedPorts, nil
}
