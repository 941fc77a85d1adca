package socketerr

import (
	"syscall"

	"golang.org/x/sys/windows"
)

func posixName(e syscall.Errno) syscall.Errno {
	switch e {
	case windows.WSAECONNREFUSED, windows.ERROR_CONNECTION_REFUSED:
		return syscall.ECONNREFUSED
	case windows.WSAECONNRESET, windows.ERROR_NETNAME_DELETED:
		return syscall.ECONNRESET
	case windows.WSAECONNABORTED, windows.WSAESHUTDOWN:
		return syscall.EPIPE
	case windows.WSAEADDRINUSE, windows.WSAEACCES: // the second is for a port that another program has reserved
		return syscall.EADDRINUSE
	case windows.WSAEADDRNOTAVAIL:
		return syscall.EADDRNOTAVAIL
	case windows.WSAEMSGSIZE:
		return syscall.EMSGSIZE
	}
	return e
}
