package hangup

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// hungUp asks the system whether the other end has closed a connection.
func hungUp(c syscall.Conn) (closed bool) {
	raw, err := c.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) {
			n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0)
			closed = err == nil && n > 0
		})
	}
	return closed || err != nil
}
