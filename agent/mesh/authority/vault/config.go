package vault

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
)

// Config says where Vault is, and how a server logs in. The fields have Consul's names.
type Config struct {
	Address   string
	Token     string
	Namespace string
	// RootPKIPath is the mount with the root. IntermediatePKIPath is the one whose key signs for services.
	RootPKIPath, IntermediatePKIPath string
	// RootPKINamespace and IntermediatePKINamespace are those of the mounts; empty: Namespace.
	RootPKINamespace, IntermediatePKINamespace string

	CAFile, CAPath, CertFile, KeyFile, TLSServerName string
	TLSSkipVerify                                    bool

	// AuthMethod gets a token, in place of Token.
	AuthMethod *AuthMethod
}

// AuthMethod is a way to get a token from Vault.
type AuthMethod struct {
	Type, MountPath string
	Params          map[string]any
}

// Names are those of all settings.
var Names = []string{"Address", "Token", "Namespace", "RootPKIPath", "IntermediatePKIPath", "RootPKINamespace",
	"IntermediatePKINamespace", "CAFile", "CAPath", "CertFile", "KeyFile", "TLSServerName", "TLSSkipVerify", "AuthMethod"}

// Check tells why the settings cannot work, in Consul's words where it has some.
func (c *Config) Check() error {
	u, err := url.Parse(c.Address)
	switch {
	case c.Token != "" && c.AuthMethod != nil:
		return errors.New("only one of Vault token or Vault auth method can be provided, but not both")
	case c.Token == "" && c.AuthMethod == nil:
		return errors.New("must provide a Vault token or configure a Vault auth method")
	case strings.Trim(c.IntermediatePKIPath, "/") == "":
		return errors.New("must provide a valid path for the intermediate PKI backend")
	case c.root() == c.intermediate():
		return errors.New("RootPKIPath and IntermediatePKIPath must differ")
	case err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https":
		return errors.New("Address must be the URL of Vault, such as https://vault.example:8200")
	case (c.CertFile == "") != (c.KeyFile == ""):
		return errors.New("CertFile and KeyFile must be given together")
	case c.AuthMethod != nil && logins[c.AuthMethod.Type].secrets == nil:
		return fmt.Errorf("Vault auth method %q is not supported: use kubernetes, approle or jwt", c.AuthMethod.Type)
	}
	return nil
}

// CheckRoot tells why the settings cannot work in a primary datacenter. A secondary needs no root.
func (c *Config) CheckRoot() error {
	if c.root().path == "" {
		return errors.New("must provide a valid path to a root PKI backend")
	}
	return nil
}

// SameKeys tells whether two configurations mean the same mounts, however the servers log in.
func (c *Config) SameKeys(other *Config) bool {
	return c.Address == other.Address && c.root() == other.root() && c.intermediate() == other.intermediate()
}

// mount is where a PKI is.
type mount struct{ namespace, path string }

func (c *Config) root() mount {
	return mount{cmp.Or(c.RootPKINamespace, c.Namespace), strings.Trim(c.RootPKIPath, "/")}
}

func (c *Config) intermediate() mount {
	return mount{cmp.Or(c.IntermediatePKINamespace, c.Namespace), strings.Trim(c.IntermediatePKIPath, "/")}
}

// tls is how the server talks to Vault.
func (c *Config) tls() (*tls.Config, error) {
	out := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: c.TLSServerName, InsecureSkipVerify: c.TLSSkipVerify}
	files := []string{}
	if c.CAPath != "" {
		entries, err := os.ReadDir(c.CAPath)
		if err != nil {
			return nil, fmt.Errorf("CAPath: %w", err)
		}
		for _, e := range entries {
			name := filepath.Join(c.CAPath, e.Name())
			if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() { // Kubernetes has links to folders there
				files = append(files, name)
			}
		}
	}
	if c.CAFile != "" {
		files = []string{c.CAFile} // it goes before the folder, as in Vault's own clients
	}
	for _, file := range files {
		text, err := readFile(file)
		if err != nil {
			return nil, err
		}
		if out.RootCAs == nil {
			out.RootCAs = x509.NewCertPool()
		}
		if !out.RootCAs.AppendCertsFromPEM([]byte(text)) {
			return nil, fmt.Errorf("%s has no certificate in PEM", file)
		}
	}
	if c.CertFile == "" {
		return out, nil
	}
	_, err := pair(c.CertFile, c.KeyFile)
	out.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { // it may be renewed
		return pair(c.CertFile, c.KeyFile)
	}
	return out, err
}
