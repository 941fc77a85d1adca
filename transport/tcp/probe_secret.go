package tcp

import "concord/transport"

// ProbeSecret asks a server of a datacenter whether it has one secret. It fails with ErrSecret if it does not.
func (t *Transport) ProbeSecret(to transport.Addr, datacenter string, secret transport.Secret) error {
	return t.inner.ProbeSecret(to, datacenter, secret)
}
