// Package certs holds the TLS certificates of an agent. It decides which connections use TLS, and how each side is
// authenticated.
//
// A reload reads all files again. New connections then use the new certificates, and open connections stay open.
package certs

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"concord/internal/ca"
	"concord/internal/text/bundle"
)

// These errors report settings that cannot work. They have Consul's text where Consul has such an error.
var (
	ErrIncomingCA   = errors.New("VerifyIncoming set but no CA certificates were provided")
	ErrIncomingCert = errors.New("VerifyIncoming requires either a Cert and Key pair in the configuration file, " +
		"or auto_encrypt/auto_config be enabled")
	ErrOutgoingCA = errors.New("VerifyOutgoing set but no CA certificates were provided")
	ErrEnrollCA   = errors.New("auto_encrypt.tls and auto_config need the servers' CA certificate: set ca_file")
	ErrHalf       = errors.New("a certificate needs its key, and a key its certificate: set both cert_file and key_file")
	ErrNoCert     = errors.New("HTTPS needs a certificate: set cert_file and key_file in tls.defaults or tls.https, " +
		"or ports.https = -1")
)

// ownLifetime is that of a certificate that an agent makes for itself, again at each start.
const ownLifetime = 10 * 365 * ca.Day

// Settings are the TLS settings of one section of the configuration: internal_rpc, https or grpc.
type Settings struct {
	// CAFile has the CA certificates to trust. If it is empty, all files in the directory CAPath are trusted.
	CAFile, CAPath    string
	CertFile, KeyFile string
	// MinVersion and CipherSuites use Consul's names, which [Version] and [Suites] parse.
	MinVersion, CipherSuites string
	// VerifyIncoming refuses inbound connections without a certificate that a trusted CA has signed.
	VerifyIncoming bool
	// VerifyOutgoing makes this agent use TLS for the connections that it opens. VerifyServerHostname implies that, and
	// demands a server's certificate for the right datacenter from each peer that it dials or that sends Raft messages.
	VerifyOutgoing, VerifyServerHostname bool
}

// Config is the TLS part of an agent's configuration.
type Config struct {
	Datacenter, Domain string
	RPC, HTTPS, GRPC   Settings
	// ServerName is the name that this agent expects of the services that it checks.
	ServerName string
	// Checks makes health checks use the agent's certificate.
	Checks bool
	// Enrolls lets a server issue certificates to client agents. Enroll lets a client agent request a certificate.
	Enrolls, Enroll bool
	// Introduces lets a server accept requests from agents that have no gossip key yet either (auto_config).
	Introduces bool
	// AnyDomain accepts the name of a server in any domain. It is for a CA that signs only for the servers of one cluster.
	AnyDomain bool
}

// Store holds the certificates that an agent currently uses.
type Store struct {
	now atomic.Pointer[state]

	// Changed is called when the settings or certificates for RPC have changed, so that old connections can be
	// replaced. Set it before the first change.
	Changed func()

	// SharesName tells whether client agents may still ask for server.DATACENTER.DOMAIN, which Consul's gateways
	// forward. Otherwise that name needs a server's certificate. nil: they may. Set it before the first connection.
	SharesName func() bool

	doubts chan struct{} // see Doubts

	mu       sync.Mutex // is held while something changes
	cfg      Config
	enrolled Enrolled
	own      *tls.Certificate // see unsigned
	clients  []byte           // the authority that signs for client agents, as PEM
}

// Enrolled is the certificate and the settings that a server has issued to a client agent.
type Enrolled struct {
	Cert *tls.Certificate
	// Servers are the CA certificates that sign for servers, as PEM. They may be newer than this agent's files.
	Servers []byte
	// VerifyServerHostname is the server's Settings.VerifyServerHostname.
	VerifyServerHostname bool
}

type state struct {
	cfg          Config
	rpc, https   section
	grpc         section     // without the certificate that the agent makes for itself
	onRPC, onWeb *tls.Config // for connections that others open; nil: there is no certificate
	onGRPC       *tls.Config
	clients      *x509.CertPool // see TrustClients
}

// section is what the files of one section have.
type section struct {
	Settings
	roots *x509.CertPool // nil: none were named
	pem   []byte         // the same
	cert  *tls.Certificate
}

// Open reads all files that cfg names, and returns a Store with their certificates.
func Open(cfg Config) (*Store, error) {
	s := &Store{doubts: make(chan struct{}, 1)}
	return s, s.Reload(cfg)
}

