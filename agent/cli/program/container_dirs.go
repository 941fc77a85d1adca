package program

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"concord/agent/config"
	"concord/agent/internal/mounts"
	"concord/agent/internal/nesting"
)

// withImageDirectories adds the flags for CONSUL_CONFIG_DIR and CONSUL_DATA_DIR to the arguments of an agent in the
// image. A volume may have data from a container that ignored both variables, and must still open with it.
func withImageDirectories(args []string) (out, warnings []string) {
	folder := os.Getenv(containerFolder)
	at := slices.Index(args, configDirFlag(folder)) + 1 // the user's flags come later, so they take precedence
	if folder == "" || at == 0 {
		return args, nil
	}
	var flags []string
	all := func() []string { return slices.Concat(args[:at], flags, args[at:]) }
	former := config.DataDir(args)
	if dir := os.Getenv("CONSUL_CONFIG_DIR"); dir != "" {
		flags = append(flags, "-config-dir="+dir)
	}
	if dir := os.Getenv("CONSUL_DATA_DIR"); dir != "" {
		flags = append(flags, "-data-dir="+dir)
	}
	used := config.DataDir(all())
	if why := whyNotMove(former, used); why != "" {
		warnings = append(warnings, fmt.Sprintf("the data directory is %s instead of %s, because %s", former, used, why))
		flags, used = append(flags, "-data-dir="+former), former
	}
	if used != "" && !onVolume(folder, used) { // an agent with -dev has no data directory
		warnings = append(warnings, fmt.Sprintf("the data directory %s is outside the volumes, so its data is lost "+
			"with the container: mount a volume there, or use %s", used, filepath.Join(folder, "data")))
	}
	return all(), warnings
}

// whyNotMove says why an agent must keep its former data directory, with the remedy; empty: it can use the wanted one.
func whyNotMove(former, wanted string) string {
	switch {
	case former == "" || wanted == "" || sameDirectory(former, wanted):
		return ""
	case nesting.HasAgent(former): // even if both have data: the other may be what Consul has left
		return fmt.Sprintf("it has this agent's data: to change that, stop the container, and move the files of %s to "+
			"%s, which must have no older data", former, wanted)
	case unusedAndReadOnly(wanted):
		return fmt.Sprintf("user %d cannot write there: mount a volume that belongs to this user", os.Getuid())
	}
	return ""
}

func sameDirectory(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return filepath.Clean(a) == filepath.Clean(b) || errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

// unusedAndReadOnly tells whether a directory certainly has no agent's data, and cannot get any. Docker gives a new
// volume to root, and only Consul's image changes its owner.
func unusedAndReadOnly(dir string) bool {
	if _, err := os.Lstat(filepath.Join(dir, "node-id")); !errors.Is(err, fs.ErrNotExist) || nesting.HasAgent(dir) {
		return false
	}
	trial, err := os.MkdirTemp(existingPart(dir), "")
	if err == nil {
		os.Remove(trial)
	}
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS)
}

// existingPart returns the real path of a directory, or of its nearest parent that exists.
func existingPart(dir string) string {
	for dir, _ = filepath.Abs(dir); ; dir = filepath.Dir(dir) { // if Abs fails, the loop ends at "."
		if resolved, err := filepath.EvalSymlinks(dir); err == nil {
			return resolved
		}
		if dir == filepath.Dir(dir) {
			return dir
		}
	}
}

// onVolume tells whether a directory is on one of the image's volumes, or on a mount of the user.
func onVolume(folder, dir string) bool {
	within := func(path, parent string) bool {
		return strings.HasPrefix(filepath.ToSlash(path)+"/", strings.TrimSuffix(filepath.ToSlash(parent), "/")+"/")
	}
	root := existingPart(filepath.Dir(folder))
	for path := existingPart(dir); !within(root, path) && path != filepath.Dir(path); path = filepath.Dir(path) {
		if mounts.IsPoint(path) || path == nesting.PackageDataDir || sameDirectory(path, filepath.Join(folder, "data")) {
			return true
		}
	}
	return false
}
