//go:build !linux

package runner

import "os"

// punchHole needs Linux, like the reserve.
func punchHole(*os.File, int64, int64) {}
