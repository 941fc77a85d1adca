package vault

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"concord/internal/ca"
)

// certificate is the data in an answer of the PKI.
type certificate struct {
	Data struct {
		Certificate     string
		CSR             string
		ImportedIssuers []string          `json:"imported_issuers"`
		Mapping         map[string]string // the key of each issuer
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
	root, err := c.CurrentRoot(ctx)
	if root != "" || err != nil {
		return root, err
	}
	if err := c.allow(ctx, at, r.Valid); err != nil {
		return "", err
	}
	kind := r.Key.WithDefaults()
	var out certificate
	err = c.do(ctx, at, http.MethodPost, at.path+"/root/generate/internal", map[string]any{
		"common_name": r.CommonName, "exclude_cn_from_sans": true, "uri_sans": r.URI.String(), "ttl": seconds(r.Valid),
		"key_type": kind.Type, "key_bits": kind.Bits}, &out)
	return out.pem(), err
}

// CurrentRoot is the certificate of the default issuer at RootPKIPath; empty: the mount has none yet.
func (c *Client) CurrentRoot(ctx context.Context) (string, error) {
	at := c.cfg.root()
	var out certificate
	err := c.do(ctx, at, http.MethodGet, at.path+"/cert/ca", nil, &out)
	if status(err) == http.StatusBadRequest || err == nil && strings.TrimSpace(out.Data.Certificate) == "" {
		return "", nil
	}
	return out.pem(), err
}

// request asks for the certificate of a key in Vault.
type request struct {
	kind ca.KeyKind
	pem  string
}

// Request returns a request for the certificate of a new key at IntermediatePKIPath. Until Install has used that key,
// it returns the same request, so that retries do not fill the mount with keys.
func (c *Client) Request(ctx context.Context, name string, kind ca.KeyKind, valid time.Duration) (string, error) {
	at := c.cfg.intermediate()
	if err := c.ensure(ctx, at, valid); err != nil {
		return "", err
	}
	// Install deals with a refusal.
	if err := c.writeRole(ctx, c.attempt, ownRole); err != nil && !refused(err) {
		return "", err
	}
	kind = kind.WithDefaults()
	if r := c.pending.Load(); r != nil && r.kind == kind {
		return r.pem, nil
	}
	var out certificate
	err := c.do(ctx, at, http.MethodPost, at.path+"/intermediate/generate/internal", map[string]any{"common_name": name,
		"exclude_cn_from_sans": true, "key_type": kind.Type, "key_bits": kind.Bits}, &out)
	if err == nil {
		c.pending.Store(&request{kind, out.Data.CSR})
	}
	return out.Data.CSR, err
}

// Install gives the certificate of a request to Vault, and returns the new issuer. The trial needs no issuer. The
// mount's other issuers stay, so that a server can use them until the cluster knows the new one.
func (c *Client) Install(ctx context.Context, cert string, trial Order) (issuer string, err error) {
	at := c.cfg.intermediate()
	// Consul signs with the mount's default issuer, which Vault can be set to replace at each import.
	followed, err := c.followLatest(ctx, false)
	if err != nil {
		return "", err
	}
	var out certificate
	err = c.do(ctx, at, http.MethodPost, at.path+"/intermediate/set-signed", map[string]any{"certificate": cert}, &out)
	if err == nil {
		c.pending.Store(nil)
	}
	if followed {
		_, undoErr := c.followLatest(context.WithoutCancel(ctx), true)
		err = errors.Join(err, undoErr)
	}
	switch {
	case err != nil:
		return "", err
	case len(out.Data.ImportedIssuers) == 0:
		return "", errors.New("Vault did not return the ID of the new issuer: Vault 1.11 or later is required")
	}
	trial.Issuer = out.Data.ImportedIssuers[0]
	if key, listed := out.Data.Mapping[trial.Issuer]; listed && key == "" {
		return "", errors.New("the key of the new intermediate certificate was deleted in Vault: try again")
	}
	// Without a role the issuer is still as good as the last one, and a retry would only add another.
	return trial.Issuer, unlessForbidden(c.provideRole(ctx, trial))
}

// followLatest sets default_follows_latest_issuer at the intermediate mount, if that has a default issuer and the
// policy allows it. It tells whether the setting has changed.
func (c *Client) followLatest(ctx context.Context, on bool) (changed bool, err error) {
	at := c.cfg.intermediate()
	var config struct {
		Data struct {
			Default string `json:"default"`
			Follows bool   `json:"default_follows_latest_issuer"`
		}
	}
	err = c.attempt(ctx, at, http.MethodGet, at.path+"/config/issuers", nil, &config)
	if err == nil && config.Data.Default != "" && config.Data.Follows != on {
		config.Data.Follows = on
		err = c.attempt(ctx, at, http.MethodPost, at.path+"/config/issuers", config.Data, nil)
		changed = err == nil
	}
	if refused(err) {
		err = nil
	}
	return changed, err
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
	return unlessForbidden(err)
}

// refused tells that Vault has turned a request down, so that a retry would not help.
func refused(err error) bool {
	return status(err)/100 == 4 && status(err) != http.StatusTooManyRequests
}

func unlessForbidden(err error) error {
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
