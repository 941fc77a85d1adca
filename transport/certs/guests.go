package certs

import (
	"crypto/tls"
	"errors"
)

// What a client agent says in its handshake (ALPN) that wants a certificate. It may then do nothing but ask for one.
const (
	enrolling   = "concord/enroll"
	introducing = "concord/introduce" // it has no gossip key either
)

// ErrNoEnrolling means that a server does not issue certificates to client agents. Its text begins like Consul's.
var ErrNoEnrolling = errors.New("AutoEncrypt.AllowTLS must be enabled in order to use this endpoint: " +
	"set auto_encrypt.allow_tls on the servers")

// ErrNoIntroducing means that a server does not accept the intro tokens of auto_config.
var ErrNoIntroducing = errors.New("auto_config is not enabled on the server: " +
	"set auto_config.authorization on the servers")

// forGuests lets agents that want a certificate connect without one. c is for all others.
func (s *Store) forGuests(cfg Config, c *tls.Config) func(*tls.ClientHelloInfo) (*tls.Config, error) {
	guests := map[string]*tls.Config{}
	for protocol, served := range map[string]bool{enrolling: cfg.Enrolls || cfg.Introduces, introducing: cfg.Introduces} {
		if served {
			guest := c.Clone()
			guest.ClientAuth, guest.NextProtos = tls.RequestClientCert, []string{protocol} // Renews looks at it
			guests[protocol] = guest
		}
	}
	return func(h *tls.ClientHelloInfo) (*tls.Config, error) {
		for _, protocol := range h.SupportedProtos {
			if guest := guests[protocol]; guest != nil && !cfg.throughGateway(h.ServerName) {
				if s.reserves(h.ServerName) {
					return nil, errReserved
				}
				return guest, nil
			}
		}
		return nil, nil // as for all others
	}
}

// IsGuest reports whether the peer is a guest: an agent that has connected only to request a certificate, and may do
// nothing else.
func (s *Store) IsGuest(peer tls.ConnectionState) bool {
	return peer.NegotiatedProtocol == enrolling || s.IsNewcomer(peer)
}

// IsNewcomer reports whether the peer is a guest (see [Store.IsGuest]) that has no gossip key either.
func (s *Store) IsNewcomer(peer tls.ConnectionState) bool {
	return peer.NegotiatedProtocol == introducing
}

// Renews returns the node, as NAME.DATACENTER, for which the peer has shown a valid client agent's certificate of this
// cluster. It returns "" if the peer has shown no such certificate.
func (s *Store) Renews(peer tls.ConnectionState) string {
	if verify(peer, s.now.Load().clients, "") != nil {
		return ""
	}
	return nodeIn(peer)
}

// Doubt signals on [Store.Doubts] that a handshake with a server has failed, or that the server's certificates have
// changed.
func (s *Store) Doubt() {
	select {
	case s.doubts <- struct{}{}:
	default: // it is noted already
	}
}

// Doubts returns a channel that receives a value after a call of Doubt. The agent's certificates may then be out of
// date: there may be new CAs for servers, or a restored snapshot may have changed the CA for client agents.
func (s *Store) Doubts() <-chan struct{} { return s.doubts }

// Visit returns the configuration for a connection on which this agent requests a certificate from a server. The server
// is verified as with [Store.Outgoing].
func (s *Store) Visit() *tls.Config { return s.visit(enrolling, ErrNoEnrolling) }

// Introduction is like Visit, for an agent that has neither a gossip key nor a valid certificate (auto_config).
func (s *Store) Introduction() *tls.Config { return s.visit(introducing, ErrNoIntroducing) }

func (s *Store) visit(protocol string, refused error) *tls.Config {
	c := s.Outgoing("")
	c.NextProtos = []string{protocol}
	verify := c.VerifyConnection
	c.VerifyConnection = func(peer tls.ConnectionState) error {
		if err := verify(peer); err != nil {
			return err
		}
		if peer.NegotiatedProtocol != protocol {
			return refused
		}
		return nil
	}
	return c
}

// ServerAuthorities returns the CA certificates that sign for servers, as PEM, and whether agents must verify the host
// names of servers.
func (s *Store) ServerAuthorities() (authorities []byte, verifyHostname bool) {
	now := s.now.Load()
	return now.rpc.pem, now.rpc.VerifyServerHostname
}
