package entry

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// ServiceIntentions says which services may connect to the service that it is named after; "*" stands for all.
type ServiceIntentions struct {
	Head
	JWT     *JWTRequirement `json:",omitempty"`
	Sources []*Source
}

// Source says whether a service may connect.
type Source struct {
	Name        string
	Action      string        `json:",omitempty"` // "allow" or "deny"; empty: Permissions decide for each request
	Permissions []*Permission `json:",omitempty"`
	Precedence  int
	Type        string
	Description string `json:",omitempty"`
	Peer        string `json:",omitempty"`

	// The ID of the intention in the legacy API.
	LegacyID         string            `json:",omitempty"`
	LegacyMeta       map[string]string `json:",omitempty"`
	LegacyCreateTime *time.Time        `json:",omitempty"`
	LegacyUpdateTime *time.Time        `json:",omitempty"`
}

// Permission says whether requests of one form are allowed. The first one that fits counts.
type Permission struct {
	Action string
	HTTP   *HTTPPermission `json:",omitempty"`
	JWT    *JWTRequirement `json:",omitempty"`
}

// HTTPPermission is the form of requests.
type HTTPPermission struct {
	PathExact  string             `json:",omitempty"`
	PathPrefix string             `json:",omitempty"`
	PathRegex  string             `json:",omitempty"`
	Header     []HeaderPermission `json:",omitempty"`
	Methods    []string           `json:",omitempty"`
}

// HeaderPermission is the form of a header.
type HeaderPermission struct {
	Name       string
	Present    bool   `json:",omitempty"`
	Exact      string `json:",omitempty"`
	Prefix     string `json:",omitempty"`
	Suffix     string `json:",omitempty"`
	Contains   string `json:",omitempty"`
	Regex      string `json:",omitempty"`
	Invert     bool   `json:",omitempty"`
	IgnoreCase bool   `json:",omitempty"`
}

// JWTRequirement says which JSON Web Tokens a request needs.
type JWTRequirement struct {
	Providers []*JWTSource `json:",omitempty"`
}

// Asks tells whether it needs any. Without a provider it asks for nothing, as in Consul.
func (j *JWTRequirement) Asks() bool { return j != nil && len(j.Providers) > 0 }

// JWTSource names a jwt-provider entry, and what its tokens must say.
type JWTSource struct {
	Name         string      `json:",omitempty"`
	VerifyClaims []*JWTClaim `json:",omitempty"`
}

// JWTClaim is the value that the token must have at a path.
type JWTClaim struct {
	Path  []string `json:",omitempty"`
	Value string   `json:",omitempty"`
}

// Precedence orders intentions: the greatest one that concerns two services decides.
func Precedence(source, destination string) int {
	switch {
	case destination != wildcard && source != wildcard:
		return 9
	case destination != wildcard:
		return 8
	case source != wildcard:
		return 6
	}
	return 5
}

func (i *ServiceIntentions) complete() {
	i.Sources = slices.DeleteFunc(i.Sources, func(s *Source) bool { return s == nil })
	for _, s := range i.Sources {
		s.Type = cmp.Or(s.Type, "consul")
		s.Precedence = Precedence(s.Name, i.Name)
		for _, p := range s.Permissions {
			if p != nil && p.HTTP != nil {
				p.HTTP.Methods = upper(p.HTTP.Methods)
			}
		}
	}
	slices.SortStableFunc(i.Sources, func(a, b *Source) int { return b.Precedence - a.Precedence })
}

func upper(methods []string) []string {
	for i := range methods {
		methods[i] = strings.ToUpper(methods[i])
	}
	return methods
}

const partial = "wildcard character '*' cannot be used with partial values"

func (i *ServiceIntentions) check() error {
	switch {
	case partialWildcard(i.Name):
		return errors.New("Name: " + partial)
	case len(i.Sources) == 0:
		return errors.New("At least one source is required")
	}
	if err := i.JWT.check(); err != nil {
		return err
	}
	seen := map[string]bool{}
	for n, s := range i.Sources {
		if err := s.check(i.Name == wildcard); err != nil {
			return fmt.Errorf("Sources[%d].%w", n, err)
		}
		from := s.Peer + "\x00" + s.Name
		if seen[from] {
			return fmt.Errorf("Sources[%d] defines %q more than once", n, s.Name)
		}
		seen[from] = true
	}
	return nil
}

// maxDescription bounds what people write about an intention, in bytes.
const maxDescription = 512

func isAction(action string) bool { return action == "allow" || action == "deny" }

var errAction = errors.New("Action must be set to 'allow' or 'deny'")

