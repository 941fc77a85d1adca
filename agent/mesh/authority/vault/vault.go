// Package vault signs certificates with the PKI of HashiCorp's Vault, or of a server with the same API. The keys never
// leave that server.
package vault

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"concord/agent/internal/webclient"
	"concord/transport/network"
)

// Client talks to one Vault. It is safe for concurrent use.
type Client struct {
	// Consul tells whether sharedRole may be overwritten; nil: always ConsulUnknown. Set it before the first request.
	Consul func(context.Context) Consul

	cfg   Config
	files Allowed
	http  *http.Client

	role    atomic.Value // string: see Probe
	pending atomic.Pointer[request]

	turn    chan struct{} // held by the one who uses what follows
	session session
	trouble error // why the token was not renewed
}

const (
	// timeout bounds one request to Vault.
	timeout = 8 * time.Second
	// maxAnswer bounds what Vault may answer.
	maxAnswer = 1 << 20
	maxConns  = 16
)

// New returns a client. It does not connect yet.
func New(n network.Network, c Config, files Allowed) (*Client, error) {
	if err := c.Check(); err != nil {
		return nil, err
	}
	config, err := c.tls()
	if err != nil {
		return nil, err
	}
	transport := webclient.Transport(network.Dialer{Network: n}.DialContext, config)
	transport.MaxConnsPerHost, transport.MaxIdleConnsPerHost = maxConns, maxConns
	return &Client{cfg: c, files: files, turn: make(chan struct{}, 1), http: &http.Client{Transport: transport,
		Timeout: timeout, CheckRedirect: sameSafety}}, nil
}

// Close ends the connections that nobody uses.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// sameSafety follows a standby server to the active one, but never with the token in the clear.
func sameSafety(next *http.Request, before []*http.Request) error {
	if len(before) > 2 {
		return errors.New("Vault redirects too often")
	}
	if before[0].URL.Scheme == "https" && next.URL.Scheme != "https" {
		return errors.New("Vault redirects to an address without TLS")
	}
	return nil
}

// Refusal is an error that Vault answered with.
type Refusal struct {
	Status int
	Path   string
	Errors []string
}

func (e *Refusal) Error() string {
	return fmt.Sprintf("Vault refuses %s: %s", e.Path, cmp.Or(strings.Join(e.Errors, "; "), http.StatusText(e.Status)))
}

// do sends a request about a mount, with a token. It logs in again if Vault may have forgotten the token.
func (c *Client) do(ctx context.Context, at mount, method, path string, body, out any) error {
	token, err := c.login(ctx)
	if err != nil {
		return err
	}
	err = c.send(ctx, token, at.namespace, method, path, body, out)
	if status(err) != http.StatusForbidden || c.cfg.AuthMethod == nil {
		return err
	}
	if err := c.replace(ctx, token); err != nil {
		return err
	}
	return c.attempt(ctx, at, method, path, body, out)
}

// attempt is do for a request that the policy may well refuse. A refusal causes no login, because each login leaves a
// token in Vault, and may use up a secret ID.
func (c *Client) attempt(ctx context.Context, at mount, method, path string, body, out any) error {
	token, err := c.login(ctx)
	if err != nil {
		return err
	}
	return c.send(ctx, token, at.namespace, method, path, body, out)
}

// sender is do or attempt.
type sender func(ctx context.Context, at mount, method, path string, body, out any) error

// send sends one request. No error has the token or the body.
func (c *Client) send(ctx context.Context, token, namespace, method, path string, body, out any) error {
	var text []byte
	if body != nil {
		var err error
		if text, err = json.Marshal(body); err != nil {
			return err
		}
	}
	url := strings.TrimRight(c.cfg.Address, "/") + "/v1/" + path
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(text))
	if err != nil {
		return err
	}
	req.Header.Set("X-Vault-Request", "true")
	if token != "" {
		req.Header.Set("X-Vault-Token", token)
	}
	if namespace != "" {
		req.Header.Set("X-Vault-Namespace", namespace)
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return fmt.Errorf("cannot reach Vault: %w", err)
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	switch {
	case err != nil:
		return fmt.Errorf("Vault's response was truncated: %w", err)
	case resp.StatusCode >= http.StatusMultipleChoices:
		refusal := &Refusal{Status: resp.StatusCode, Path: path}
		if json.Unmarshal(answer, refusal) != nil {
			refusal.Errors = nil // a proxy may have answered
		}
		return refusal
	case out == nil || len(answer) == 0:
		return nil
	}
	if err := json.Unmarshal(answer, out); err != nil {
		return fmt.Errorf("Vault's response to %s is not JSON: %w", path, err)
	}
	return nil
}
