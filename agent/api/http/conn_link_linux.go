package httpapi

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// waitsForLink reports whether the network is known to hold up what is sent. Otherwise the client's receive window was
// full for most of the time in which there was something to send, or the system does not tell.
func waitsForLink(c net.Conn) (waits bool) {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return false
	}
	_ = raw.Control(func(fd uintptr) { // it fails only if the connection is closed
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		waits = err == nil && info.Rwnd_limited < info.Busy_time/2
	})
	return waits
}
