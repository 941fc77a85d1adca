package health

import (
	"net/netip"
	"regexp"
	"strings"
)

var (
	hostName = regexp.MustCompile(`^([\pL\pN_-]+\.)*[\pL\pN_-]+\.?$`)
	likeIPv4 = regexp.MustCompile(`^[0-9]+(\.[0-9]+)+$`)
)

// UsableAddress tells whether the address of an instance is empty, an IP address, a host name or a Unix socket.
func UsableAddress(address string) bool {
	_, err := netip.ParseAddr(address)
	return err == nil || address == "" || strings.HasPrefix(address, "/") || strings.HasPrefix(address, "unix:") ||
		hostName.MatchString(address) && !likeIPv4.MatchString(address)
}
