//go:build unix

package watchdog

import (
	"encoding/json"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/shirou/gopsutil/v4/process"
)

const (
	// watchdogName is the name under which a binary runs as the watchdog.
	watchdogName = "command-watchdog"
	// exitEnded is the exit code of a watchdog that has ended the command.
	exitEnded = 3

	heartbeatInterval = 100 * time.Millisecond
)

// heartbeat is what a program sends to its watchdog. Both are the same binary, so it needs no version.
type heartbeat struct {
	Lease, Patience time.Duration
	Family          *family // is nil if it is unchanged
	Last            bool    // dismisses the watchdog
}

// The watchdog begins here and not in main, so that every binary that can start one can also be one.
func init() {
	if len(os.Args) != 1 || os.Args[0] != watchdogName {
		return
	}
	signal.Ignore(os.Interrupt, syscall.SIGTERM, syscall.SIGHUP) // systemd signals each process of a unit
	heartbeats := make(chan heartbeat)
	go func() {
		defer close(heartbeats)
		for in := json.NewDecoder(os.Stdin); ; {
			var h heartbeat
			if in.Decode(&h) != nil {
				return
			}
			heartbeats <- h
		}
	}()
	if first := <-heartbeats; first.Family != nil && !supervise(first, heartbeats) {
		first.Family.end(first.Patience)
		os.Exit(exitEnded)
	}
	os.Exit(0)
}

// supervise keeps the first heartbeat's family up to date, and pauses it while the sender is stopped. It returns false
// if the sender dies, or is silent when the lease expires.
func supervise(first heartbeat, heartbeats <-chan heartbeat) (dismissed bool) {
	f, expiry, paused := first.Family, time.Now().Add(first.Lease), false
	for {
		select {
		case h, open := <-heartbeats:
			if h.Family != nil {
				*f = *h.Family
			}
			if !open || paused && h.Lease <= 0 {
				return false
			}
			if paused {
				f.resume()
			}
			if h.Last {
				return true
			}
			expiry, paused = time.Now().Add(h.Lease), false
		case <-time.After(2 * heartbeatInterval):
			if time.Now().After(expiry) {
				return false
			}
			if !paused && hasStatus(f.Owner, process.Stop) {
				f.pause()
				paused = true
			}
		}
	}
}
