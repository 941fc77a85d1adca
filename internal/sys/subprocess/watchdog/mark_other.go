//go:build unix && !linux

package watchdog

// These systems have no unused limit, so only the environment carries the mark.

func stamp(uint64) (restore func()) { return func() {} }
func stamped(int, uint64) bool      { return false }
