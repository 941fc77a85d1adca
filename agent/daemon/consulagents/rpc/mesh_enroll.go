package rpc

import (
	"cmp"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/go-hclog"

	"concord/agent/daemon/consulagents/pb"
	"concord/catalog"
	"concord/transport/certs"
)

const autoConfig = "AutoConfig.InitialConfiguration"

// Agents without a certificate ask for one. They renew it with ConnectCA.Sign.
func init() {
	servesGuests(map[string]method{"AutoEncrypt.Sign": with(enroll), autoConfig: with(introduce)})
}

// enrollment is all that an agent needs for TLS.
type enrollment struct {
	IssuedCert           *issued
	ConnectCARoots       *roots
	ManualCARoots        []string
	VerifyServerHostname bool
}

// parseEnrolling reads the request of a new agent.
func (c *call) parseEnrolling(datacenter, csr string) (*signing, error) {
	if own := c.config().Datacenter; datacenter != own {
		return nil, fmt.Errorf("mismatched datacenter (client_dc='%.64s' server_dc='%s'); "+
			"check client has same datacenter set as servers", datacenter, own)
	}
	s, err := c.parseSigning(csr)
	if err == nil && s.Agent == "" {
		err = errors.New("SPIFFE ID in CSR must be an agent ID: without a certificate an agent only gets its own")
	}
	return s, err
}

func enroll(c *call, r *signRequest) (any, error) {
	if !c.server.cfg.Signer.AllowsTLS() {
		return nil, certs.ErrNoEnrolling
	}
	s, err := c.parseEnrolling(c.Datacenter(), r.CSR)
	if err == nil {
		err = c.mayBe(s.Agent)
	}
	if err != nil {
		return nil, err
	}
	return c.enrollment(s)
}

func (c *call) enrollment(s *signing) (*enrollment, error) {
	cert, err := c.signAgent(s)
	if err != nil {
		return nil, err
	}
	e := &enrollment{}
	if e.IssuedCert, err = c.issue(s, cert); err != nil {
		return nil, err
	}
	c.again(0, 0) // a guest does not wait
	if e.ConnectCARoots, err = c.roots(); err != nil {
		return nil, err
	}
	var all []byte
	all, e.VerifyServerHostname = c.server.cfg.Signer.ServerAuthorities()
	for block, rest := pem.Decode(all); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			e.ManualCARoots = append(e.ManualCARoots, string(pem.EncodeToMemory(block)))
		}
	}
	c.server.log.Tell(hclog.Info, "signed", "agent: signed a certificate", "from", c.peer.conn.RemoteAddr().String(),
		"node", s.Agent)
	return e, nil
}

// introduce gives a new agent its settings, too. Question and answer are protocol buffers inside a string.
func introduce(c *call, packed *[]byte) (any, error) {
	r := pb.Fields(*packed)
	if !r.Valid() {
		return nil, badArguments(errors.New("not a valid protobuf message"))
	}
	node := r.Text(2)
	s, err := c.parseEnrolling(r.Text(1), r.Text(7))
	switch {
	case err != nil:
		return nil, err
	case s.Agent != node:
		return nil, errors.New("Spiffe ID agent name of the certificate signing request is not for the correct node")
	case r.Text(4) != "" || r.Text(8) != "" && r.Text(8) != "default":
		return nil, errors.New("Segments and partitions are Consul Enterprise features")
	}
	told, err := c.server.cfg.Signer.Introduce(c.Context(), node, r.Text(5))
	if err != nil {
		return nil, err
	}
	e, err := c.enrollment(s)
	if err != nil {
		return nil, err
	}
	config := pb.Fields{}.WithText(1, c.Datacenter()).WithText(2, c.config().PrimaryDatacenter).WithText(3, node)
	config = settings(told).append(config, e.VerifyServerHostname)
	return []byte(pb.Fields{}.With(1, config).With(2, e.ConnectCARoots.encode()).With(3, e.IssuedCert.encode()).
		WithTexts(4, e.ManualCARoots...)), nil
}

// settings are those for a new agent, by the keys of the configuration. They lack those that have their default.
type settings map[string]any

func (s settings) text(key string) string {
	if v := s[key]; v != nil {
		return fmt.Sprint(v)
	}
	return ""
}

func (s settings) on(key string) bool  { return s.text(key) == "true" }
func (s settings) off(key string) bool { return s.text(key) == "false" }

func (s settings) ofTLS(key string) string {
	return cmp.Or(s.text("tls.internal_rpc."+key), s.text("tls.defaults."+key))
}

// append completes a Config.
func (s settings) append(config pb.Fields, verifyHostname bool) pb.Fields {
	acl := pb.Fields{}.WithBool(1, s.on("acl.enabled")).WithText(2, s.text("acl.policy_ttl")).
		WithText(3, s.text("acl.role_ttl")).WithText(4, s.text("acl.token_ttl")).WithText(5, s.text("acl.down_policy")).
		WithText(6, s.text("acl.default_policy")).WithBool(7, s.on("acl.enable_key_list_policy")).
		With(8, pb.Fields{}.WithText(5, s.text("acl.tokens.agent"))).WithBool(10, s.on("acl.enable_token_persistence"))
	servers, _ := s["retry_join"].([]string)
	gossip := pb.Fields{}.WithTexts(2, servers...)
	if key := s.text("encrypt"); key != "" {
		gossip = gossip.With(1, pb.Fields{}.WithText(1, key).WithBool(2, !s.off("encrypt_verify_incoming")).
			WithBool(3, !s.off("encrypt_verify_outgoing")))
	}
	// All agents read versions in their old form.
	version := strings.Replace(cmp.Or(s.ofTLS("tls_min_version"), "tls12"), "TLSv1_", "tls1", 1)
	tls := pb.Fields{}.WithBool(1, true).WithBool(2, verifyHostname).WithText(3, s.ofTLS("tls_cipher_suites")).
		WithText(4, version)
	return config.With(5, acl).With(7, gossip).With(8, tls)
}

func encodeIndexes(r catalog.RaftIndex) pb.Fields {
	return pb.Fields{}.WithUint(1, r.CreateIndex).WithUint(2, r.ModifyIndex)
}

func (all *roots) encode() pb.Fields {
	f := pb.Fields{}.WithText(1, all.ActiveRootID).WithText(2, all.TrustDomain).
		With(4, pb.Fields{}.WithUint(1, all.Index))
	for _, r := range all.Roots {
		f = f.With(3, pb.Fields{}.WithText(1, r.ID).WithText(2, r.Name).WithUint(3, r.SerialNumber).
			WithText(4, r.SigningKeyID).WithText(5, r.ExternalTrustDomain).WithTime(6, r.NotBefore).WithTime(7, r.NotAfter).
			WithText(8, r.RootCert).WithTexts(9, r.IntermediateCerts...).WithBool(12, r.Active).WithTime(13, r.RotatedOutAt).
			WithText(14, r.PrivateKeyType).WithInt(15, r.PrivateKeyBits).With(16, encodeIndexes(r.RaftIndex)))
	}
	return f
}

func (i *issued) encode() pb.Fields {
	return pb.Fields{}.WithText(1, i.SerialNumber).WithText(2, i.CertPEM).WithText(6, i.Agent).WithText(7, i.AgentURI).
		WithTime(8, i.ValidAfter).WithTime(9, i.ValidBefore).With(11, encodeIndexes(i.RaftIndex))
}
