package command

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"strings"
	"time"

	"concord/agent/node/login"
	"concord/catalog"
	"concord/internal/text/escape"
)

// authMethodVerbs: https://developer.hashicorp.com/consul/commands/acl/auth-method
var authMethodVerbs = []verb{
	aclVerb("auth-method create", "Creates an auth method",
		"Creates an auth method, which exchanges external credentials for ACL tokens at login.",
		"-name=ci -type=jwt -config=@ci.json", createAuthMethod),
	aclVerb("auth-method read", "Shows an auth method", "Shows an auth method with its configuration.", "-name=ci",
		readAuthMethod),
	aclVerb("auth-method list", "Lists auth methods", "Lists all auth methods, without their configuration.", "",
		authMethods.list),
	aclVerb("auth-method update", "Updates an auth method", "Updates the fields that the flags set. Other fields keep "+
		"their values, unless -no-merge is given.", "-name=ci -max-token-ttl=1h", updateAuthMethod),
	aclVerb("auth-method delete", "Deletes an auth method", "Deletes an auth method and its binding rules, and revokes "+
		"all tokens that it issued.", "-name=ci", authMethods.remove),
}

var authMethods = &resource[catalog.AuthMethod]{kind: "auth-method", all: "auth-methods", print: (*output).authMethod,
	row: func(o *output, m *catalog.AuthMethod) string {
		return m.Name + ":\n" + lines("   ", 14, "Type", m.Type, "?DisplayName", m.DisplayName,
			"Description", m.Description) + o.indexes("   ", 14, m.RaftIndex)
	},
	pick: func(fs *flag.FlagSet) func(*call) (string, error) {
		name := fs.String("name", "", "Name of the auth method.")
		return func(*call) (string, error) {
			if *name == "" {
				return "", badUsage("Must specify the -name parameter")
			}
			return *name, nil
		}
	}}

func (o *output) authMethod(c *call, m *catalog.AuthMethod) error {
	ttl := ""
	if m.MaxTokenTTL > 0 {
		ttl = time.Duration(m.MaxTokenTTL).String()
	}
	text := lines("", 15, "Name", m.Name, "Type", m.Type, "?DisplayName", m.DisplayName, "Description", m.Description,
		"?MaxTokenTTL", ttl, "?TokenLocality", m.TokenLocality, "?TokenNameFormat", m.TokenNameFormat) +
		o.indexes("", 15, m.RaftIndex)
	var settings map[string]any
	if m.Config != "" {
		if err := json.Unmarshal([]byte(m.Config), &settings); err != nil {
			return err
		}
	}
	config, err := json.MarshalIndent(settings, "", "  ") // with the names in order
	if err != nil {
		return err
	}
	return o.print(c, m, text+"Config:\n"+escape.JSON(string(config)))
}

// authMethodFlags are the flags of verbs that write an auth method.
type authMethodFlags struct {
	output
	name, kind, displayName, description, locality, nameFormat string
	ttl                                                        time.Duration
	config                                                     string
	host, ca, jwt                                              string // of Kubernetes
}

func (f *authMethodFlags) flags(fs *flag.FlagSet) {
	f.output.flags(fs)
	fs.StringVar(&f.name, "name", "", "Name of the auth method.")
	fs.StringVar(&f.displayName, "display-name", "", "Name to display in the web UI.")
	fs.StringVar(&f.description, "description", "", "Description of the auth method.")
	fs.DurationVar(&f.ttl, "max-token-ttl", 0, "Time after which its tokens expire; 0: never.")
	fs.StringVar(&f.locality, "token-locality", "", "Scope of its tokens: local (this datacenter) or global.")
	fs.StringVar(&f.nameFormat, "token-name-format", "", "Template for the names and descriptions of its tokens.")
	fs.StringVar(&f.config, "config", "",
		"Configuration as a JSON object. Use @FILE for a file, or - for standard input.")
	fs.StringVar(&f.host, "kubernetes-host", "", "Address of the Kubernetes API server, for the type kubernetes.")
	fs.StringVar(&f.ca, "kubernetes-ca-cert", "", "CA certificate of the Kubernetes API server, as PEM or @FILE.")
	fs.StringVar(&f.jwt, "kubernetes-service-account-jwt", "",
		"JWT of a service account that may call the TokenReview API.")
}

