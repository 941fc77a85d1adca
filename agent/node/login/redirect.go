package login

import (
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// portOf returns the port of a URI; 0: it has no valid one.
func portOf(uri string) uint16 {
	u, err := url.Parse(uri)
	if err != nil {
		return 0
	}
	port, err := strconv.ParseUint(u.Port(), 10, 16)
	if err != nil {
		return 0
	}
	return uint16(port)
}

// atPort gives a redirect URI on loopback another port, or none for 0. A program on the user's machine listens at
// whichever port is free (RFC 8252, 7.3). Other URIs stay as they are.
func atPort(uri string, port uint16) string {
	u, err := url.Parse(uri)
	if err != nil || port == portOf(uri) || !slices.Contains([]string{"localhost", "127.0.0.1", "::1"}, u.Hostname()) {
		return uri
	}
	host := strings.TrimSuffix(u.Host, ":"+u.Port())
	if port != 0 {
		host += ":" + strconv.Itoa(int(port))
	}
	return strings.Replace(uri, "//"+u.Host, "//"+host, 1)
}
