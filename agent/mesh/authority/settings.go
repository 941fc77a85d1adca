package authority

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"concord/agent/mesh/authority/vault"
	"concord/catalog"
	"concord/internal/ca"
	"concord/internal/text/decode"
)

// BuiltIn is the provider that keeps its key in the state of the cluster. It has Consul's name.
const BuiltIn = "consul"

// Vault is the provider whose keys are in HashiCorp's Vault.
const Vault = "vault"

// Providers are the names of all.
var Providers = []string{BuiltIn, Vault}

// Settings are those of a provider (connect.ca_config). They have Consul's names.
type Settings struct {
	LeafCertTTL, IntermediateCertTTL, RootCertTTL time.Duration

	PrivateKeyType string
	PrivateKeyBits int
	// PrivateKey and RootCert are those of an operator; empty: the provider makes them.
	PrivateKey, RootCert string

	// CSRMaxPerSecond and CSRMaxConcurrent bound what a server signs; 0: no limit.
	CSRMaxPerSecond  float64
	CSRMaxConcurrent int

	// Vault is set for that provider only.
	Vault *vault.Config `mapstructure:"-"`
	text  catalog.Settings
}

const year = 365 * ca.Day

// Default returns the settings of a new cluster.
func Default() Settings {
	return Settings{LeafCertTTL: 3 * ca.Day, IntermediateCertTTL: year, RootCertTTL: 10 * year, CSRMaxPerSecond: 50}
}

// shownDefaults are the defaults that Consul shows.
var shownDefaults = map[string]any{"LeafCertTTL": "72h", "IntermediateCertTTL": "8760h", "RootCertTTL": "87600h"}

// ClusterID is a setting that the first start may have, and that no provider gets.
const clusterID = "cluster_id"

// Initial are the settings of a new cluster with what its configuration says, and the ID that it has there.
func Initial(written map[string]any) (text catalog.Settings, cluster string) {
	all := maps.Clone(shownDefaults)
	for name, value := range written {
		if decode.SameKey(name, clusterID) {
			cluster, _ = value.(string)
			continue
		}
		all[consulsName(name)] = value
	}
	out, _ := json.Marshal(all) // it came from a file like JSON
	return catalog.Settings(out), cluster
}

// names are those of all settings.
var names = append([]string{"LeafCertTTL", "IntermediateCertTTL", "RootCertTTL", "PrivateKeyType", "PrivateKeyBits",
	"PrivateKey", "RootCert", "CSRMaxPerSecond", "CSRMaxConcurrent"}, vault.Names...)

// consulsName is the name of a setting as the API shows it.
func consulsName(name string) string {
	if i := slices.IndexFunc(names, func(n string) bool { return decode.SameKey(n, name) }); i >= 0 {
		return names[i]
	}
	return name
}

// UnknownProvider says that there is no provider of that name.
type UnknownProvider string

func (e UnknownProvider) Error() string { return fmt.Sprintf("unknown CA provider %q", string(e)) }

// ParseSettings reads the settings of a provider, and tells why they cannot work, in Consul's words. It also returns
// the names that mean nothing to the provider.
func ParseSettings(provider string, text catalog.Settings) (s Settings, unknown []string, err error) {
	if !slices.Contains(Providers, provider) {
		return s, nil, UnknownProvider(provider)
	}
	var written map[string]any
	if text != "" {
		if err := json.Unmarshal([]byte(text), &written); err != nil {
			return s, nil, fmt.Errorf("error decoding config: %w", err)
		}
	}
	s = Default()
	s.text = text
	if unknown, err = fill(written, &s); err == nil && provider == Vault {
		s.Vault = &vault.Config{}
		var others []string
		others, err = fill(written, s.Vault)
		unknown = slices.DeleteFunc(unknown, func(name string) bool { return !slices.Contains(others, name) })
	}
	if err != nil {
		return s, nil, fmt.Errorf("error decoding config: %w", err)
	}
	return s, unknown, s.check()
}

// loginFiles are those that a server's own configuration allows for logins at Vault.
func loginFiles(written map[string]any, tokenDirs string) (allowed vault.Allowed) {
	for dir := range strings.SplitSeq(tokenDirs, ",") {
		if dir = strings.TrimSpace(dir); dir != "" {
			allowed.Folders = append(allowed.Folders, dir)
		}
	}
	var own vault.Config
	if _, err := fill(written, &own); err == nil && own.AuthMethod != nil {
		allowed.Files = own.AuthMethod.Files()
	}
	return allowed
}