// Clone returns a store with the certificates that are in use, and without Changed and SharesName. It reads no file.
func (s *Store) Clone() *Store {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := &Store{doubts: make(chan struct{}, 1), cfg: s.cfg, enrolled: s.enrolled, own: s.own, clients: s.clients}
	c.now.Store(s.now.Load())
	return c
}

// Reload reads all files again. After an error everything stays as it was.
func (s *Store) Reload(cfg Config) error { return s.change(func() { s.cfg = cfg }) }

// Use makes this client agent use the certificate and the settings that a server has issued to it.
func (s *Store) Use(e Enrolled) error { return s.change(func() { s.enrolled = e }) }

// TrustClients accepts the certificates that a CA has signed, but only as certificates of client agents. If the CA
// differs from that of the last call, TrustClients also reads all files again.
func (s *Store) TrustClients(authority []byte) error {
	s.mu.Lock()
	same := bytes.Equal(s.clients, authority)
	s.mu.Unlock()
	if same {
		return nil
	}
	return s.change(func() { s.clients = authority })
}

// change changes what the state follows from, and undoes that if there is an error.
func (s *Store) change(f func()) error {
	changed, err := s.update(f)
	if changed && s.Changed != nil {
		s.Changed()
	}
	return err
}

func (s *Store) update(f func()) (changed bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	cfg, enrolled, clients := s.cfg, s.enrolled, s.clients
	f()
	next, err := s.load()
	if err != nil {
		s.cfg, s.enrolled, s.clients = cfg, enrolled, clients
		return false, err
	}
	before := s.now.Swap(next)
	return before != nil && !before.rpc.same(&next.rpc), nil
}

// same tells whether connections would have to prove the same.
func (s *section) same(o *section) bool {
	if (s.cert == nil) != (o.cert == nil) ||
		s.cert != nil && !slices.EqualFunc(s.cert.Certificate, o.cert.Certificate, bytes.Equal) {
		return false
	}
	return s.Settings == o.Settings && bytes.Equal(s.pem, o.pem)
}

// load reads all files. mu is held.
func (s *Store) load() (*state, error) {
	next := &state{cfg: s.cfg}
	rpc := s.cfg.RPC
	if s.cfg.Enroll {
		if rpc.CAFile == "" && rpc.CAPath == "" {
			return nil, ErrEnrollCA
		}
		rpc.VerifyOutgoing = true
		rpc.VerifyServerHostname = rpc.VerifyServerHostname || s.enrolled.VerifyServerHostname
	}
	var err error
	if next.rpc, err = load(rpc, &s.enrolled, s.cfg.Enroll); err != nil {
		return nil, err
	}
	if next.https, err = load(s.cfg.HTTPS, &s.enrolled, s.cfg.Enroll); err != nil {
		return nil, err
	}
	next.rpc.roots.AppendCertsFromPEM(s.enrolled.Servers)
	grpc, err := load(s.cfg.GRPC, &s.enrolled, s.cfg.Enroll)
	if err != nil {
		return nil, err
	}
	if next.grpc = grpc; grpc.cert == nil {
		if grpc.cert, err = s.unsigned(next.serverName("")); err != nil {
			return nil, err
		}
	}
	next.onRPC, next.onWeb, next.onGRPC = next.rpc.server(), next.https.server(), grpc.server()
	next.onGRPC.NextProtos = []string{"h2"}
	if c := next.onRPC; c != nil {
		c.DynamicRecordSizingDisabled = true // it would cost a system call for each kilobyte
		if next.rpc.VerifyServerHostname && c.ClientAuth == tls.NoClientCert {
			c.ClientAuth = tls.RequestClientCert // Identify looks at it
		}
		next.clients = x509.NewCertPool()
		if next.clients.AppendCertsFromPEM(s.clients) {
			c.ClientCAs = next.clients.Clone() // next.rpc.roots go on to decide who is a server
			c.ClientCAs.AppendCertsFromPEM(next.rpc.pem)
		}
		c.GetConfigForClient = s.forGuests(s.cfg, c)
	}
	return next, nil
}

