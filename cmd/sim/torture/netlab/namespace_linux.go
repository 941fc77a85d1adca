package netlab

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

const (
	tunDevice = "/dev/net/tun"
	device    = "eth0"
	// deviceQueue is how many packets the kernel holds for the router. A full TCP window fits.
	deviceQueue = 16384
)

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

// replaceAddresses removes the old addresses of the link in the calling thread's namespace, and adds the given ones.
func replaceAddresses(old int, addresses []netip.Addr) (err error) {
	set := func(i int, request uint, value []byte) error {
		return configure(fmt.Sprint(device, ":", i), request, func(r *unix.Ifreq) { r.SetInet4Addr(value) })
	}
	for i := old - 1; i >= 0; i-- {
		err = errors.Join(err, set(i, unix.SIOCSIFADDR, make([]byte, 4))) // 0.0.0.0 removes an address
	}
	for i, a := range addresses {
		err = errors.Join(err, set(i, unix.SIOCSIFADDR, a.AsSlice()), set(i, unix.SIOCSIFNETMASK, net.CIDRMask(24, 32)))
	}
	return err
}
