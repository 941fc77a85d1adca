// Package version says which release this is.
package version

import (
	"cmp"
	"os"
	"path/filepath"
	"runtime/debug"
)

// Version is the version of Concord. It begins with the version of the Consul whose API it serves, because clients and
// tools read that.
const Version = "1.22.0+concord.8"

// Revision is the commit it was built from, if the build knows.
func Revision() string {
	r := setting("vcs.revision")
	return r[:min(8, len(r))]
}

// BuildDate is when that commit was made, in RFC 3339; the first second of 1970, as Consul says, if the build does not
// know.
func BuildDate() string { return cmp.Or(setting("vcs.time"), "1970-01-01T00:00:01Z") }

func setting(key string) string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return ""
	}
	for _, s := range info.Settings {
		if s.Key == key {
			return s.Value
		}
	}
	return ""
}

// Program is the name that this program was started by, for help texts.
func Program() string { return filepath.Base(os.Args[0]) }
