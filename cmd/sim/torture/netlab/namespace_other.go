//go:build !linux

package netlab

import (
	"errors"
	"net/netip"
)

var errNeedsLinux = errors.New("network namespaces need Linux: run this as root on a Linux host or virtual machine")

func (h *Host) serve(ready chan<- error) { ready <- errNeedsLinux }

func replaceAddresses(int, []netip.Addr) error { return errNeedsLinux }
