// Package tempfile makes files for data that must not outlive the process, such as the secrets in a snapshot.
package tempfile

import "os"

// Create is os.CreateTemp for a file that vanishes when it is closed, or when the process ends in any way.
func Create(dir, pattern string) (*os.File, error) {
	f, err := os.CreateTemp(dir, pattern)
	if err != nil {
		return nil, err
	}
	return vanishing(f)
}