func (s *Source) check(toAll bool) error {
	switch {
	case s.Name == "":
		return errors.New("Name is required")
	case partialWildcard(s.Name):
		return errors.New("Name: " + partial)
	case s.Peer == wildcard:
		return errors.New("Peer: cannot use wildcard '*' in peer")
	case s.Type != "consul":
		return errors.New("Type must be set to 'consul'")
	case len(s.Description) > maxDescription:
		return fmt.Errorf("Description exceeds maximum length %d", maxDescription)
	case len(s.Permissions) == 0 && !isAction(s.Action):
		return errAction
	case len(s.Permissions) == 0:
		return nil
	case toAll:
		return errors.New("Permissions cannot be specified on intentions with wildcarded destinations")
	case s.Action != "":
		return errors.New("Action must be omitted if Permissions are specified")
	}
	for i, p := range s.Permissions {
		if err := p.check(); err != nil {
			return fmt.Errorf("Permissions[%d].%w", i, err)
		}
	}
	return nil
}

func (p *Permission) check() error {
	switch {
	case p == nil || !isAction(p.Action):
		return errAction
	case p.HTTP == nil:
		return errors.New("HTTP is required")
	}
	if err := p.HTTP.check(); err != nil {
		return err
	}
	return p.JWT.check()
}

// methods are the ones of HTTP.
var methods = []string{"CONNECT", "DELETE", "GET", "HEAD", "OPTIONS", "PATCH", "POST", "PUT", "TRACE"}

func (h *HTTPPermission) check() error {
	if err := checkPaths("HTTP", "HTTP.", h.PathExact, h.PathPrefix, h.PathRegex); err != nil {
		return err
	}
	if h.PathExact+h.PathPrefix+h.PathRegex == "" && len(h.Header)+len(h.Methods) == 0 {
		return errors.New("HTTP should not be empty")
	}
	for i, header := range h.Header {
		if err := header.check(); err != nil {
			return fmt.Errorf("HTTP.Header[%d] %w", i, err)
		}
	}
	for i, m := range h.Methods {
		if !slices.Contains(methods, m) {
			return fmt.Errorf("HTTP.Methods contains an invalid method %q", m)
		}
		if slices.Contains(h.Methods[:i], m) {
			return fmt.Errorf("HTTP.Methods contains %q more than once", m)
		}
	}
	return nil
}

func (h *HeaderPermission) check() error {
	forms := count(h.Present, h.Exact != "", h.Prefix != "", h.Suffix != "", h.Contains != "", h.Regex != "")
	switch {
	case h.Name == "":
		return errors.New("missing required Name field")
	case forms != 1:
		return errors.New("should only contain one of Present, Exact, Prefix, Suffix, Contains, or Regex")
	case h.IgnoreCase && (h.Present || h.Regex != ""):
		return errors.New("should set one of Exact, Prefix, Suffix, or Contains when using IgnoreCase")
	}
	return nil
}

// count tells how many conditions hold.
func count(conditions ...bool) (n int) {
	for _, holds := range conditions {
		if holds {
			n++
		}
	}
	return n
}

// checkPaths checks a match by path. The errors begin with what has the paths, and with the prefix of its fields.
func checkPaths(what, field, exact, prefix, regex string) error {
	switch {
	case count(exact != "", prefix != "", regex != "") > 1:
		return fmt.Errorf("%s should only contain at most one of PathExact, PathPrefix, or PathRegex", what)
	case exact != "" && exact[0] != '/':
		return fmt.Errorf("%sPathExact doesn't start with '/': %q", field, exact)
	case prefix != "" && prefix[0] != '/':
		return fmt.Errorf("%sPathPrefix doesn't start with '/': %q", field, prefix)
	}
	return nil
}

func (j *JWTRequirement) check() error {
	if j == nil {
		return nil
	}
	var f Faults
	for _, p := range j.Providers {
		f.Add(p == nil || p.Name == "", "JWT provider name is required")
	}
	return f.Err()
}

// jwtProviders are the names of the jwt-provider entries that an entry needs.
func (i *ServiceIntentions) jwtProviders() (names []string) {
	add := func(j *JWTRequirement) {
		if j != nil {
			for _, p := range j.Providers {
				names = append(names, p.Name)
			}
		}
	}
	add(i.JWT)
	for _, s := range i.Sources {
		for _, p := range s.Permissions {
			add(p.JWT)
		}
	}
	return names
}

// permissions tells whether an intention looks at single requests.
func (i *ServiceIntentions) permissions() bool {
	return slices.ContainsFunc(i.Sources, func(s *Source) bool { return len(s.Permissions) > 0 })
}
