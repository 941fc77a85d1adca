package command

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"net/netip"
	"net/url"
	"os"
	"strings"
	"time"

	"concord/internal/text/usertext"

	"github.com/google/uuid"

	"concord/internal/ca"
)

// tlsVerbs: https://developer.hashicorp.com/consul/commands/tls
var tlsVerbs = []verb{
	{name: "tls ca create", usage: "[options]", synopsis: "Creates the agent CA", offline: true,
		checks: true, about: "Creates the certificate and private key of the agent CA. Give the certificate to every " +
			"agent. Keep the private key off the agents: anyone who has it can issue a server certificate.",
		example: "tls ca create", setup: createAuthority},
	{name: "tls cert create", usage: "[options]", synopsis: "Creates a certificate for an agent or a user", offline: true,
		checks: true, about: "Creates a certificate and its private key, signed by the CA that 'PROGRAM tls ca create' " +
			"wrote to the current directory.",
		example: "tls cert create -server -dc dc1", setup: createCertificate},
}

func createAuthority(fs *flag.FlagSet) func(*call) error {
	days := fs.Int("days", 1825, "Number of days until the CA expires.")
	domain := fs.String("domain", "consul", "Domain of the cluster.")
	name := fs.String("common-name", "Consul Agent CA", "Common name of the CA.")
	cluster := fs.String("cluster-id", "", "ID of the cluster; by default a new UUID.")
	bound := fs.Bool("name-constraint", false, "Add X.509 name constraints, so that the CA can sign only for the "+
		"cluster's domain and localhost. They cannot be changed later, so add the web UI's domain with "+
		"-additional-name-constraint.")
	var more list
	fs.Var(&more, "additional-name-constraint", "With -name-constraint: another domain to permit. Can be repeated.")
	return func(c *call) error {
		host := cmp.Or(*cluster, uuid.NewString()) + "." + *domain
		root := ca.Root{CommonName: *name, URI: &url.URL{Scheme: "spiffe", Host: host}, Valid: time.Duration(*days) * ca.Day}
		if *bound {
			root.Only = append(more, *domain, "localhost")
		} else if err := c.needs("additional-name-constraint", "name-constraint"); err != nil {
			return err
		}
		files := pairOf(*domain + "-agent-ca")
		if err := files.free(); err != nil {
			return err
		}
		_, pair, err := ca.New(root, time.Now())
		if err != nil {
			return err
		}
		return files.save(c, pair)
	}
}

// leafFlags are the flags of tls cert create.
type leafFlags struct {
	server, client, cli bool
	days                int
	ca, key             string
	dc, domain, node    string
	dns, ips            list
}

func createCertificate(fs *flag.FlagSet) func(*call) error {
	var f leafFlags
	fs.BoolVar(&f.server, "server", false, "Create a certificate for a server.")
	fs.BoolVar(&f.client, "client", false, "Create a certificate for a client agent.")
	fs.BoolVar(&f.cli, "cli", false, "Create a certificate for the command line.")
	fs.IntVar(&f.days, "days", 365, "Number of days until the certificate expires.")
	fs.StringVar(&f.ca, "ca", "#DOMAIN#-agent-ca.pem", "File with the CA's certificate.")
	fs.StringVar(&f.key, "key", "#DOMAIN#-agent-ca-key.pem", "File with the CA's private key.")
	fs.StringVar(&f.dc, "dc", "dc1", "Datacenter of the agent.")
	fs.StringVar(&f.domain, "domain", "consul", "Domain of the cluster.")
	fs.StringVar(&f.node, "node", "", "With -server: add <node>.server.<dc>.<domain> to the names.")
	fs.Var(&f.dns, "additional-dnsname", "DNS name to add, besides localhost and the name of the role. Can be repeated.")
	fs.Var(&f.ips, "additional-ipaddress", "IP address to add, besides 127.0.0.1. Can be repeated.")
	return f.run
}

