//go:build !linux

package stream

import (
	"syscall"
	"time"
)

// setOptions does nothing: the system's own timeouts count.
func setOptions(syscall.RawConn, time.Duration) {}

// socketProgress knows of no unacknowledged data, so no connection counts as stalled.
func socketProgress(syscall.RawConn) (segments uint64, unacked bool) { return 0, false }

// systemSendBuffers knows no limits, so growSendBuffer leaves the size to the system.
func systemSendBuffers() sendBuffers { return sendBuffers{} }

func growSendBuffer(syscall.RawConn, sendBuffers) {}
