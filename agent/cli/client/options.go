package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"concord/internal/text/bundle"
	"concord/internal/text/usertext"
	"concord/transport/network"
)

// Options say which agent to talk to, and how. Empty ones come from the environment, under Consul's names.
type Options struct {
	Addr                  string // host:port, or a URL with http, https or unix
	Token, TokenFile      string
	Auth                  string // user:password for a proxy before the agent
	SSL                   bool   // use https if the address does not say
	CAFile, CAPath        string
	ClientCert, ClientKey string
	ServerName            string
	SkipVerify            bool
	Datacenter            string
	Namespace, Partition  string // of Consul Enterprise: the agent decides about them
	Stale                 bool

	// Network leads to the agent; nil: the operating system.
	Network network.Network

	problem error
}

// Flags defines the flags of every command that talks to an agent.
func (o *Options) Flags(fs *flag.FlagSet) {
	fs.StringVar(&o.Addr, "http-addr", "",
		"Address of the agent, as host:port or a URL; by default CONSUL_HTTP_ADDR, or else 127.0.0.1:8500.")
	fs.StringVar(&o.Token, "token", "", "ACL token; by default CONSUL_HTTP_TOKEN.")
	fs.StringVar(&o.TokenFile, "token-file", "", "File with the ACL token; by default CONSUL_HTTP_TOKEN_FILE.")
	fs.StringVar(&o.CAFile, "ca-file", "", "File with the trusted CA certificates; by default CONSUL_CACERT.")
	fs.StringVar(&o.CAPath, "ca-path", "", "Directory with the trusted CA certificates; by default CONSUL_CAPATH.")
	fs.StringVar(&o.ClientCert, "client-cert", "",
		"File with a client certificate, for mTLS; by default CONSUL_CLIENT_CERT.")
	fs.StringVar(&o.ClientKey, "client-key", "",
		"File with the private key of the client certificate; by default CONSUL_CLIENT_KEY.")
	fs.StringVar(&o.ServerName, "tls-server-name", "",
		"Name expected in the agent's certificate; by default CONSUL_TLS_SERVER_NAME.")
	fs.StringVar(&o.Datacenter, "datacenter", "", "Datacenter to send the request to; by default that of the agent.")
	fs.StringVar(&o.Namespace, "namespace", "", "Consul Enterprise only.")
	fs.StringVar(&o.Partition, "partition", "", "Consul Enterprise only.")
	fs.BoolVar(&o.Stale, "stale", false, "Allow stale reads, which any server can serve, even without a leader.")
}

func (o Options) withEnvironment() Options {
	for _, v := range []struct {
		to   *string
		name string
		// flag says the same in another way. If it is given, this variable must not win over it.
		flag string
	}{
		{&o.Addr, "CONSUL_HTTP_ADDR", ""}, {&o.Auth, "CONSUL_HTTP_AUTH", ""},
		{&o.Token, "CONSUL_HTTP_TOKEN", ""}, {&o.TokenFile, "CONSUL_HTTP_TOKEN_FILE", o.Token},
		{&o.CAFile, "CONSUL_CACERT", o.CAPath}, {&o.CAPath, "CONSUL_CAPATH", o.CAFile},
		{&o.ClientCert, "CONSUL_CLIENT_CERT", ""}, {&o.ClientKey, "CONSUL_CLIENT_KEY", ""},
		{&o.ServerName, "CONSUL_TLS_SERVER_NAME", ""}, {&o.Namespace, "CONSUL_NAMESPACE", ""},
		{&o.Partition, "CONSUL_PARTITION", ""},
	} {
		if *v.to == "" && v.flag == "" {
			*v.to = os.Getenv(v.name)
		}
	}
	// Refuse a value that is no boolean: taking it for "false" would send a token in clear text.
	boolean := func(name string, def bool) bool {
		text := os.Getenv(name)
		if text == "" {
			return def
		}
		v, err := strconv.ParseBool(text)
		if err != nil {
			o.problem = errors.Join(o.problem, fmt.Errorf("could not parse %s: %q is neither true nor false", name, text))
		}
		return v
	}
	o.SSL = o.SSL || boolean("CONSUL_HTTP_SSL", false)
	o.SkipVerify = o.SkipVerify || !boolean("CONSUL_HTTP_SSL_VERIFY", true)
	return o
}

type dialer func(ctx context.Context, network, addr string) (net.Conn, error)

// address is the beginning of requests' URLs, with the dialer for them.
func (o Options) address() (string, dialer, error) {
	if o.problem != nil {
		return "", nil, o.problem
	}
	scheme, rest, given := strings.Cut(cmp.Or(o.Addr, "127.0.0.1:8500"), "://")
	if !given {
		scheme, rest = map[bool]string{true: "https", false: "http"}[o.SSL], scheme
	}
	switch scheme {
	case "http", "https":
		if o.SSL {
			scheme = "https"
		}
		d := network.Dialer{Network: o.Network, Timeout: 30 * time.Second}
		return scheme + "://" + strings.TrimSuffix(rest, "/"), d.DialContext, nil
	case "unix":
		return "http://localhost", func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", rest)
		}, nil
	}
	return "", nil, fmt.Errorf("Unknown protocol scheme: %s", scheme)
}

// token is that in the file, or the given one if there is no file or nothing in it.
func (o Options) token() (string, error) {
	if o.TokenFile == "" {
		return o.Token, nil
	}
	text, err := usertext.ReadFile(o.TokenFile)
	if err != nil {
		return "", fmt.Errorf("Error loading token file %s : %w", o.TokenFile, err)
	}
	token := strings.TrimSpace(string(text))
	if strings.Contains(token, "\n") {
		return "", fmt.Errorf("Error loading token file %s : it has several lines: keep only the token's secret", o.TokenFile)
	}
	return cmp.Or(token, o.Token), nil
}

func (o Options) tls() (*tls.Config, error) {
	c := &tls.Config{ServerName: o.ServerName, InsecureSkipVerify: o.SkipVerify}
	if (o.ClientCert == "") != (o.ClientKey == "") {
		return nil, errors.New("both client cert and client key must be provided")
	}
	if o.ClientCert != "" {
		cert, err := bundle.ReadKeyPair(o.ClientCert, o.ClientKey)
		if err != nil {
			return nil, err
		}
		c.Certificates = []tls.Certificate{cert}
	}
	roots, err := Authorities(o.CAFile, o.CAPath)
	if err != nil || roots == nil {
		return c, err
	}
	c.RootCAs = x509.NewCertPool()
	c.RootCAs.AppendCertsFromPEM(roots)
	return c, nil
}

// Authorities reads the certificates in a file, or in all files of a folder; nil: neither is given.
func Authorities(file, folder string) (all []byte, err error) {
	files := []string{file}
	if file == "" {
		files = nil
		if folder != "" {
			if _, err := os.Lstat(folder); err != nil {
				return nil, err
			}
			entries, err := os.ReadDir(folder)
			if err != nil {
				return nil, err
			}
			for _, e := range entries {
				files = append(files, filepath.Join(folder, e.Name()))
			}
		}
	}
	for _, name := range files {
		text, err := bundle.Read(name)
		if err != nil {
			return nil, fmt.Errorf("Error loading CA File: %w", err)
		}
		if !x509.NewCertPool().AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("Error loading CA File: %s has no certificate in PEM format", name)
		}
		all = append(append(all, text...), '\n')
	}
	return all, nil
}
