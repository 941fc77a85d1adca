package vault

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"concord/internal/ca"
)

// A role says what the intermediate CA allows in certificates. Concord passes the names beside the request, whereas
// Consul has Vault take them from the request, so the two cannot use one role at the same time.
const (
	ownRole = "concord-leaf"
	// sharedRole is Consul's. Concord uses it too if a policy refuses ownRole.
	sharedRole = "leaf-cert"
)

// Consul is what is known of a Consul that has used this Vault. Its leader crashes if sharedRole has roleSettings.
type Consul uint8

const (
	// ConsulUnknown lets a new issuer overwrite sharedRole. If somebody changes the role back, it stays so.
	ConsulUnknown Consul = iota
	// ConsulMayRun lets nothing overwrite it.
	ConsulMayRun
	// ConsulReplaced lets it be overwritten whenever that is needed to sign.
	ConsulReplaced
)

func (c *Client) consul(ctx context.Context) Consul {
	if c.Consul == nil {
		return ConsulUnknown
	}
	return c.Consul(ctx)
}

// roleSettings are those of both roles.
var roleSettings = map[string]any{"allow_any_name": true, "allow_ip_sans": true, "allow_localhost": true,
	"allowed_uri_sans": "spiffe://*", "enforce_hostnames": false, "require_cn": false, "use_csr_sans": false,
	"use_csr_common_name": false, "key_type": "any", "no_store": true,
	"key_usage": []string{"DigitalSignature", "KeyEncipherment"}}

// Order is a certificate to sign. Only the leaf says what is in it.
type Order struct {
	Issuer  string
	Request []byte
	Leaf    ca.Leaf
}

// Sign makes a certificate, with the role that has passed the last Probe.
func (c *Client) Sign(ctx context.Context, o Order) ([]byte, error) {
	if role, known := c.role.Load().(string); known {
		cert, err := c.signAs(ctx, c.do, role, o)
		if role == ownRole || !errors.Is(err, errNames) {
			return cert, err
		}
	}
	return c.Probe(ctx, o)
}

// Probe is Sign that also chooses the role. It prefers ownRole, and writes sharedRole only with ConsulReplaced.
func (c *Client) Probe(ctx context.Context, o Order) ([]byte, error) {
	token, err := c.login(ctx)
	if err != nil {
		return nil, err
	}
	cert, err := c.chooseRole(ctx, o)
	if status(err) != http.StatusForbidden || c.cfg.AuthMethod == nil {
		return cert, err
	}
	// Vault refuses both roles, so it may have forgotten the token.
	if err := c.replace(ctx, token); err != nil {
		return nil, err
	}
	return c.chooseRole(ctx, o)
}

func (c *Client) chooseRole(ctx context.Context, o Order) ([]byte, error) {
	role := ownRole
	cert, err := c.signOrWrite(ctx, role, o)
	if status(err) != 0 {
		ownErr, forbidden := err, status(err) == http.StatusForbidden
		role = sharedRole
		if forbidden && c.consul(ctx) == ConsulReplaced {
			cert, err = c.signOrWrite(ctx, role, o)
		} else if cert, err = c.signAs(ctx, c.attempt, role, o); err != nil && !forbidden {
			err = ownErr
		}
	}
	if err == nil {
		c.role.Store(role)
	}
	return cert, err
}

// signOrWrite writes the role if that is missing, or if somebody has changed it.
func (c *Client) signOrWrite(ctx context.Context, role string, o Order) ([]byte, error) {
	cert, err := c.signAs(ctx, c.attempt, role, o)
	if status(err) != http.StatusBadRequest && !errors.Is(err, errNames) {
		return cert, err
	}
	if err := c.writeRole(ctx, c.attempt, role); err != nil {
		return nil, err
	}
	return c.signAs(ctx, c.attempt, role, o)
}

// provideRole gives a new issuer a role. It overwrites sharedRole only if the policy leaves no other way to sign. It
// creates a missing sharedRole in any case, because the policy may be narrowed later.
func (c *Client) provideRole(ctx context.Context, trial Order) error {
	_, err := c.signOrWrite(ctx, ownRole, trial)
	switch {
	case status(err) == http.StatusForbidden && c.consul(ctx) != ConsulMayRun:
		return c.writeRole(ctx, c.do, sharedRole)
	case err != nil && !refused(err):
		return err
	}
	if _, err := c.signAs(ctx, c.attempt, sharedRole, trial); lacksRole(err) {
		return unlessForbidden(c.writeRole(ctx, c.attempt, sharedRole))
	}
	return nil
}

// lacksRole goes by Vault's text, because a policy need not allow reading a role.
func lacksRole(err error) bool {
	var refusal *Refusal
	return errors.As(err, &refusal) && strings.Contains(strings.Join(refusal.Errors, ""), "unknown role")
}

func (c *Client) writeRole(ctx context.Context, send sender, role string) error {
	at := c.cfg.intermediate()
	return send(ctx, at, http.MethodPost, at.path+"/roles/"+role, roleSettings, nil)
}

var errNames = errors.New("Vault put other names into a certificate than were requested")

// signAs returns no certificate with other names than the order has. A role with Consul's settings would let the
// sender of a request choose them.
func (c *Client) signAs(ctx context.Context, send sender, role string, o Order) ([]byte, error) {
	at, l := c.cfg.intermediate(), &o.Leaf
	var uris, ips []string
	for _, u := range l.URIs {
		uris = append(uris, strings.ReplaceAll(u.String(), ",", "%2C")) // or the name of a node could add a URI
	}
	for _, ip := range l.IPs {
		ips = append(ips, ip.String())
	}
	var out certificate
	if err := send(ctx, at, http.MethodPost, at.path+"/issuer/"+o.Issuer+"/sign/"+role, map[string]any{
		"csr": string(o.Request), "common_name": l.CommonName, "exclude_cn_from_sans": true, "ttl": seconds(l.Valid),
		"alt_names": strings.Join(l.DNS, ","), "uri_sans": strings.Join(uris, ","), "ip_sans": strings.Join(ips, ",")},
		&out); err != nil {
		return nil, err
	}
	cert, err := ca.Parse([]byte(out.pem()))
	if err != nil {
		return nil, err
	}
	same := slices.EqualFunc(cert.URIs, uris, func(got *url.URL, want string) bool { return got.String() == want })
	for _, got := range cert.DNSNames {
		same = same && slices.ContainsFunc(l.DNS, func(want string) bool { return strings.EqualFold(got, want) })
	}
	for _, got := range cert.IPAddresses {
		same = same && slices.ContainsFunc(l.IPs, func(want netip.Addr) bool { return got.Equal(want.AsSlice()) })
	}
	if !same {
		return nil, fmt.Errorf("%w, because its role %s has been changed: let the token write %s/roles/%s and sign with "+
			"that role", errNames, role, at.path, ownRole)
	}
	return []byte(out.pem()), nil
}