const serverWarning = `==> WARNING: Server Certificates grants authority to become a
    server and access all state in the cluster including root keys
    and all ACL tokens. Do not distribute them to production hosts
    that are not server nodes. Store them as securely as CA keys.`

func (f *leafFlags) run(c *call) error {
	role, leaf, err := f.leaf()
	if err != nil {
		return err
	}
	certFile, keyFile := strings.ReplaceAll(f.ca, "#DOMAIN#", f.domain), strings.ReplaceAll(f.key, "#DOMAIN#", f.domain)
	var own ca.Pair
	if own.Cert, err = usertext.ReadPEM(certFile); err != nil {
		return fmt.Errorf("Error reading CA: %w", err)
	}
	if own.Key, err = usertext.ReadPEM(keyFile); err != nil {
		return fmt.Errorf("Error reading CA key: %w", err)
	}
	authority, err := ca.Load(own)
	if err != nil {
		return fmt.Errorf("Error reading CA: %w", err)
	}
	pair, err := authority.Issue(leaf, time.Now())
	if err != nil {
		return err
	}
	if f.server {
		c.ui.Output(serverWarning)
	}
	c.ui.Output("==> Using " + certFile + " and " + keyFile)
	for i := 0; ; i++ {
		files := pairOf(fmt.Sprintf("%s-%s-%s-%d", f.dc, role, f.domain, i))
		if err := files.free(); !errors.Is(err, fs.ErrExist) {
			if err != nil {
				return err
			}
			return files.save(c, pair)
		}
	}
}

// leaf describes the certificate, and says whose role it is for.
func (f *leafFlags) leaf() (role string, out ca.Leaf, err error) {
	switch {
	case f.server && !f.client && !f.cli:
		role, out.Server, out.Client = "server", true, true
	case f.client && !f.server && !f.cli:
		role, out.Server, out.Client = "client", true, true
	case f.cli && !f.server && !f.client:
		role = "cli"
	default:
		return "", out, badUsage("Please provide either -server, -client, or -cli")
	}
	if f.node != "" && !f.server {
		return "", out, badUsage("-node requires -server")
	}
	out.CommonName = role + "." + f.dc + "." + f.domain
	if f.node != "" {
		f.dns = append(f.dns, f.node+"."+out.CommonName)
	}
	out.DNS = append(f.dns, out.CommonName, "localhost")
	if !f.cli {
		f.ips = append(f.ips, "127.0.0.1")
	}
	for _, text := range f.ips {
		ip, err := netip.ParseAddr(strings.TrimSpace(text))
		if err != nil {
			return "", out, badUsage("-additional-ipaddress: %q is not an IP address", text)
		}
		out.IPs = append(out.IPs, ip)
	}
	out.Valid = time.Duration(f.days) * ca.Day
	return role, out, nil
}

// pairFiles are the names of a certificate and of its key.
type pairFiles struct{ cert, key string }

func pairOf(name string) pairFiles { return pairFiles{name + ".pem", name + "-key.pem"} }

// taken is the error for a file that is there already.
type taken string

func (t taken) Error() string { return string(t) + " already exists." }

// Is makes it fs.ErrExist.
func (t taken) Is(err error) bool { return err == fs.ErrExist }

// free is an error if one of the files is there already.
func (f pairFiles) free() error {
	for _, name := range []string{f.cert, f.key} {
		if _, err := os.Lstat(name); err == nil {
			return taken(name)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// save writes the key first. Only its owner may read it.
func (f pairFiles) save(c *call, p ca.Pair) error {
	if err := create(f.key, p.Key, 0o600); err != nil {
		return err
	}
	if err := create(f.cert, p.Cert, 0o666); err != nil {
		return err
	}
	c.ui.Output("==> Saved " + f.cert)
	c.ui.Output("==> Saved " + f.key)
	return nil
}

// create writes a new file. It never replaces one, even if another program creates it at the same moment.
func create(name string, text []byte, mode fs.FileMode) error {
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = file.Write(text)
	return errors.Join(err, file.Close())
}
