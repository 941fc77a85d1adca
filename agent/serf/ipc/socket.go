package ipc

import (
	"net"
	"os"
	"syscall"

	"concord/internal/sys/socketerr"
)

// removeStale removes a socket file that was left behind by an agent that is gone.
func removeStale(path string) bool {
	info, err := os.Stat(path)
	if err != nil || info.Mode()&os.ModeSocket == 0 {
		return false
	}
	c, err := net.Dial("unix", path)
	if err == nil {
		c.Close()
		return false
	}
	return socketerr.Is(err, syscall.ECONNREFUSED) && os.Remove(path) == nil
}
