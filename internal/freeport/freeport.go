// Package freeport finds ports of loopback for servers that tests, benchmarks and torture start.
package freeport

import (
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"strconv"
	"sync"
	"syscall"

	"concord/internal/loopback"
)

// Ports below the ephemeral range (32768 on Linux): no outgoing connection takes one while its server is down.
// They lie above those of sidecars, exposed paths and recorded Envoys, where tests expect that nobody listens.
const (
	first = 22000
	last  = 32768
)

var given = struct {
	sync.Mutex
	next int
	held []net.Listener // keeps other test processes from the ports
}{next: begin(os.Getpid())}

// begin spreads processes over the range, so that they rarely try each other's ports.
func begin(pid int) int { return first + pid*61%(last-first) }

// Find returns a port that is free for TCP and UDP on 127.0.0.1. Until this process ends no other call returns it,
// in any process on Linux.
func Find() (int, error) {
	given.Lock()
	defer given.Unlock()
	for range last - first {
		port := given.next
		if given.next++; given.next >= last {
			given.next = first
		}
		if hold(port) && free(port) {
			return port, nil
		}
	}
	return 0, fmt.Errorf("no port of 127.0.0.1 from %d to %d is free for both TCP and UDP", first, last-1)
}

// hold claims a port among processes: by the name of an abstract socket, which Linux frees with its process.
func hold(port int) bool {
	if runtime.GOOS != "linux" {
		return true
	}
	l, err := net.Listen("unix", fmt.Sprintf("@concord-freeport-%d", port))
	if err != nil {
		return false
	}
	given.held = append(given.held, l)
	return true
}

// awaitPidfdCheck ends the one fork that ignores ForkLock: package os tests for pidfd support at its first use.
var awaitPidfdCheck = sync.OnceFunc(func() {
	if p, err := os.FindProcess(os.Getpid()); err == nil {
		p.Release()
	}
})

func free(port int) bool {
	if runtime.GOOS == "linux" { // a child that is forked now would keep the port until its exec
		awaitPidfdCheck()
		syscall.ForkLock.RLock()
		defer syscall.ForkLock.RUnlock()
	}
	addr := net.JoinHostPort(loopback.Usual(), strconv.Itoa(port))
	t, errTCP := net.Listen("tcp", ":"+strconv.Itoa(port)) // some agents listen on all addresses
	if errTCP == nil {
		t.Close()
	}
	u, errUDP := net.ListenPacket("udp", addr)
	if errUDP == nil {
		u.Close()
	}
	return errors.Join(errTCP, errUDP) == nil
}
