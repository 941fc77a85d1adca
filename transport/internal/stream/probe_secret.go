package stream

import (
	"context"
	"errors"
	"fmt"

	"concord/transport"
)

// ProbeSecret asks a server of a datacenter whether it has one secret, and does not reveal it. It fails with ErrSecret
// if the server does not have it. It dials the server itself, never a gateway.
func (t *Transport) ProbeSecret(to transport.Addr, datacenter string, secret transport.Secret) error {
	ctx, cancel := context.WithTimeout(t.ctx, t.cfg.DialTimeout)
	defer cancel()
	nc, err := t.dialer.DialContext(ctx, "tcp", string(to))
	if err != nil {
		return err
	}
	c := t.keep(nc)
	if c == nil {
		return errEnded
	}
	defer t.drop(c)
	if err := t.encrypt(c, datacenter, ""); err != nil {
		return err
	}
	h := hello{version: versionOf(transport.RPC), class: transport.RPC, from: t.cfg.Advertise, to: to}
	switch err = introduce(c, h, transport.Credentials{Secrets: []transport.Secret{secret}}, t.cfg.HelloTimeout); {
	case err == nil:
		t.goodbye(c, t.cfg.HelloTimeout)
	case errors.Is(err, errRefused):
		return fmt.Errorf("%w: %w", ErrSecret, err)
	}
	return err
}
