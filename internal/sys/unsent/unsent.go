// Package unsent bounds what waits in a socket beyond the data in flight. Linux otherwise takes megabytes, and wakes the
// writer only when a third of them is gone. A peer that reads steadily then seems to stand still.
package unsent

import (
	"net"
	"syscall"
)

const (
	// Responses is the bound for a connection that carries responses, in bytes.
	Responses = 128 << 10
	// SystemDefault removes a bound.
	SystemDefault = 0
)

// Limit sets the bound of a TCP connection (TCP_NOTSENT_LOWAT). It reports false for other connections, and on other
// systems than Linux.
func Limit(c net.Conn, bytes int) bool {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := socket.SyscallConn()
	return err == nil && limit(raw, bytes)
}
