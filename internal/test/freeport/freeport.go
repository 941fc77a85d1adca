// Package freeport finds ports of loopback for servers that tests, benchmarks and torture start.
package freeport

import (
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"strconv"
	"sync"
	"syscall"

	"concord/internal/sys/loopback"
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
	held []io.Closer // keeps other test processes from the ports
}{next: begin(os.Getpid())}

// begin spreads processes over the range, so that they rarely try each other's ports.
func begin(pid int) int { return first + pid*61%(last-first) }

// Find returns a port that is free for TCP and UDP on 127.0.0.1. Until this process ends no other call returns it,
// in any process.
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

// hold claims a port among processes, with a socket that the system frees when this process ends. Only Linux has
// abstract sockets. Elsewhere a UDP port below the range stands for each port in it.
func hold(port int) bool {
	var claim io.Closer
	var err error
	if runtime.GOOS == "linux" {
		claim, err = net.Listen("unix", fmt.Sprintf("@concord-freeport-%d", port))
	} else {
		claim, err = net.ListenPacket("udp", onLoopback(port-(last-first)))
	}
	if err == nil {
		given.held = append(given.held, claim)
	}
	return err == nil
}

func onLoopback(port int) string { return net.JoinHostPort(loopback.Usual(), strconv.Itoa(port)) }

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
	// Some agents listen on all addresses. macOS allows that beside a listener on one address, so both are tried.
	addr := onLoopback(port)
	return opens(net.Listen("tcp", ":"+strconv.Itoa(port))) && opens(net.Listen("tcp", addr)) &&
		opens(net.ListenPacket("udp", addr))
}

func opens(socket io.Closer, err error) bool { return err == nil && socket.Close() == nil }
