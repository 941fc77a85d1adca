package netlab

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

const (
	tunDevice = "/dev/net/tun"
	device    = "eth0"
	// deviceQueue is how many packets the kernel holds for the router. A full TCP window fits.
	deviceQueue = 16384
)

// Host is a network namespace with a loopback device and one link, which leads to the router. The namespace has no
// name: it vanishes with its last thread, process and socket.
type Host struct {
	network *Network
	tun     *os.File
	jobs    chan func()

	// The network's mutex guards these.
	addresses []netip.Addr
	delay     time.Duration
	limit     bucket
}

// serve makes the namespace, and runs the host's jobs on a thread inside it.
func (h *Host) serve(ready chan<- error) {
	runtime.LockOSThread()
	if unix.Gettid() == unix.Getpid() {
		// The main thread never ends, so it must not enter the namespace. Hold it until another thread is chosen.
		other := make(chan error)
		go h.serve(other)
		ready <- <-other
		runtime.UnlockOSThread()
		return
	}
	// The thread stays locked, so it ends with this goroutine.
	err := h.plugIn()
	ready <- err
	for err == nil {
		select {
		case job := <-h.jobs:
			job()
		case <-h.network.closed:
			return
		}
	}
}

func (h *Host) plugIn() error {
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		return fmt.Errorf("network namespaces need root (CAP_SYS_ADMIN and CAP_NET_ADMIN): %w", err)
	}
	fd, err := unix.Open(tunDevice, unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return fmt.Errorf("links need %s (modprobe tun, or docker run --device %[1]s): %w", tunDevice, err)
	}
	up := func(r *unix.Ifreq) { r.SetUint16(unix.IFF_UP) }
	err = errors.Join(
		ioctl(fd, device, unix.TUNSETIFF, func(r *unix.Ifreq) { r.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI) }),
		configure(device, unix.SIOCSIFTXQLEN, func(r *unix.Ifreq) { r.SetUint32(deviceQueue) }),
		configure(device, unix.SIOCSIFFLAGS, up),
		configure("lo", unix.SIOCSIFFLAGS, up))
	if err != nil {
		unix.Close(fd)
		return err
	}
	h.tun = os.NewFile(uintptr(fd), tunDevice)
	return nil
}

func ioctl(fd int, name string, request uint, fill func(*unix.Ifreq)) error {
	r, err := unix.NewIfreq(name)
	if err == nil {
		fill(r)
		err = unix.IoctlIfreq(fd, request, r)
	}
	if err != nil {
		return fmt.Errorf("configure %s (request %#x): %w", name, request, err)
	}
	return nil
}

// configure changes a device in the namespace of the calling thread.
func configure(name string, request uint, fill func(*unix.Ifreq)) error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	return ioctl(fd, name, request, fill)
}

// Do runs f inside the host. Sockets that f opens and processes that it starts belong to the host; those of other
// goroutines do not. A process with a Pdeathsig gets it when the network closes. Calls run one after the other.
func (h *Host) Do(f func() error) error {
	done := make(chan error, 1)
	select {
	case h.jobs <- func() { done <- f() }:
		return <-done
	case <-h.network.closed:
		return net.ErrClosed
	}
}

// Dial connects from the host to an IP address and port.
func (h *Host) Dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	if _, err := netip.ParseAddrPort(address); err != nil {
		return nil, err // a name would be resolved and dialled by other goroutines, outside the host
	}
	err = h.Do(func() error {
		conn, err = new(net.Dialer).DialContext(ctx, network, address)
		return err
	})
	return conn, err
}

// Address returns the nth address of the subnet that all hosts share.
func Address(n int) netip.Addr { return netip.AddrFrom4([4]byte{10, 77, 0, byte(n)}) }

// SetAddresses replaces the host's addresses. Connections that choose no source leave from the first.
func (h *Host) SetAddresses(addresses ...netip.Addr) error {
	h.network.mu.Lock()
	old := len(h.addresses)
	h.addresses = addresses
	h.network.mu.Unlock()
	set := func(i int, request uint, value []byte) error {
		return configure(fmt.Sprint(device, ":", i), request, func(r *unix.Ifreq) { r.SetInet4Addr(value) })
	}
	return h.Do(func() (err error) {
		for i := old - 1; i >= 0; i-- {
			err = errors.Join(err, set(i, unix.SIOCSIFADDR, make([]byte, 4))) // 0.0.0.0 removes an address
		}
		for i, a := range addresses {
			err = errors.Join(err, set(i, unix.SIOCSIFADDR, a.AsSlice()), set(i, unix.SIOCSIFNETMASK, net.CIDRMask(24, 32)))
		}
		return err
	})
}

// SetDelay delays both directions of the host's link, so its round trips take twice that much longer.
func (h *Host) SetDelay(d time.Duration) {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	h.delay = d
}

// SetBandwidth limits what the host receives, in Mbit/s. Zero means no limit.
func (h *Host) SetBandwidth(mbit float64) {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	h.limit = bucket{bytesPerSecond: mbit * 1e6 / 8}
}

// ReceivedFrom counts the bytes that were routed to the host from others, with their IP headers.
func (h *Host) ReceivedFrom(others ...*Host) (bytes int) {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	for _, from := range others {
		if p := h.network.paths[[2]*Host{from, h}]; p != nil {
			bytes += p.bytes
		}
	}
	return bytes
}
