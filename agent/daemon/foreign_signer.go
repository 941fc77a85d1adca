package daemon

import (
	"context"
	"errors"

	"concord/internal/ca"
	"concord/transport/certs"
)

// Sign makes a certificate, for a client whose permission the caller has checked.
func (h host) Sign(ctx context.Context, request []byte, leaf func(trustDomain string) ca.Leaf) (string, error) {
	if h.keeper == nil {
		return "", errors.New("Connect must be enabled in order to use this endpoint")
	}
	return h.keeper.Sign(ctx, request, leaf)
}

// SignAgent does the same for a client agent.
func (h host) SignAgent(ctx context.Context, node, request string, dns, ips []string) (string, error) {
	switch {
	case !h.enrolls():
		return "", certs.ErrNoEnrolling
	case len(dns)+len(ips) > maxAltNames:
		return "", errAltNames
	}
	cert, err := (&enroller{agent: h.Agent}).sign(ctx,
		&enrollRequest{Node: node, Datacenter: h.cfg.Node.Datacenter, CSR: request, DNS: dns, IPs: ips})
	return string(cert), err
}

// Introduce checks the intro token of a new agent, and returns its settings by the keys of the configuration.
func (h host) Introduce(ctx context.Context, node, token string) (map[string]any, error) {
	if !h.cfg.TLS.Introduces {
		return nil, certs.ErrNoIntroducing
	}
	return (&enroller{agent: h.Agent}).introduced(ctx, &enrollRequest{Node: node, Intro: token, First: true})
}

// AllowsTLS is the key auto_encrypt.allow_tls.
func (h host) AllowsTLS() bool { return h.cfg.TLS.Enrolls }

func (h host) ServerAuthorities() (pem []byte, verifyHostname bool) {
	return h.certs.ServerAuthorities()
}