// CheckLogin tells why a server whose own configuration has these settings would refuse to log in at Vault.
func (s *Settings) CheckLogin(own map[string]any, tokenDirs string) error {
	if s.Vault == nil || s.Vault.AuthMethod == nil {
		return nil
	}
	return s.Vault.AuthMethod.CheckFiles(loginFiles(own, tokenDirs))
}

// fill fills in a struct, and returns the names that it does not have.
func fill(written map[string]any, to any) (unknown []string, err error) {
	keys, err := decode.Options{Weak: true, AnySpelling: true, Hooks: []decode.Hook{decode.Durations}}.Into(to, written)
	return keys.Unknown, err
}

func (s *Settings) kind() ca.KeyKind {
	return ca.KeyKind{Type: s.PrivateKeyType, Bits: s.PrivateKeyBits}
}

func (s *Settings) check() error {
	switch {
	case s.LeafCertTTL < time.Hour:
		return fmt.Errorf("leaf cert TTL must be greater or equal than %v", time.Hour)
	case s.LeafCertTTL > year:
		return fmt.Errorf("leaf cert TTL must be less than %v", year)
	case s.IntermediateCertTTL < 3*s.LeafCertTTL:
		return fmt.Errorf("Intermediate Cert TTL must be greater or equal than 3 * LeafCertTTL (>=%v).", 3*s.LeafCertTTL)
	case s.RootCertTTL <= s.IntermediateCertTTL:
		return fmt.Errorf("root cert TTL is set and is not greater than intermediate cert ttl. root cert ttl: %v, "+
			"intermediate cert ttl: %v", s.RootCertTTL, s.IntermediateCertTTL)
	case s.RootCert != "" && s.PrivateKey == "":
		return errors.New("must provide a private key when providing a root cert")
	case s.PrivateKey != "" && s.Vault != nil:
		return errors.New("the vault provider generates its own keys: omit PrivateKey and RootCert")
	case s.CSRMaxPerSecond < 0 || s.CSRMaxConcurrent < 0:
		return errors.New("CSRMaxPerSecond and CSRMaxConcurrent must not be negative: 0 is no limit")
	}
	if err := s.kind().Check(); err != nil || s.Vault == nil {
		return err
	}
	return s.Vault.Check()
}

// CheckPrimary tells why the settings cannot work in a primary datacenter, which also has the root.
func (s *Settings) CheckPrimary() error {
	if s.Vault == nil {
		return nil
	}
	return s.Vault.CheckRoot()
}

var errMoved = errors.New("Vault's address or TLS settings would change: " +
	"send the actual secrets in place of the hidden ones")

// keepSecrets puts the secrets back that the API has hidden, so that a client can send back what it got. They go to no
// other Vault, where the client could read them.
func keepSecrets(next, current catalog.Settings) (catalog.Settings, error) {
	if !strings.Contains(string(next), catalog.Hidden[1:len(catalog.Hidden)-1]) { // JSON may escape the brackets
		return next, nil
	}
	var to, from map[string]any
	if json.Unmarshal([]byte(next), &to) != nil || json.Unmarshal([]byte(current), &from) != nil {
		return next, nil
	}
	for _, name := range []string{"Address", "CAFile", "CAPath", "TLSServerName", "TLSSkipVerify"} {
		if !reflect.DeepEqual(setting(to, name), setting(from, name)) {
			return "", errMoved
		}
	}
	restore(to, from)
	out, _ := json.Marshal(to)
	return catalog.Settings(out), nil
}

// setting is the value of a setting, however its name is written.
func setting(all map[string]any, name string) any {
	for key, value := range all {
		if decode.SameKey(key, name) {
			return value
		}
	}
	return nil
}

func restore(to, from map[string]any) {
	for name, value := range to {
		for old, secret := range from {
			if !decode.SameKey(name, old) {
				continue
			}
			inner, _ := value.(map[string]any)
			if known, ok := secret.(map[string]any); ok && inner != nil {
				restore(inner, known)
			} else if value == catalog.Hidden {
				to[name] = secret
			}
		}
	}
}
