package command

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"concord/internal/text/usertext"

	"github.com/google/uuid"

	"concord/agent/cli/client"
)

// loginVerbs: https://developer.hashicorp.com/consul/commands/login
var loginVerbs = []verb{
	{name: "login", usage: "[options]", synopsis: "Exchanges a credential for an ACL token", lenient: true,
		about: "Authenticates with an auth method, and writes the secret of the new token to a file that only the current " +
			"user can read. 'PROGRAM logout' revokes the token.",
		example: "login -method=ci -bearer-token-file=jwt -token-sink-file=token", setup: setupLogin},
	{name: "logout", usage: "[options]", synopsis: "Revokes an ACL token from login", lenient: true,
		about:   "Revokes the token that this command is called with. It must have been issued by login.",
		example: "logout -token-file=token",
		setup:   none(logout)},
}

// loginFlags are those of login.
type loginFlags struct {
	method, bearer, sink, kind, listen string
	meta                               pairs
}

func setupLogin(fs *flag.FlagSet) func(*call) error {
	f := loginFlags{meta: pairs{}}
	fs.StringVar(&f.method, "method", "", "Name of the auth method.")
	fs.StringVar(&f.bearer, "bearer-token-file", "", "File with the bearer token, such as a JWT, to authenticate with.")
	fs.StringVar(&f.sink, "token-sink-file", "", "File to write the secret of the new token to. Its directory is created.")
	fs.Var(f.meta, "meta", "Metadata for the description of the token, as key=value. Can be repeated.")
	fs.StringVar(&f.kind, "type", "", "Set to oidc to log in with a browser instead of -bearer-token-file.")
	fs.StringVar(&f.listen, "oidc-callback-listen-addr", "localhost:8550",
		"With -type=oidc: address to listen on for the browser's callback.")
	return f.login
}

func (f *loginFlags) login(c *call) error {
	browser := f.kind == "oidc" && f.bearer == ""
	switch {
	case f.method == "":
		return badUsage("Missing required '-method' flag")
	case f.sink == "":
		return badUsage("Missing required '-token-sink-file' flag")
	case f.bearer == "" && !browser:
		return badUsage("Missing required '-bearer-token-file' flag")
	}
	path, body := "/v1/acl/login", map[string]any{"AuthMethod": f.method}
	if len(f.meta) > 0 {
		body["Meta"] = f.meta
	}
	if browser {
		path = "/v1/acl/oidc/callback"
		if err := f.browse(c, body); err != nil {
			return fmt.Errorf("Error logging in: %w", err)
		}
	} else {
		c.warnOfIgnored("with -bearer-token-file", "oidc-callback-listen-addr")
		proof, err := usertext.ReadFile(f.bearer)
		if err != nil {
			return err
		}
		if body["BearerToken"] = strings.TrimSpace(string(proof)); body["BearerToken"] == "" {
			return fmt.Errorf("No bearer token found in %s", f.bearer)
		}
	}
	if err := os.MkdirAll(filepath.Dir(f.sink), 0o755); err != nil {
		return fmt.Errorf("Error writing token to file sink %q: %w", f.sink, err)
	}
	out, err := c.api.Do(http.MethodPost, path, nil, body)
	var token struct{ AccessorID, SecretID string }
	if err == nil {
		err = json.Unmarshal(out, &token)
	}
	if err != nil {
		return fmt.Errorf("Error logging in: %w", err)
	}
	if err := saveSecret(f.sink, token.SecretID); err != nil {
		return fmt.Errorf("Error writing token to file sink %q: %w", f.sink,
			errors.Join(err, c.revoke(token.AccessorID, token.SecretID)))
	}
	return nil
}

// revoke logs out a token whose secret nobody has got. Otherwise each retry would leave another one behind.
func (c *call) revoke(accessor, secret string) error {
	options := c.http
	options.Token, options.TokenFile = secret, ""
	api, err := client.New(options)
	if err == nil {
		_, err = api.Do(http.MethodPost, "/v1/acl/logout", nil, nil)
	}
	if err != nil {
		return fmt.Errorf("The new token was not revoked: %w\nDelete it with: %s", err,
			c.commandLine("acl token delete", "-accessor-id="+accessor))
	}
	return nil
}

// saveSecret replaces a file by one that only this user may read. A reader finds the old secret or the new one.
func saveSecret(path, secret string) error {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"*") // it has the mode 0600
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) // unless it has its name
	_, err = f.WriteString(secret)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}

// patience is how long a person has to log in with a browser.
const patience = 5 * time.Minute

// browse has a person log in with a browser, and adds what that brings back to the body.
func (f *loginFlags) browse(c *call, body map[string]any) error {
	back, err := net.Listen("tcp", f.listen)
	if err != nil {
		return fmt.Errorf("cannot listen for the OIDC callback: %w", err)
	}
	body["ClientNonce"] = uuid.NewString()
	out, err := c.api.Do(http.MethodPost, "/v1/acl/oidc/auth-url", nil, map[string]any{"AuthMethod": f.method,
		"RedirectURI": "http://" + f.listen + "/oidc/callback", "ClientNonce": body["ClientNonce"]})
	if err != nil {
		return errors.Join(err, back.Close())
	}
	var at struct{ AuthURL string }
	if err := json.Unmarshal(out, &at); err != nil {
		return errors.Join(err, back.Close())
	}
	c.ui.Output("Open this address in a browser to log in:\n\n    " + at.AuthURL + "\n")
	brought := make(chan url.Values, 1)
	server := &http.Server{ReadHeaderTimeout: 10 * time.Second, Handler: http.HandlerFunc(func(w http.ResponseWriter,
		r *http.Request) {
		if r.URL.Path != "/oidc/callback" {
			http.NotFound(w, r)
			return
		}
		fmt.Fprintln(w, "You can close this window and return to the command line.")
		select {
		case brought <- r.URL.Query():
		default:
		}
	})}
	go func() { _ = server.Serve(back) }()
	defer func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = server.Shutdown(ctx) // the browser gets its answer first
	}()
	select {
	case q := <-brought:
		if text := q.Get("error"); text != "" {
			return fmt.Errorf("the OIDC provider rejected the login: %s %s", text, q.Get("error_description"))
		}
		body["State"], body["Code"] = q.Get("state"), q.Get("code")
		return nil
	case <-time.After(patience):
		return errors.New("timed out waiting for the browser login")
	}
}

func logout(c *call) error {
	if _, err := c.api.Do(http.MethodPost, "/v1/acl/logout", nil, nil); err != nil {
		return fmt.Errorf("Error destroying token: %w", err)
	}
	return nil
}
