// Package certs has the certificates of an agent. It says which connections use TLS, and what each side has to prove.
//
// A reload reads all files again. New connections then use what is in them, and connections that are open stay.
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

	"concord/ca"
)

// Errors about settings that cannot work. Their words are Consul's where it has any.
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

// Settings are those of one section of the configuration.
type Settings struct {
	// CAFile has the authorities to trust. Without one, all files of the folder CAPath do.
	CAFile, CAPath    string
	CertFile, KeyFile string
	// MinVersion and CipherSuites are names of Consul, as Version and Suites read them.
	MinVersion, CipherSuites string
	// VerifyIncoming refuses connections without a certificate of one of the authorities.
	VerifyIncoming bool
	// VerifyOutgoing lets this agent use TLS for the connections that it opens. VerifyServerHostname implies it. The other
	// side must then be a server of the right datacenter, and so must be each one that sends Raft messages.
	VerifyOutgoing, VerifyServerHostname bool
}

// Config is the TLS part of an agent's configuration.
type Config struct {
	Datacenter, Domain string
	RPC, HTTPS, GRPC   Settings
	// ServerName is the name that this agent expects of the services that it checks.
	ServerName string
	// Checks uses the agent's certificate for health checks.
	Checks bool
	// Enrolls lets servers give certificates to client agents. Enroll lets a client agent ask for one.
	Enrolls, Enroll bool
	// Introduces lets agents ask that have no gossip key yet either (auto_config).
	Introduces bool
	// AnyDomain accepts the name of a server in any domain. It is for a CA that signs only for the servers of one cluster.
	AnyDomain bool
}

// Store has the certificates that are in use now.
type Store struct {
	now atomic.Pointer[state]

	// Changed is called when RPC has other settings or certificates, so that old connections can be replaced. It is set
	// before anything changes.
	Changed func()

	doubts chan struct{} // see Doubts

	mu       sync.Mutex // is held while something changes
	cfg      Config
	enrolled Enrolled
	own      *tls.Certificate // see unsigned
	clients  []byte           // the authority that signs for client agents, as PEM
}

// Enrolled is what a server gave to a client agent.
type Enrolled struct {
	Cert *tls.Certificate
	// Servers are the authorities that sign for servers, as PEM. They may have changed since this agent got its files.
	Servers []byte
	// VerifyServerHostname is the setting of the server.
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

// Open reads all files.
func Open(cfg Config) (*Store, error) {
	s := &Store{doubts: make(chan struct{}, 1)}
	return s, s.Reload(cfg)
}

// Clone returns a store with the certificates that are in use, and without Changed. It reads no file.
func (s *Store) Clone() *Store {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := &Store{doubts: make(chan struct{}, 1), cfg: s.cfg, enrolled: s.enrolled, own: s.own, clients: s.clients}
	c.now.Store(s.now.Load())
	return c
}

// Reload reads all files again. After an error everything stays as it was.
func (s *Store) Reload(cfg Config) error { return s.change(func() { s.cfg = cfg }) }

// Use takes over what a server gave to this client agent.
func (s *Store) Use(e Enrolled) error { return s.change(func() { s.enrolled = e }) }

// TrustClients takes certificates of an authority for those of client agents, and of nobody else. Only another
// authority makes it read the files again.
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
		c.GetConfigForClient = s.cfg.forGuests(c)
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
		cert, err := tls.LoadX509KeyPair(s.CertFile, s.KeyFile)
		if err != nil {
			if _, named := errors.AsType[*fs.PathError](err); !named {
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

// authorities reads the certificates to trust, as PEM.
func authorities(s Settings) (all []byte, err error) {
	files := []string{s.CAFile}
	if s.CAFile == "" {
		if s.CAPath == "" {
			return nil, nil
		}
		files = nil
		err := filepath.WalkDir(s.CAPath, func(path string, _ fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			info, err := os.Stat(path) // Kubernetes has links to folders there
			if err == nil && !info.IsDir() {
				files = append(files, path)
			}
			return err
		})
		if err != nil {
			return nil, fmt.Errorf("Error loading from %s: %w", s.CAPath, err)
		}
	}
	for _, name := range files {
		text, err := os.ReadFile(name)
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

// Expiry is when the first of the agent's certificates ends; zero: there is none.
func (s *Store) Expiry() (end time.Time) {
	end, _ = s.Validity()
	return end
}

// Validity is Expiry, and how long that certificate is valid in all.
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
	For  string // internal_rpc, https or grpc: the first section that has it
	File string // empty: a server gave it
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

// Incoming is for connections that others open to the server port; nil: this agent has no certificate. required: it
// refuses those without TLS.
func (s *Store) Incoming() (c *tls.Config, required bool) {
	now := s.now.Load()
	return now.onRPC, now.rpc.VerifyIncoming
}

// Outgoing is for connections to the servers of a datacenter (empty: this one); nil: they are plain.
func (s *Store) Outgoing(datacenter string) *tls.Config {
	now := s.now.Load()
	if !now.rpc.VerifyOutgoing {
		return nil
	}
	c := now.rpc.common()
	c.RootCAs, c.ServerName, c.DynamicRecordSizingDisabled = now.rpc.roots, now.serverName(datacenter), true
	if now.rpc.cert != nil {
		// Show it whatever authorities the other side names. If it trusts another one, its log then says so.
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return now.rpc.cert, nil }
	}
	if !now.rpc.VerifyServerHostname {
		c.InsecureSkipVerify = true // in place of it, and without a name:
		c.VerifyConnection = func(peer tls.ConnectionState) error { return verify(peer, now.rpc.roots, "") }
	} else if now.cfg.AnyDomain {
		now.acceptAnyDomain(c, datacenter)
	}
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

// HTTPS is for the HTTPS API. Each new connection gets the certificate that is in use then. With ErrNoCert there is
// none yet: a reload can bring one, and until then no connection succeeds.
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

// GRPC is for the TLS port of the gRPC API. Each new connection gets the certificate that is in use then.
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

// Check is CheckHost for a check that expects ServerName, unless it names its service.
func (s *Store) Check(name string, believe bool) *tls.Config {
	return s.CheckHost("", cmp.Or(name, s.now.Load().cfg.ServerName), believe)
}

// CheckHost is for the connections of a health check to a host; nil: checks do not use the agent's certificate. The
// check may name its service or believe any certificate. Otherwise the certificate must be for the host, or for
// ServerName. Each new connection uses the files that count then.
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
