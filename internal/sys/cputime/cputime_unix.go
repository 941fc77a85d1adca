//go:build unix

package cputime

import (
	"time"

	"golang.org/x/sys/unix"
)

// Process is what this program has used.
func Process() time.Duration {
	var u unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &u) // it fails only for wrong arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// Thread is what the calling thread has used. Unlike getrusage, this clock does not advance in ticks.
func Thread() (time.Duration, error) {
	var now unix.Timespec
	err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &now)
	return time.Duration(now.Nano()), err
}
