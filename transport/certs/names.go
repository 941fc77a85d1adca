package certs

import (
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
)

// versions are the names of the configuration for versions of TLS.
var versions = map[string]uint16{"": tls.VersionTLS12, "TLS_AUTO": tls.VersionTLS12, "TLSv1_0": tls.VersionTLS10,
	"TLSv1_1": tls.VersionTLS11, "TLSv1_2": tls.VersionTLS12, "TLSv1_3": tls.VersionTLS13}

// Version returns the TLS version that has this name in Consul's configuration, such as "TLSv1_2".
func Version(name string) (uint16, error) {
	if v, ok := versions[name]; ok {
		return v, nil
	}
	return tls.VersionTLS12, fmt.Errorf("invalid TLS version: no matching TLS version found for %s, "+
		"please specify one of [TLS_AUTO, TLSv1_0, TLSv1_1, TLSv1_2, TLSv1_3]", name)
}

// ErrSuites13 is the error for configuring cipher suites with TLS 1.3, which does not let them be chosen.
var ErrSuites13 = errors.New("TLS 1.3 cipher suites are not configurable")

// Suites parses a comma-separated list of the names of cipher suites. For an empty list it returns nil, which selects
// the default suites.
func Suites(names string) (ids []uint16, err error) {
	known := map[string]uint16{}
	for _, s := range append(tls.CipherSuites(), tls.InsecureCipherSuites()...) {
		known[s.Name] = s.ID
		known[strings.TrimSuffix(s.Name, "_SHA256")] = s.ID // the older name of those with POLY1305
	}
	for name := range strings.SplitSeq(strings.ReplaceAll(names, " ", ""), ",") {
		if name == "" {
			continue
		}
		id, ok := known[name]
		if !ok {
			return nil, fmt.Errorf("invalid TLS cipher suites: no matching Consul Agent TLS cipher suite found for %s", name)
		}
		ids = append(ids, id)
	}
	return ids, nil
}
