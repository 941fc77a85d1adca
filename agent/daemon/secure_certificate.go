package daemon

import (
	"crypto/tls"
	"fmt"
	"net/netip"
	"slices"

	"concord/agent/daemon/admission"
	"concord/agent/node/datadir"
)

// subject is what the certificate of a secure server names. It has each address at which clients may use TLS.
func (c *Config) subject() admission.Subject {
	s := admission.Subject{Node: c.Node.Name, Datacenter: c.Node.Datacenter, Domain: c.DNS.Domain,
		Addresses: []netip.Addr{c.Advertise, c.AdvertiseWAN, c.Bind}}
	for _, addr := range slices.Concat(c.HTTPSAddrs, c.GRPCTLS.Addrs) {
		if at, err := netip.ParseAddrPort(addr); err == nil {
			s.Addresses = append(s.Addresses, at.Addr())
		}
	}
	return s
}

// certifyServer makes the certificate of a secure server follow its configuration.
func (a *Agent) certifyServer() error {
	data, err := datadir.Open(a.cfg.DataDir) // an agent that is started by mistake must not change a running one's files
	if err != nil {
		return err
	}
	defer data.Close()
	in := admission.In(a.cfg.DataDir)
	issued, err := in.Certify(a.cfg.subject())
	if issued {
		a.log.Info("secure: this server has issued itself a new certificate", "file", in.Certificate())
	}
	if err == nil {
		return nil
	}
	if _, unusable := tls.LoadX509KeyPair(in.Certificate(), in.Key()); unusable != nil {
		return fmt.Errorf("secure: cannot issue %s: %w", in.Certificate(), err)
	}
	// Agents do not check its addresses, so a full disk need not cost the cluster a server.
	a.log.Warn("secure: failed to issue a new certificate, so HTTPS clients may refuse this server: "+
		"remove the cause, and restart it", "error", err)
	return nil
}
