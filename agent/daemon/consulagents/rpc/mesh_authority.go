package rpc

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"concord/agent/api/endpoint"
	"concord/agent/mesh/authority"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
	"concord/internal/ca"
)

func init() {
	serves(map[string]method{
		"ConnectCA.Roots": with(func(c *call, _ *struct{}) (any, error) { return c.roots() }),
		"ConnectCA.Sign":  with(sign),

		"ConnectCA.ConfigurationGet": plain("GET /v1/connect/ca/configuration"),
		"ConnectCA.ConfigurationSet": with(configureAuthority),
	})
}

// Signer is the part of the server that makes certificates. It checks no permissions.
type Signer interface {
	// Sign signs the key of a request. The leaf says what the certificate has.
	Sign(ctx context.Context, request []byte, leaf func(trustDomain string) ca.Leaf) (string, error)
	// SignAgent fails unless the server has auto_encrypt.allow_tls or auto_config.authorization.
	SignAgent(ctx context.Context, node, request string, dns, ips []string) (string, error)
	// Introduce checks the intro token of a new agent, and returns its settings by the keys of the configuration.
	Introduce(ctx context.Context, node, token string) (map[string]any, error)
	AllowsTLS() bool
	// ServerAuthorities sign for servers.
	ServerAuthorities() (pem []byte, verifyHostname bool)
}

// roots are those that proxies trust.
type roots struct {
	ActiveRootID, TrustDomain string
	Roots                     []*catalog.Root
	endpoint.QueryMeta
}

func (c *call) roots() (*roots, error) {
	if !c.config().Connect && !c.server.cfg.Guests {
		return nil, errors.New("Connect must be enabled in order to use this endpoint")
	}
	list, err := readList[*catalog.Root](c, &catalog.RootsQuery{})
	out := &roots{Roots: authority.WithChains(list), QueryMeta: c.Meta()}
	for _, r := range list {
		if r.Active {
			out.ActiveRootID, out.TrustDomain = r.ID, authority.TrustDomain(r.ExternalTrustDomain)
		}
	}
	return out, err
}

func configureAuthority(c *call, r *struct {
	Config struct {
		Provider                 string
		Config                   map[string]any
		State                    map[string]string
		ForceWithoutCrossSigning bool
	}
}) (any, error) {
	return c.Endpoint("PUT /v1/connect/ca/configuration", "", nil, r.Config)
}

// issued is a certificate. It is for a service, an agent, or a kind of gateways.
type issued struct {
	SerialNumber, CertPEM   string
	Service, ServiceURI     string
	Agent, AgentURI         string
	Kind, KindURI           string
	ValidAfter, ValidBefore time.Time
	catalog.RaftIndex
}

// signing is a request for a certificate, and its subject. Exactly one of Service, Agent and Kind is set.
type signing struct {
	issued
	pem string
	csr *x509.CertificateRequest
}

var (
	agentPath   = regexp.MustCompile(`^/agent/client/dc/([^/]+)/id/([^/]+)$`)
	gatewayPath = regexp.MustCompile(`^/gateway/mesh/dc/([^/]+)$`)
)

// parseSigning reads who a certificate is for. The authority writes its own trust domain into it.
func (c *call) parseSigning(text string) (*signing, error) {
	block, _ := pem.Decode([]byte(text))
	if block == nil {
		return nil, errors.New("no PEM-encoded data found in the CSR")
	}
	csr, err := x509.ParseCertificateRequest(block.Bytes)
	if err != nil {
		return nil, err
	}
	if len(csr.URIs) != 1 || csr.URIs[0].Scheme != "spiffe" {
		return nil, errors.New("a CSR must have one URI, which is a SPIFFE ID")
	}
	s, uri, datacenter := &signing{pem: text, csr: csr}, csr.URIs[0], ""
	if service, _ := authority.Identify(uri.String()); service != nil && service.Namespace == "default" {
		s.Service, datacenter = service.Name, service.Datacenter
	} else if m := agentPath.FindStringSubmatch(uri.Path); m != nil {
		s.Agent, datacenter = m[2], m[1]
	} else if m := gatewayPath.FindStringSubmatch(uri.Path); m != nil {
		s.Kind, datacenter = catalog.KindMeshGateway, m[1]
	} else {
		return nil, errors.New("SPIFFE ID in CSR must be a service, mesh-gateway, or agent ID")
	}
	if own := c.Datacenter(); datacenter != own || s.Service == "" && own != c.config().Datacenter {
		return nil, fmt.Errorf("SPIFFE ID in CSR from a different datacenter: %.64s, we are %s", datacenter,
			c.config().Datacenter)
	}
	return s, nil
}

