//go:build !linux

package httpapi

import "net"

// waitsForLink cannot ask other systems.
func waitsForLink(net.Conn) bool { return false }
