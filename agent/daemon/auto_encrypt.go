package daemon

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"concord/agent/node"
	"concord/catalog"
	"concord/catalog/acl"
	"concord/internal/ca"
	"concord/internal/loglimit"
	"concord/internal/sys/sleep"
	"concord/transport"
	"concord/transport/certs"
	"concord/transport/tcp"
)

// Enrollment says what a client agent asks for in its certificate, besides the names of this machine.
type Enrollment struct {
	DNS []string
	IPs []string
}

// Bounds of what agents ask for.
const (
	maxEnrollment  = 64 << 10 // bytes of a question or an answer
	maxAltNames    = 32
	enrollTimeout  = 10 * time.Second // of a question with its answer
	enrollRetryMin = time.Second
	enrollRetryMax = time.Minute
	enrollSpread   = 10 * time.Second // in which all agents ask after a change at the servers
	enrollQuiet    = 2 * time.Minute  // without a doubt, after which the next ones are no longer held back
	maxGuests      = 4                // questions that a server answers at once
)

// enrollRequest is the question of a client agent, enrollAnswer what the server says. Both are JSON, one of each on a
// connection.
type enrollRequest struct {
	Node, Datacenter string
	CSR              string
	DNS, IPs         []string
	Token            []byte // the catalog.Fingerprint of the agent's own token
	// Intro is a JSON Web Token of a new agent (auto_config). First tells that it needs settings and a token, too.
	Intro string `json:",omitempty"`
	First bool   `json:",omitempty"`
}

type enrollAnswer struct {
	Error                string `json:",omitempty"`
	Cert                 string
	ServerAuthorities    string
	VerifyServerHostname bool
	// Settings are for a new agent, by the keys of the configuration.
	Settings map[string]any `json:",omitempty"`
}

// enroller gives certificates to client agents. It is a part of servers with auto_encrypt.allow_tls or
// auto_config.authorization.
type enroller struct {
	agent *Agent
	log   *loglimit.Log
	// slots are for guests who are members, and newcomers for the others, so that strangers hold up no member.
	slots, newcomers chan struct{}
}

func newEnroller(a *Agent) *enroller {
	return &enroller{agent: a, log: loglimit.New(a.log), slots: make(chan struct{}, maxGuests),
		newcomers: make(chan struct{}, maxGuests)}
}

// serve answers the question of a guest.
func (e *enroller) serve(c net.Conn, peer tls.ConnectionState) {
	c.SetDeadline(time.Now().Add(enrollTimeout))
	ctx, cancel := context.WithTimeout(e.agent.ctx, enrollTimeout)
	defer cancel()
	var q enrollRequest
	if err := json.NewDecoder(io.LimitReader(c, maxEnrollment)).Decode(&q); err != nil {
		e.log.Warn("agent: received a malformed certificate request", "from",
			c.RemoteAddr().String(), "error", err)
		return
	}
	slots := e.slots
	if e.agent.certs.IsNewcomer(peer) {
		slots = e.newcomers
	}
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
	case <-ctx.Done():
		return
	}
	a, err := e.answer(ctx, &q, peer)
	if err != nil {
		a = &enrollAnswer{Error: err.Error()}
		e.log.Warn("agent: refused to sign a certificate", "from", c.RemoteAddr().String(), "node", q.Node, "error", err)
	} else {
		e.log.Tell(hclog.Info, "signed", "agent: signed a certificate", "from", c.RemoteAddr().String(), "node", q.Node)
	}
	_ = json.NewEncoder(c).Encode(a) // a client that does not hear it asks again
}

var errAltNames = fmt.Errorf("too many names and addresses for a certificate: at most %d", maxAltNames)

func (e *enroller) answer(ctx context.Context, q *enrollRequest, peer tls.ConnectionState) (*enrollAnswer, error) {
	if own := e.agent.cfg.Node.Datacenter; q.Datacenter != own {
		return nil, fmt.Errorf("mismatched datacenter (client_dc='%s' server_dc='%s'); "+
			"check client has same datacenter set as servers", q.Datacenter, own)
	}
	if len(q.DNS)+len(q.IPs) > maxAltNames {
		return nil, errAltNames
	}
	var settings map[string]any
	var err error
	if e.agent.certs.IsNewcomer(peer) {
		settings, err = e.introduced(ctx, q)
	} else {
		err = e.permit(ctx, q, peer)
	}
	if err != nil {
		return nil, err
	}
	cert, err := e.sign(ctx, q)
	if err != nil {
		return nil, err
	}
	authorities, verify := e.agent.certs.ServerAuthorities()
	return &enrollAnswer{Cert: string(cert), ServerAuthorities: string(authorities), VerifyServerHostname: verify,
		Settings: settings}, nil
}

