//go:build !windows

package tempfile

import "os"

func vanishing(f *os.File) (*os.File, error) {
	os.Remove(f.Name()) // a file system that refuses this still gives a usable file
	return f, nil
}
