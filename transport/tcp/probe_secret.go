package tcp

import "concord/transport"

// ProbeSecret checks whether the server at an address in a datacenter has the given secret. It fails with ErrSecret if
// the server does not.
func (t *Transport) ProbeSecret(to transport.Addr, datacenter string, secret transport.Secret) error {
	return t.inner.ProbeSecret(to, datacenter, secret)
}
