// Package mounts finds the mount points of this process.
package mounts

import (
	"os"
	"path/filepath"
	"strings"
)

// IsPoint tells whether something is mounted at the path itself. Only Linux tells that.
func IsPoint(path string) bool {
	if path == "" {
		return false
	}
	mounts, unknown := os.ReadFile("/proc/self/mountinfo")
	path, err := filepath.Abs(path)
	if unknown != nil || err != nil {
		return false
	}
	dir, err := filepath.EvalSymlinks(filepath.Dir(path)) // a link to a mount point can be replaced
	return err == nil && listsMount(string(mounts), filepath.Join(dir, filepath.Base(path)))
}

// listsMount looks for a mount point in the format of proc_pid_mountinfo(5).
func listsMount(mounts, path string) bool {
	const mountPoint = 4
	path = strings.NewReplacer(" ", `\040`, "\t", `\011`, "\n", `\012`, `\`, `\134`).Replace(path)
	for line := range strings.Lines(mounts) {
		if fields := strings.Split(line, " "); len(fields) > mountPoint && fields[mountPoint] == path {
			return true
		}
	}
	return false
}