type signRequest struct{ CSR string }

// errRateLimited has the words by which agents know that they should spread their requests.
var errRateLimited = errors.New("Rate limit reached, try again later")

func sign(c *call, r *signRequest) (any, error) {
	s, err := c.parseSigning(r.CSR)
	if err != nil {
		return nil, err
	}
	var cert string
	switch {
	case s.Agent != "":
		if err = c.mayBe(s.Agent); err == nil {
			cert, err = c.signAgent(s)
		}
	case s.Kind != "":
		if err = c.need(acl.Mesh, acl.Write, ""); err == nil {
			cert, err = c.server.cfg.Signer.Sign(c.Context(), []byte(s.pem), func(trustDomain string) ca.Leaf {
				uri := &url.URL{Scheme: "spiffe", Host: trustDomain, Path: s.csr.URIs[0].Path}
				return ca.Leaf{URIs: []*url.URL{uri}, Server: true, Client: true}
			})
		}
	default:
		var resp *wire.Response
		leaf := &wire.SignLeaf{Signing: &wire.Signing{Request: s.pem, Subject: s.Service}}
		if resp, err = c.Do(&wire.Request{Procedure: leaf}); err == nil {
			cert = resp.Reply.Certificate
		}
	}
	if errors.Is(err, authority.ErrRate) || err != nil && endpoint.StatusOf(err) == http.StatusTooManyRequests {
		return nil, errRateLimited
	}
	if err != nil {
		return nil, err
	}
	return c.issue(s, cert)
}

// mayBe tells why the caller may not have the certificate of a node.
func (c *call) mayBe(node string) error {
	if has := c.peer.node; has != "" && !strings.EqualFold(has, node+"."+c.Datacenter()) {
		return fmt.Errorf("Permission denied: the agent %s may only renew its own certificate", has)
	}
	return c.need(acl.Node, acl.Write, node)
}

func (c *call) signAgent(s *signing) (string, error) {
	var dns, ips []string
	for _, name := range s.csr.DNSNames {
		if name != "localhost" { // all get that, and its addresses
			dns = append(dns, name)
		}
	}
	for _, ip := range s.csr.IPAddresses {
		if text := ip.String(); text != "127.0.0.1" && text != "::1" {
			ips = append(ips, text)
		}
	}
	return c.server.cfg.Signer.SignAgent(c.Context(), s.Agent, s.pem, dns, ips)
}

// issue describes a certificate. An agent hands it to a proxy only if its index is above that of the last one, which
// may be from Consul's servers. So it gets a place in the log: a transaction without operations.
func (c *call) issue(s *signing, text string) (*issued, error) {
	cert, err := ca.Parse([]byte(text))
	if err != nil {
		return nil, err
	}
	result, err := c.Write(&catalog.TxnWrite{})
	if err != nil {
		return nil, err
	}
	out := s.issued
	out.SerialNumber, out.CertPEM = ca.Hex(cert.SerialNumber.Bytes()), text
	out.ValidAfter, out.ValidBefore = cert.NotBefore, cert.NotAfter
	out.CreateIndex, out.ModifyIndex = result.Index, result.Index
	switch uri := cert.URIs[0].String(); {
	case s.Agent != "":
		out.AgentURI = uri
	case s.Kind != "":
		out.KindURI = uri
	default:
		out.ServiceURI = uri
	}
	return &out, nil
}

// need returns nil if the caller has a permission.
func (c *call) need(kind acl.Resource, access acl.Access, name string) error {
	rights, err := c.Rights()
	if err != nil {
		return err
	}
	return rights.Need(kind, access, name)
}
