// Package socketerr recognizes the errors of sockets on all systems. On Windows, package syscall has the names of
// POSIX, but no socket returns their numbers.
package socketerr

import (
	"errors"
	"syscall"
)

// Is tells whether err is the error that POSIX calls by this name, such as syscall.ECONNREFUSED.
func Is(err error, posix syscall.Errno) bool {
	got, ok := errors.AsType[syscall.Errno](err)
	return errors.Is(err, posix) || ok && posixName(got) == posix
}

// Oversized tells whether a read has failed only because the datagram was longer than the buffer. Windows reports that,
// where other systems cut the datagram silently. Anyone can send one, so the reader must go on.
func Oversized(err error) bool { return err != nil && Is(err, syscall.EMSGSIZE) }
