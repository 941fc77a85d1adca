package unsent

import (
	"syscall"

	"golang.org/x/sys/unix"
)

func limit(raw syscall.RawConn, bytes int) (set bool) {
	_ = raw.Control(func(fd uintptr) { // it fails only if the connection is closed
		set = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bytes) == nil
	})
	return set
}