// permit tells why a member may not have a certificate for its node. With ACLs, its token decides. Without, the servers
// give certificates to all members (auto_encrypt.allow_tls), or only the next one to those that have one.
func (e *enroller) permit(ctx context.Context, q *enrollRequest, peer tls.ConnectionState) error {
	cfg := &e.agent.cfg
	if cfg.Node.ACL.Enabled {
		rights, err := e.agent.resolver.rights(ctx, string(q.Token))
		if err == nil {
			err = rights.Need(acl.Node, acl.Write, q.Node)
		}
		return err
	}
	if !cfg.TLS.Enrolls && !strings.EqualFold(e.agent.certs.Renews(peer), q.Node+"."+q.Datacenter) {
		return certs.ErrNoEnrolling
	}
	return nil
}

func (e *enroller) sign(ctx context.Context, q *enrollRequest) ([]byte, error) {
	leaf := ca.Leaf{CommonName: "client." + q.Datacenter, DNS: append(q.DNS, "localhost"), Server: true, Client: true}
	for _, text := range append(q.IPs, "127.0.0.1", "::1") {
		ip, err := netip.ParseAddr(text)
		if err != nil {
			return nil, err
		}
		leaf.IPs = append(leaf.IPs, ip)
	}
	cert, err := e.agent.keeper.Sign(ctx, []byte(q.CSR), func(trustDomain string) ca.Leaf {
		leaf.URIs = []*url.URL{certs.AgentURI(trustDomain, q.Datacenter, q.Node)}
		return leaf
	})
	return []byte(cert), err
}

// enroll asks the servers for a certificate, and for the next one well before that ends. It asks sooner if the servers
// have other certificates or refuse this one. If such doubts go on, they soon cause only one question a minute.
func (a *Agent) enroll() {
	for pause := enrollRetryMin; ; {
		life, ok := a.insistOnCertificate()
		got, wait := time.Now(), enrollAfter(life, pause)
		if !ok || !sleep.For(a.ctx, min(wait, pause)) || !a.awaitRenewal(got.Add(wait)) {
			return
		}
		if pause = min(4*pause, enrollRetryMax); time.Since(got) > enrollQuiet {
			pause = enrollRetryMin
		}
	}
}

// enrollAfter is how long the agent keeps a new certificate. That may have expired already, with its root or by this
// host's clock.
func enrollAfter(life, pause time.Duration) time.Duration {
	if life <= 0 {
		return pause
	}
	return life/2 + rand.N(life/4+1)
}

// awaitRenewal returns at a time, or soon after a doubt; false: the agent ends.
func (a *Agent) awaitRenewal(at time.Time) bool {
	for sleep.Left(at) > 0 {
		select {
		case <-a.ctx.Done():
			return false
		case <-a.certs.Doubts():
			return sleep.For(a.ctx, rand.N(enrollSpread))
		case <-time.After(sleep.Toward(at)):
		}
	}
	return true
}

// insistOnCertificate asks until it gets one, and returns how long that is valid; false: the agent ends.
func (a *Agent) insistOnCertificate() (time.Duration, bool) {
	for retry := enrollRetryMin; ; retry = min(2*retry, enrollRetryMax) {
		select {
		case <-a.certs.Doubts(): // this question settles the doubts so far
		default:
		}
		life, err := a.askForCertificate()
		if err == nil {
			a.log.Info("agent: received a certificate", "lifetime", life)
			return life, true
		}
		wait := retry/2 + rand.N(retry/2)
		a.log.Warn("agent: failed to get a certificate from the servers, will retry", "error", err, "retry", wait)
		if !sleep.For(a.ctx, wait) {
			return 0, false
		}
	}
}

