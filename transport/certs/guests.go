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

// ErrNoEnrolling says that a server gives no certificates. The first words are Consul's.
var ErrNoEnrolling = errors.New("AutoEncrypt.AllowTLS must be enabled in order to use this endpoint: " +
	"set auto_encrypt.allow_tls on the servers")

// ErrNoIntroducing says that a server believes no intro tokens.
var ErrNoIntroducing = errors.New("auto_config is not enabled on the server: " +
	"set auto_config.authorization on the servers")

// forGuests lets agents that want a certificate connect without one. c is for all others.
func (cfg *Config) forGuests(c *tls.Config) func(*tls.ClientHelloInfo) (*tls.Config, error) {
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
				return guest, nil
			}
		}
		return nil, nil // as for all others
	}
}

// IsGuest tells whether the peer may only ask for a certificate.
func (s *Store) IsGuest(peer tls.ConnectionState) bool {
	return peer.NegotiatedProtocol == enrolling || s.IsNewcomer(peer)
}

// IsNewcomer tells whether the peer is a guest without a gossip key.
func (s *Store) IsNewcomer(peer tls.ConnectionState) bool {
	return peer.NegotiatedProtocol == introducing
}

// Renews is the node, as NAME.DATACENTER, that a guest has a valid certificate of the cluster for; empty: none.
func (s *Store) Renews(peer tls.ConnectionState) string {
	if verify(peer, s.now.Load().clients, "") != nil {
		return ""
	}
	return nodeIn(peer)
}

// Doubt notes that a handshake with a server has failed, or that the server has other certificates now.
func (s *Store) Doubt() {
	select {
	case s.doubts <- struct{}{}:
	default: // it is noted already
	}
}

// Doubts has something after a Doubt. There may be new authorities for servers, or another one for client agents since
// a snapshot was restored.
func (s *Store) Doubts() <-chan struct{} { return s.doubts }

// Visit is for a connection to a server that is to give a certificate. It verifies the server like all others.
func (s *Store) Visit() *tls.Config { return s.visit(enrolling, ErrNoEnrolling) }

// Introduction is the same for an agent that has no gossip key, and no certificate that counts.
func (s *Store) Introduction() *tls.Config { return s.visit(introducing, ErrNoIntroducing) }

func (s *Store) visit(protocol string, refused error) *tls.Config {
	c := s.Outgoing("")
	c.NextProtos = []string{protocol}
	verify := c.VerifyConnection
	c.VerifyConnection = func(peer tls.ConnectionState) error {
		if verify != nil {
			if err := verify(peer); err != nil {
				return err
			}
		}
		if peer.NegotiatedProtocol != protocol {
			return refused
		}
		return nil
	}
	return c
}

// ServerAuthorities are those that sign for servers, as PEM, and whether agents have to look for the names of servers.
func (s *Store) ServerAuthorities() (authorities []byte, verifyHostname bool) {
	now := s.now.Load()
	return now.rpc.pem, now.rpc.VerifyServerHostname
}
