package vault

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"concord/ca"
)

// role is what the intermediate authority allows in certificates. It has Consul's name.
const role = "leaf-cert"

// certificate is the data in an answer of the PKI.
type certificate struct {
	Data struct {
		Certificate     string
		CSR             string
		ImportedIssuers []string `json:"imported_issuers"`
	}
}

func (c *certificate) pem() string { return strings.TrimSpace(c.Data.Certificate) + "\n" }

// Root returns the certificate at RootPKIPath, and makes what is missing: the mount, and a root as described. If that
// authority is below another one, services trust only what is below this one.
func (c *Client) Root(ctx context.Context, r ca.Root) (string, error) {
	if err := c.cfg.CheckRoot(); err != nil {
		return "", err
	}
	at := c.cfg.root()
	if err := c.ensure(ctx, at, r.Valid); err != nil {
		return "", err
	}
	var out certificate
	err := c.do(ctx, at, http.MethodGet, at.path+"/cert/ca", nil, &out)
	if status(err) != http.StatusBadRequest && err != nil { // 400: the mount has no certificate yet
		return "", err
	}
	if err != nil || strings.TrimSpace(out.Data.Certificate) == "" {
		if err := c.allow(ctx, at, r.Valid); err != nil {
			return "", err
		}
		kind := r.Key.WithDefaults()
		err = c.do(ctx, at, http.MethodPost, at.path+"/root/generate/internal", map[string]any{
			"common_name": r.CommonName, "exclude_cn_from_sans": true, "uri_sans": r.URI.String(), "ttl": seconds(r.Valid),
			"key_type": kind.Type, "key_bits": kind.Bits}, &out)
		if err != nil {
			return "", err
		}
	}
	return out.pem(), nil
}

// Request makes a key at IntermediatePKIPath and returns a request for its certificate.
func (c *Client) Request(ctx context.Context, name string, kind ca.KeyKind, valid time.Duration) (string, error) {
	at := c.cfg.intermediate()
	if err := c.ensure(ctx, at, valid); err != nil {
		return "", err
	}
	kind = kind.WithDefaults()
	var out certificate
	err := c.do(ctx, at, http.MethodPost, at.path+"/intermediate/generate/internal", map[string]any{"common_name": name,
		"exclude_cn_from_sans": true, "key_type": kind.Type, "key_bits": kind.Bits}, &out)
	return out.Data.CSR, err
}

// Install gives the certificate of a request to Vault. The result is the name of the authority that can sign now. The
// others of the mount stay, so that a server can use them until the cluster knows the new one.
func (c *Client) Install(ctx context.Context, cert string) (issuer string, err error) {
	at := c.cfg.intermediate()
	var out certificate
	err = c.do(ctx, at, http.MethodPost, at.path+"/intermediate/set-signed", map[string]any{"certificate": cert}, &out)
	switch {
	case err != nil:
		return "", err
	case len(out.Data.ImportedIssuers) == 0:
		return "", errors.New("Vault did not return the ID of the new issuer: Vault 1.11 or later is required")
	}
	return out.Data.ImportedIssuers[0], c.do(ctx, at, http.MethodPost, at.path+"/roles/"+role, map[string]any{
		"allow_any_name": true, "allow_ip_sans": true, "allow_localhost": true, "allowed_uri_sans": "spiffe://*",
		"enforce_hostnames": false, "require_cn": false, "use_csr_sans": false, "use_csr_common_name": false,
		"key_type": "any", "no_store": true,
		"key_usage": []string{"DigitalSignature", "KeyEncipherment"}}, nil)
}

// Sign makes a certificate for the key of a request. Only the leaf says what is in it.
func (c *Client) Sign(ctx context.Context, issuer string, request []byte, l ca.Leaf) ([]byte, error) {
	at := c.cfg.intermediate()
	var uris, ips []string
	for _, u := range l.URIs {
		uris = append(uris, strings.ReplaceAll(u.String(), ",", "%2C")) // or the name of a node could add a URI
	}
	for _, ip := range l.IPs {
		ips = append(ips, ip.String())
	}
	var out certificate
	err := c.do(ctx, at, http.MethodPost, at.path+"/issuer/"+issuer+"/sign/"+role, map[string]any{
		"csr": string(request), "common_name": l.CommonName, "exclude_cn_from_sans": true, "ttl": seconds(l.Valid),
		"alt_names": strings.Join(l.DNS, ","), "uri_sans": strings.Join(uris, ","), "ip_sans": strings.Join(ips, ",")}, &out)
	return []byte(out.pem()), err
}

// Delegate certifies the key of an authority below the root.
func (c *Client) Delegate(ctx context.Context, request []byte, name string, valid time.Duration) (string, error) {
	at := c.cfg.root()
	var out certificate
	err := c.do(ctx, at, http.MethodPost, at.path+"/root/sign-intermediate", map[string]any{"csr": string(request),
		"common_name": name, "exclude_cn_from_sans": true, "ttl": seconds(valid)}, &out)
	return out.pem(), err
}

// CrossSign certifies the key of another root.
func (c *Client) CrossSign(ctx context.Context, root []byte) (string, error) {
	at := c.cfg.root()
	var out certificate
	err := c.do(ctx, at, http.MethodPost, at.path+"/root/sign-self-issued", map[string]any{"certificate": string(root)},
		&out)
	return out.pem(), err
}

// ensure mounts a PKI if there is nothing at the path. Operators may do so themselves, with fewer rights for us.
func (c *Client) ensure(ctx context.Context, at mount, longest time.Duration) error {
	err := c.do(ctx, at, http.MethodGet, at.path+"/cert/ca", nil, nil)
	switch status(err) {
	case http.StatusBadRequest: // it has no certificate yet
		return nil
	case http.StatusNotFound, http.StatusForbidden: // the path is open to everyone if there is a PKI
	default:
		return err
	}
	return c.do(ctx, at, http.MethodPost, "sys/mounts/"+at.path, map[string]any{"type": "pki",
		"description": "certificates of a service mesh", "config": map[string]any{"max_lease_ttl": seconds(longest)}}, nil)
}

// allow lets a mount sign for a certain time. Vault's default is 32 days, and it shortens longer certificates without a
// word. If we lack the rights, the certificate ends early, and its owner has to notice that.
func (c *Client) allow(ctx context.Context, at mount, longest time.Duration) error {
	tune := "sys/mounts/" + at.path + "/tune"
	var now struct {
		Data struct {
			Max int64 `json:"max_lease_ttl"`
		}
	}
	err := c.do(ctx, at, http.MethodGet, tune, nil, &now)
	if err == nil && time.Duration(now.Data.Max)*time.Second >= longest {
		return nil
	}
	if err == nil || status(err) == http.StatusForbidden { // operators may let us write there, and not read
		err = c.do(ctx, at, http.MethodPost, tune, map[string]any{"max_lease_ttl": seconds(longest)}, nil)
	}
	if status(err) == http.StatusForbidden {
		return nil
	}
	return err
}

// status is that of Vault's refusal; 0: it was none.
func status(err error) int {
	var refusal *Refusal
	if errors.As(err, &refusal) {
		return refusal.Status
	}
	return 0
}

func seconds(d time.Duration) string { return fmt.Sprintf("%ds", int64(d/time.Second)) }
