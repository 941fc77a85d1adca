package config

import (
	"fmt"
	"path/filepath"
	"slices"

	"concord/agent/internal/nesting"
)

// packageConfigDir has the configuration of each instance of the unit concord@ in a folder with its name.
const packageConfigDir = "/etc/concord.d"

// asInstance adds the data directory that concord@ gives as a flag, if all files are those of one instance, and name none.
func asInstance(files []source) (sources []source, notes []string) {
	if len(files) == 0 {
		return files, nil
	}
	folder := filepath.Dir(absolute(files[0].name))
	if filepath.Dir(folder) != packageConfigDir || slices.ContainsFunc(files, func(s source) bool {
		return filepath.Dir(absolute(s.name)) != folder || s.values["data_dir"] != nil
	}) {
		return files, nil
	}
	instance := filepath.Base(folder)
	flags := flagSource(map[string]any{"data_dir": filepath.Join(nesting.PackageDataDir, instance)})
	return append(files, flags), []string{fmt.Sprintf("%s is validated for the unit concord@%s, whose flags override "+
		"data_dir and node_name", folder, instance)}
}

// warnOfCollisions is no error, because hosts run with such names.
func (b *builder) warnOfCollisions(dataDir string) {
	for _, folder := range nesting.Collisions(dataDir) {
		b.warn("The data directory %s collides with a name that the agent of %s uses for its own files: rename that "+
			"instance, as 'Several agents on a host' in the installation guide shows", folder, filepath.Dir(folder))
	}
}