// fill takes what the flags say into a method.
func (f *authMethodFlags) fill(c *call, m *catalog.AuthMethod) error {
	replace(map[*string]string{&m.DisplayName: f.displayName, &m.Description: f.description,
		&m.TokenLocality: f.locality, &m.TokenNameFormat: f.nameFormat})
	if f.ttl != 0 {
		m.MaxTokenTTL = catalog.TTL(f.ttl)
	}
	if f.config != "" {
		text, err := c.content(f.config)
		if err != nil {
			return fmt.Errorf("Error loading configuration file: %w", err)
		}
		var object map[string]any
		if err := json.Unmarshal([]byte(text), &object); err != nil {
			return fmt.Errorf("Error parsing JSON configuration file: %w", err)
		}
		m.Config = catalog.Settings(text)
	}
	return f.fillKubernetes(c, m)
}

func (f *authMethodFlags) fillKubernetes(c *call, m *catalog.AuthMethod) error {
	ca, err := c.content(f.ca)
	if err != nil && !strings.Contains(ca, "-----BEGIN ") { // comments may have any encoding
		return fmt.Errorf("Invalid Kubernetes CA certificate: %w", err)
	}
	given := map[string]string{"Host": f.host, "CACert": ca, "ServiceAccountJWT": f.jwt}
	settings := map[string]any{}
	if m.Config != "" {
		if err := json.Unmarshal([]byte(m.Config), &settings); err != nil {
			return err
		}
	}
	for name, value := range given {
		if value != "" {
			settings[name] = value
		}
	}
	if f.host+ca+f.jwt == "" {
		return nil
	}
	if m.Type != "kubernetes" {
		return errors.New("The flags -kubernetes-* are only for auth methods of the type kubernetes")
	}
	text, err := json.Marshal(settings)
	m.Config = catalog.Settings(text)
	return err
}

func (c *call) warnOfAudiences(m *catalog.AuthMethod) {
	if why := login.CheckAudiences(m); why != nil {
		c.ui.Warn("Warning: The auth method may not work: " + why.Error() + ".")
	}
}

func createAuthMethod(fs *flag.FlagSet) func(*call) error {
	var f authMethodFlags
	f.flags(fs)
	fs.StringVar(&f.kind, "type", "", "Type of the auth method: jwt, kubernetes or oidc.")
	return func(c *call) error {
		switch {
		case f.kind == "":
			return unset("Missing required '-type' flag")
		case f.name == "":
			return unset("Missing required '-name' flag")
		}
		m := &catalog.AuthMethod{Name: f.name, Type: f.kind}
		if err := errors.Join(f.check(), f.fill(c, m)); err != nil {
			return err
		}
		c.warnOfAudiences(m)
		return authMethods.create(c, &f.output, m)
	}
}

func readAuthMethod(fs *flag.FlagSet) func(*call) error {
	var o output
	o.flags(fs)
	pick := authMethods.pick(fs)
	return func(c *call) error {
		name, err := pick(c)
		if err != nil {
			return err
		}
		if err := o.check(); err != nil {
			return err
		}
		m, err := authMethods.find(c, "reading", name, "name", name)
		if err != nil {
			return err
		}
		return o.authMethod(c, m)
	}
}

func updateAuthMethod(fs *flag.FlagSet) func(*call) error {
	var f authMethodFlags
	f.flags(fs)
	alone := fs.Bool("no-merge", false, "Replace the whole auth method, instead of merging the flags into it.")
	return func(c *call) error {
		if f.name == "" {
			return badUsage("Cannot update an auth method without specifying the -name parameter")
		}
		if err := f.check(); err != nil {
			return err
		}
		c.readCurrent()
		m, err := authMethods.find(c, "when retrieving current", f.name, "name", f.name)
		if err != nil {
			return err
		}
		if *alone {
			m = &catalog.AuthMethod{Name: m.Name, Type: m.Type}
		} else {
			c.warnOfEmpty()
		}
		if err := f.fill(c, m); err != nil {
			return err
		}
		c.warnOfAudiences(m)
		return authMethods.update(c, &f.output, m.Name, m)
	}
}