// load reads the files of a section. An agent that asks for a certificate uses it where it has no other.
func load(s Settings, enrolled *Enrolled, asks bool) (section, error) {
	s.VerifyOutgoing = s.VerifyOutgoing || s.VerifyServerHostname
	out := section{Settings: s}
	var err error
	if out.pem, err = authorities(s); err != nil {
		return out, err
	}
	if len(out.pem) > 0 {
		out.roots = x509.NewCertPool()
		out.roots.AppendCertsFromPEM(out.pem)
	}
	switch {
	case (s.CertFile == "") != (s.KeyFile == ""):
		return out, ErrHalf
	case s.CertFile != "":
		cert, err := bundle.ReadKeyPair(s.CertFile, s.KeyFile)
		if err != nil {
			if _, named := errors.AsType[*fs.PathError](err); !named && !errors.Is(err, bundle.ErrDamaged) {
				err = fmt.Errorf("%w (in %s or %s)", err, s.CertFile, s.KeyFile)
			}
			return out, fmt.Errorf("Failed to load cert/key pair: %w", err)
		}
		out.cert = &cert
	default:
		out.cert = enrolled.Cert
	}
	switch {
	case s.VerifyOutgoing && out.roots == nil:
		return out, ErrOutgoingCA
	case s.VerifyIncoming && out.roots == nil:
		return out, ErrIncomingCA
	case s.VerifyIncoming && out.cert == nil && !asks:
		return out, ErrIncomingCert
	}
	return out, nil
}

// CAFiles lists the files with the CA certificates to trust. With an error it returns the files that it has found.
func (s Settings) CAFiles() (files []string, err error) {
	if s.CAFile != "" {
		return []string{s.CAFile}, nil
	}
	if s.CAPath == "" {
		return nil, nil
	}
	err = filepath.WalkDir(s.CAPath, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := os.Stat(path) // Kubernetes has links to folders there
		if err == nil && !info.IsDir() {
			files = append(files, path)
		}
		return err
	})
	return files, err
}

// authorities reads the certificates to trust, as PEM.
func authorities(s Settings) (all []byte, err error) {
	files, err := s.CAFiles()
	if err != nil {
		return nil, fmt.Errorf("Error loading from %s: %w", s.CAPath, err)
	}
	for _, name := range files {
		text, err := bundle.Read(name)
		if errors.Is(err, bundle.ErrDamaged) {
			return nil, err
		}
		if err != nil {
			return nil, fmt.Errorf("Error loading from %s: %w", name, err)
		}
		if !x509.NewCertPool().AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("failed to parse PEM %s: it has no certificate", name)
		}
		all = append(append(all, text...), '\n')
	}
	return all, nil
}

// common are the settings for both directions.
func (s *section) common() *tls.Config {
	// Both names were checked with the configuration; without one the default counts.
	version, _ := Version(s.MinVersion)
	suites, _ := Suites(s.CipherSuites)
	return &tls.Config{MinVersion: version, CipherSuites: suites}
}

// server is for connections that others open; nil: there is no certificate.
func (s *section) server() *tls.Config {
	if s.cert == nil {
		return nil
	}
	c := s.common()
	c.Certificates, c.ClientCAs = []tls.Certificate{*s.cert}, s.roots
	if s.VerifyIncoming {
		c.ClientAuth = tls.RequireAndVerifyClientCert
	}
	return c
}

// Expiry returns when the first of the agent's certificates expires, or the zero time if the agent has none.
func (s *Store) Expiry() (end time.Time) {
	end, _ = s.Validity()
	return end
}

// Validity returns the same time as Expiry, and the whole lifetime of that certificate.
func (s *Store) Validity() (end time.Time, whole time.Duration) {
	for _, own := range s.InUse() {
		if end.IsZero() || own.Cert.NotAfter.Before(end) {
			end, whole = own.Cert.NotAfter, own.Cert.NotAfter.Sub(own.Cert.NotBefore)
		}
	}
	return end, whole
}

// Own is a certificate of the agent.
type Own struct {
	For  string // internal_rpc, https or grpc: the first section that uses the certificate
	File string // the certificate's file, or "" if a server has issued the certificate
	Cert *x509.Certificate
}

// InUse lists each certificate of the agent once.
func (s *Store) InUse() (all []Own) {
	now := s.now.Load()
	for i, in := range []*section{&now.rpc, &now.https, &now.grpc} {
		if in.cert != nil && !slices.ContainsFunc(all, func(o Own) bool { return o.Cert.Equal(in.cert.Leaf) }) {
			all = append(all, Own{[]string{"internal_rpc", "https", "grpc"}[i], in.CertFile, in.cert.Leaf})
		}
	}
	return all
}

// Incoming returns the configuration for inbound connections to the server port, or nil if this agent has no
// certificate. required reports whether connections without TLS are refused.
func (s *Store) Incoming() (c *tls.Config, required bool) {
	now := s.now.Load()
	return now.onRPC, now.rpc.VerifyIncoming
}