// awaitsCertificate tells whether this agent has no valid certificate to show to the servers.
func (a *Agent) awaitsCertificate() bool {
	return !slices.ContainsFunc(a.certs.InUse(), func(own certs.Own) bool {
		return own.For == "internal_rpc" && time.Now().Before(own.Cert.NotAfter)
	})
}

var errNoServers = errors.New("no servers are known yet")

// askForCertificate asks one server after the other, and returns how long the certificate is valid.
func (a *Agent) askForCertificate() (time.Duration, error) {
	life, err := a.askServers()
	if err != nil && a.cfg.Introduction != nil { // without ACLs, a certificate that has ended is worth nothing
		var again error
		if life, again = a.introduceAgain(); again == nil {
			return life, nil
		}
		err = errors.Join(err, again)
	}
	return life, err
}

func (a *Agent) askServers() (time.Duration, error) {
	var servers, successors []transport.Addr
	list := func(n *node.Node) { servers, successors = n.Servers(), n.PossibleSuccessors() }
	if err := a.runner.Call(a.ctx, list); err != nil {
		return 0, err
	}
	rand.Shuffle(len(servers), func(i, j int) { servers[i], servers[j] = servers[j], servers[i] })
	err := errNoServers
	for _, server := range append(servers, successors...) {
		var life time.Duration
		if life, err = a.askServer(server); err == nil {
			return life, nil
		}
		err = fmt.Errorf("%s: %w", server, err)
	}
	return 0, err
}

func (a *Agent) askServer(server transport.Addr) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(a.ctx, enrollTimeout)
	defer cancel()
	c, err := tcp.VisitWith(ctx, a.dialer(), server, a.certs.Visit(), a.runner.Credentials())
	if err != nil {
		return 0, err
	}
	defer c.Close()
	q := a.question()
	if a.cfg.Node.ACL.Enabled {
		t := a.tokens.now.Load()
		q.Token = []byte(catalog.Fingerprint(cmp.Or(t.Agent, t.Default)))
	}
	got, err := exchange(c, q)
	if err != nil {
		return 0, err
	}
	return a.use(got)
}

// question is what the agent asks for in any case.
func (a *Agent) question() *enrollRequest {
	return &enrollRequest{Node: a.cfg.Node.Name, Datacenter: a.cfg.Node.Datacenter, DNS: a.cfg.Enrollment.DNS,
		IPs: a.cfg.Enrollment.IPs}
}

// Certified is what a server gave to a client agent. The agent keeps it in a file if it had to introduce itself.
type Certified struct {
	Node                         string
	Cert, Key, ServerAuthorities string // as PEM
	VerifyServerHostname         bool
	Settings                     map[string]any `json:",omitempty"` // by the keys of the configuration
}

// exchange asks a server for a certificate of a new key.
func exchange(c net.Conn, q *enrollRequest) (*Certified, error) {
	c.SetDeadline(time.Now().Add(enrollTimeout))
	own, err := ca.Request(ca.KeyKind{})
	if err != nil {
		return nil, err
	}
	q.CSR = string(own.Cert)
	if err := json.NewEncoder(c).Encode(q); err != nil {
		return nil, err
	}
	var a enrollAnswer
	if err := json.NewDecoder(io.LimitReader(c, maxEnrollment)).Decode(&a); err != nil {
		return nil, err
	}
	if a.Error != "" {
		return nil, errors.New(a.Error)
	}
	return &Certified{q.Node, a.Cert, string(own.Key), a.ServerAuthorities, a.VerifyServerHostname, a.Settings}, nil
}

// use takes over what a server gave, and returns how long the certificate is valid.
func (a *Agent) use(got *Certified) (time.Duration, error) {
	life, err := a.present(got)
	if err == nil && a.cfg.Introduction != nil {
		err = a.keep(got)
	}
	return life, err
}

// present shows a certificate to others from now on.
func (a *Agent) present(got *Certified) (time.Duration, error) {
	cert, err := tls.X509KeyPair([]byte(got.Cert), []byte(got.Key))
	if err != nil {
		return 0, err
	}
	life := min(time.Until(cert.Leaf.NotAfter), cert.Leaf.NotAfter.Sub(cert.Leaf.NotBefore)) // the clock may be late
	return life, a.certs.Use(certs.Enrolled{Cert: &cert, Servers: []byte(got.ServerAuthorities),
		VerifyServerHostname: got.VerifyServerHostname})
}
