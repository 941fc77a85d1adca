package stream

import (
	"fmt"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// setOptions tunes a socket. A kernel that lacks an option keeps its default.
func setOptions(raw syscall.RawConn, ackTimeout time.Duration) {
	raw.Control(func(fd uintptr) {
		set := func(option, value int) { unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, option, value) }
		set(unix.TCP_USER_TIMEOUT, int(ackTimeout.Milliseconds())) // RFC 5482
		// With few segments in flight only a timeout finds a loss. The first six then do not double, except with BBR.
		set(unix.TCP_THIN_LINEAR_TIMEOUTS, 1)
	})
}

// socketProgress is progress for a socket. Kernels before 4.2 do not count segments.
func socketProgress(raw syscall.RawConn) (segments uint64, unacked bool) {
	raw.Control(func(fd uintptr) {
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			segments, unacked = uint64(info.Segs_in), info.Unacked > 0 && info.Segs_in > 0
		}
	})
	return segments, unacked
}

// systemSendBuffers reads the kernel's limits. They are zero if it does not tell them.
func systemSendBuffers() sendBuffers {
	wmem, _ := os.ReadFile("/proc/sys/net/ipv4/tcp_wmem")
	most, _ := os.ReadFile("/proc/sys/net/core/wmem_max")
	var least, initial, tuned, asked int64
	if _, err := fmt.Sscan(string(wmem)+" "+string(most), &least, &initial, &tuned, &asked); err != nil {
		return sendBuffers{}
	}
	return sendBuffers{tuned: int(tuned), requested: int(min(2*asked, maxSendBuffer))} // it doubles what is asked for
}

// growSendBuffer enlarges a buffer that autotuning has brought to its limit. That ends autotuning for the socket.
func growSendBuffer(raw syscall.RawConn, limits sendBuffers) {
	raw.Control(func(fd uintptr) {
		size, err := unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_SNDBUF)
		if err == nil && size >= limits.tuned && size < limits.requested {
			unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_SNDBUF, limits.requested/2)
		}
	})
}