// Outgoing returns the configuration for connections to the servers of a datacenter, or nil if those connections do not
// use TLS. An empty datacenter means the agent's own. It asks for no server name (SNI), so no gateway forwards it.
func (s *Store) Outgoing(datacenter string) *tls.Config {
	now := s.now.Load()
	if !now.rpc.VerifyOutgoing {
		return nil
	}
	c := now.rpc.common()
	c.RootCAs, c.DynamicRecordSizingDisabled = now.rpc.roots, true
	if now.rpc.cert != nil {
		// Show it whatever authorities the other side names. If it trusts another one, its log then says so.
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return now.rpc.cert, nil }
	}
	c.InsecureSkipVerify = true // VerifyConnection takes its place
	c.VerifyConnection = func(peer tls.ConnectionState) error { return now.verifyServer(datacenter, peer) }
	return c
}

// serverName is in the certificates of all servers of a datacenter, and of nobody else.
func (n *state) serverName(datacenter string) string {
	return "server." + cmp.Or(datacenter, n.cfg.Datacenter) + "." + strings.Trim(n.cfg.Domain, ".")
}

var errNoPeerCert = errors.New("it presented none")

// verify checks that one of the authorities signed the peer's certificate, for a name if there is one.
func verify(peer tls.ConnectionState, roots *x509.CertPool, name string) error {
	return verifyFor(x509.ExtKeyUsageAny, peer, roots, name)
}

// verifyFor is verify for one use of the certificate.
func verifyFor(use x509.ExtKeyUsage, peer tls.ConnectionState, roots *x509.CertPool, name string) error {
	if len(peer.PeerCertificates) == 0 {
		return errNoPeerCert
	}
	between := x509.NewCertPool()
	for _, cert := range peer.PeerCertificates[1:] {
		between.AddCert(cert)
	}
	_, err := peer.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: between, DNSName: name,
		KeyUsages: []x509.ExtKeyUsage{use}})
	return err
}

// HTTPS returns the configuration for the HTTPS API. Each new connection gets the current certificate. ErrNoCert means
// that there is no certificate yet: c is still usable, but no connection succeeds until a reload brings a certificate.
func (s *Store) HTTPS() (c *tls.Config, err error) {
	if now := s.now.Load(); now.onWeb == nil && !now.cfg.Enroll {
		err = ErrNoCert
	}
	return &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		if c := s.now.Load().onWeb; c != nil {
			return c, nil
		}
		return nil, ErrNoCert
	}}, err
}

// GRPC returns the configuration for the TLS port of the gRPC API. Each new connection gets the current certificate.
func (s *Store) GRPC() *tls.Config {
	return &tls.Config{NextProtos: []string{"h2"}, GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return s.now.Load().onGRPC, nil
	}}
}

// unsigned is the certificate of an agent without one for gRPC. No client can verify it, but what it sends is
// encrypted.
func (s *Store) unsigned(name string) (*tls.Certificate, error) {
	if s.own != nil {
		return s.own, nil
	}
	now := time.Now()
	authority, _, err := ca.New(ca.Root{CommonName: "Concord Agent", Valid: ownLifetime}, now)
	if err != nil {
		return nil, err
	}
	pair, err := authority.Issue(ca.Leaf{CommonName: name, DNS: []string{name, "localhost"}, Server: true,
		Valid: ownLifetime}, now)
	if err != nil {
		return nil, err
	}
	cert, err := tls.X509KeyPair(pair.Cert, pair.Key)
	s.own = &cert
	return s.own, err
}

// Check is like CheckHost without a host. The certificate must be for name or, if that is empty, for Config.ServerName.
func (s *Store) Check(name string, believe bool) *tls.Config {
	return s.CheckHost("", cmp.Or(name, s.now.Load().cfg.ServerName), believe)
}

// CheckHost returns the configuration for a health check's connections to host, or nil if Config.Checks is not set.
// With believe, any certificate is accepted. Otherwise the certificate must be for name or, if name is empty, for host
// or Config.ServerName. Each new connection uses the agent's current certificates.
func (s *Store) CheckHost(host, name string, believe bool) *tls.Config {
	now := s.now.Load()
	if !now.cfg.Checks {
		return nil
	}
	c := now.rpc.common()
	c.ServerName, c.InsecureSkipVerify = name, true // VerifyConnection takes its place
	if !believe {
		c.VerifyConnection = func(peer tls.ConnectionState) error {
			roots := s.now.Load().rpc.roots
			if name == "" && now.cfg.ServerName != "" && verify(peer, roots, now.cfg.ServerName) == nil {
				return nil
			}
			return verify(peer, roots, cmp.Or(peer.ServerName, name, host)) // the handshake names no IP address
		}
	}
	c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		if cert := s.now.Load().rpc.cert; cert != nil {
			return cert, nil
		}
		return &tls.Certificate{}, nil // none
	}
	return c
}
