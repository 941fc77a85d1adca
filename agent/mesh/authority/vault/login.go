package vault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"time"
)

// login is a way to log in.
type login struct {
	folder  string // of the given ones: where the files may be
	secrets []secret
}

// Allowed is what a server's own configuration lets logins read.
type Allowed struct {
	Files   []string
	Folders []string // in place of the given ones
}

func (l login) folders(own Allowed) []string {
	if len(own.Folders) > 0 {
		return own.Folders
	}
	return []string{filepath.Join(given[0], l.folder), filepath.Join(given[1], l.folder)}
}

// secret is a part of what Vault asks for. It is in the settings by its name, or in a file that they name.
type secret struct {
	name, file string
	usual      string // the file if the settings name none
	optional   bool
}

// logins are those of the authentication methods.
var logins = map[string]login{
	"kubernetes": {account, []secret{{name: "role"}, {name: "jwt", file: "token_path",
		usual: filepath.Join(given[0], account, "token")}}},
	"jwt": {"", []secret{{name: "role"}, {name: "jwt", file: "path"}}},
	"approle": {"", []secret{{name: "role_id", file: "role_id_file_path"},
		{name: "secret_id", file: "secret_id_file_path", optional: true}}},
}

// account is where Kubernetes puts the token of a pod.
const account = "kubernetes.io/serviceaccount"

func (m *AuthMethod) text(name string) string {
	text, _ := m.Params[name].(string)
	return text
}

// Files are those that the parameters name.
func (m *AuthMethod) Files() (out []string) {
	for _, s := range logins[m.Type].secrets {
		if file := m.text(s.file); file != "" {
			out = append(out, filepath.Clean(file))
		}
	}
	return out
}

// CheckFiles tells why a server would refuse to read a file for a login. It opens none.
func (m *AuthMethod) CheckFiles(own Allowed) error {
	way := logins[m.Type]
	for _, s := range way.secrets {
		if file := m.text(s.file); file != "" && m.text(s.name) == "" {
			if _, _, err := locate(filepath.Clean(file), way.folders(own), own.Files); err != nil {
				return fmt.Errorf("Vault auth method %s: %w", m.Type, err)
			}
		}
	}
	return nil
}

// body is what a login sends.
func (m *AuthMethod) body(own Allowed) (map[string]any, error) {
	out := map[string]any{}
	way := logins[m.Type]
	for _, s := range way.secrets {
		value, file := m.text(s.name), cmp.Or(m.text(s.file), s.usual)
		if value == "" && file != "" {
			var err error
			if value, err = readSecret(file, way.folders(own), own.Files); err != nil {
				return nil, fmt.Errorf("Vault auth method %s: %w", m.Type, err)
			}
		}
		switch {
		case value != "":
			out[s.name] = value
		case !s.optional || file != "":
			return nil, fmt.Errorf("Vault auth method %s: Params needs %q", m.Type, s.name)
		}
	}
	return out, nil
}

// session is a token that Vault accepts at present.
type session struct {
	token     string
	renewable bool
	renewAt   time.Time // zero: the token has no end
	life      int64     // in seconds, when it was renewed last
	whole     int64     // the longest of these lives
}

// grant is a token in Vault's answers.
type grant struct {
	ClientToken   string `json:"client_token"`
	LeaseDuration int64  `json:"lease_duration"`
	Renewable     bool   `json:"renewable"`
}

func newSession(token string, seconds int64, renewable bool) session {
	s := session{token: token, renewable: renewable, life: seconds, whole: seconds}
	if seconds > 0 {
		s.renewAt = time.Now().Add(time.Duration(seconds) * time.Second / 2)
	}
	return s
}

// renewRetry is the pause after Vault did not renew a token.
const renewRetry = 10 * time.Second

// login returns a token. It gets or renews one if that is due; the callers wait for the first of them.
func (c *Client) login(ctx context.Context) (string, error) {
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return "", ctx.Err()
	}
	s := &c.session
	if s.token != "" && (s.renewAt.IsZero() || time.Now().Before(s.renewAt)) {
		return s.token, nil
	}
	var err error
	if s.token != "" && s.renewable {
		var next session
		if next, err = c.renew(ctx, s.token); err == nil {
			return c.take(next), nil
		}
	}
	next, openErr := c.open(ctx)
	if openErr == nil {
		return c.take(next), nil
	}
	if s.token == "" {
		return "", openErr
	}
	s.renewAt = time.Now().Add(renewRetry) // the old one may still be good
	c.trouble = cmp.Or(err, openErr)
	return s.token, nil
}

// errEnding warns while there is time. Vault renews most tokens for a month only.
var errEnding = errors.New("the Vault token expires soon, and cannot be renewed much further: " +
	"configure the CA with a periodic token or an AuthMethod")

// take goes on with a token.
func (c *Client) take(next session) string {
	if next.token == c.session.token {
		next.whole = max(next.whole, c.session.whole)
		if c.cfg.AuthMethod == nil && next.life > 0 && next.life <= next.whole/2 {
			c.trouble = errEnding
		}
	}
	c.session = next
	return next.token
}

func (c *Client) renew(ctx context.Context, token string) (session, error) {
	var out struct{ Auth grant }
	err := c.send(ctx, token, c.cfg.Namespace, http.MethodPost, "auth/token/renew-self", map[string]any{}, &out)
	return newSession(token, out.Auth.LeaseDuration, out.Auth.Renewable), err
}

// open looks at the configured token, or gets one by the authentication method.
func (c *Client) open(ctx context.Context) (session, error) {
	m := c.cfg.AuthMethod
	if m == nil {
		var out struct {
			Data struct {
				TTL       int64
				Renewable bool
			}
		}
		err := c.send(ctx, c.cfg.Token, c.cfg.Namespace, http.MethodGet, "auth/token/lookup-self", nil, &out)
		return newSession(c.cfg.Token, out.Data.TTL, out.Data.Renewable), err
	}
	body, err := m.body(c.files)
	if err != nil {
		return session{}, err
	}
	var out struct{ Auth grant }
	path := "auth/" + cmp.Or(strings.Trim(m.MountPath, "/"), m.Type) + "/login"
	if err := c.send(ctx, "", c.cfg.Namespace, http.MethodPost, path, body, &out); err != nil {
		return session{}, err
	}
	if out.Auth.ClientToken == "" {
		return session{}, errors.New("the Vault login returned no token")
	}
	return newSession(out.Auth.ClientToken, out.Auth.LeaseDuration, out.Auth.Renewable), nil
}

// replace logs in again after Vault has refused a request. If that fails, the token stays, because Vault refuses a path
// that the policy lacks in the same way as an unknown token.
func (c *Client) replace(ctx context.Context, token string) error {
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if c.session.token != token {
		return nil
	}
	next, err := c.open(ctx)
	if err == nil {
		c.take(next)
	}
	return err
}

// Tend renews the token if that is due, and tells why it could not.
func (c *Client) Tend(ctx context.Context) error {
	if _, err := c.login(ctx); err != nil {
		return err
	}
	c.turn <- struct{}{}
	defer func() { <-c.turn }()
	err := c.trouble
	c.trouble = nil
	return err
}

// Due is the time until Tend has to renew the token, or the limit if that is shorter.
func (c *Client) Due(limit time.Duration) time.Duration {
	c.turn <- struct{}{}
	defer func() { <-c.turn }()
	if c.session.renewAt.IsZero() {
		return limit
	}
	return min(time.Until(c.session.renewAt), limit)
}
