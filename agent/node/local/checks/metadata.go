package checks

import (
	"errors"
	"net/netip"

	"concord/agent/internal/cloudmetadata"
	"concord/transport/network"
)

var errMetadata = errors.New("this address may tell the credentials of the machine, and everyone can read the " +
	"output of checks: set enable_metadata_checks if it is a service")

// dialer opens the connections of HTTP checks. It looks at the address itself, so names and redirects lead to no other.
func dialer(cfg *Config) network.Dialer {
	d := cfg.plain()
	if cfg.Metadata {
		return d
	}
	barred := cfg.Barred
	if barred == nil {
		barred = cloudmetadata.Is
	}
	d.Allow = func(to netip.Addr) error {
		if barred(to) {
			return errMetadata
		}
		return nil
	}
	return d
}
