package command

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"concord/agent/mesh/envoy/admin"
)

// troubleshootVerbs: https://developer.hashicorp.com/consul/commands/troubleshoot
var troubleshootVerbs = []verb{
	{name: "troubleshoot ports", usage: "[options]", offline: true, synopsis: "Prints open and closed ports of a server",
		about:   "Connects to the TCP ports of an agent from this host, and reports which are open.",
		example: "troubleshoot ports -host=10.0.0.1", setup: troubleshootPorts},
	{name: "troubleshoot upstreams", usage: "[options]", offline: true, synopsis: "Lists the upstreams of an Envoy",
		about:   "Lists the upstreams of a running Envoy, with their IP addresses if it is a transparent proxy.",
		example: "troubleshoot upstreams -envoy-admin-endpoint=127.0.0.1:19001", setup: troubleshootUpstreams},
	{name: "troubleshoot proxy", usage: "(-upstream-ip IP | -upstream-envoy-id ID) [options]", offline: true,
		synopsis: "Diagnoses why an Envoy cannot reach an upstream",
		about: "Checks the certificates and configuration of a running Envoy, and the health of an upstream's instances. " +
			"'connect explain' reports more, and also covers the built-in proxy.",
		example: "troubleshoot proxy -upstream-envoy-id=api", setup: troubleshootProxy},
}

const usualEnvoy = "localhost:19000"

func envoyFlag(fs *flag.FlagSet) *string {
	return fs.String("envoy-admin-endpoint", usualEnvoy, "Address of Envoy's admin interface.")
}

// readEnvoy asks an Envoy. With IPv6 the usual one is at ::1, which not every machine knows as localhost.
func readEnvoy(at string) (*admin.State, error) {
	s, err := admin.Read(context.Background(), at)
	if err != nil && at == usualEnvoy {
		if s, err := admin.Read(context.Background(), "[::1]:19000"); err == nil {
			return s, nil
		}
	}
	return s, err
}

func troubleshootUpstreams(fs *flag.FlagSet) func(*call) error {
	at := envoyFlag(fs)
	idle(fs)
	return func(c *call) error {
		s, err := readEnvoy(*at)
		if err != nil {
			return err
		}
		var explicit, caught []string
		for _, u := range s.Upstreams {
			if u.IPs == nil {
				explicit = append(explicit, u.Name)
			} else {
				caught = append(caught, fmt.Sprintf("%s %s (%s)", u.IPs, u.Name, strings.Join(u.Clusters, ", ")))
			}
		}
		for _, part := range []struct {
			title string
			list  []string
		}{{"Upstreams (explicit upstreams only)", explicit}, {"Upstreams IPs (transparent proxies only)", caught}} {
			c.ui.Output(fmt.Sprintf("==> %s (%d)", part.title, len(part.list)))
			for _, line := range part.list {
				c.ui.Output("    " + line)
			}
		}
		if len(caught) == 0 {
			c.ui.Output("\nA transparent proxy only has upstreams that intentions allow its service to call.")
		}
		return nil
	}
}

func troubleshootProxy(fs *flag.FlagSet) func(*call) error {
	at := envoyFlag(fs)
	idle(fs)
	ip := fs.String("upstream-ip", "", "IP address at which the service calls the upstream through a transparent proxy.")
	id := fs.String("upstream-envoy-id", "", "Name of an upstream that has a local port. 'troubleshoot upstreams' lists it.")
	return func(c *call) error {
		if (*ip == "") == (*id == "") {
			return badUsage("Either -upstream-ip or -upstream-envoy-id must name the upstream")
		}
		s, err := readEnvoy(*at)
		if err != nil {
			return err
		}
		c.ui.Output("==> Validation")
		for _, f := range s.Check(s.Find(*id, *ip), cmp.Or(*id, *ip)) {
			if f.OK {
				c.ui.Output(" ✓ " + f.Text)
				continue
			}
			c.ui.Output(" ! " + f.Text)
			for _, action := range f.Actions {
				c.ui.Output("   -> " + action)
			}
		}
		return nil
	}
}

// usualPorts are the ports that agents listen on by default.
const usualPorts = "8300,8301,8302,8500,8501,8502,8503,8600"

// portTimeout bounds how long a port may take to answer.
const portTimeout = 5 * time.Second

func troubleshootPorts(fs *flag.FlagSet) func(*call) error {
	host := fs.String("host", "", "Host to test; by default that of CONSUL_HTTP_ADDR.")
	ports := fs.String("ports", usualPorts, "Comma-separated ports to test.")
	return func(c *call) error {
		to := cmp.Or(*host, hostOf(os.Getenv("CONSUL_HTTP_ADDR")))
		if to == "" {
			return badUsage("-host or the environment variable CONSUL_HTTP_ADDR must name a host")
		}
		list := strings.Split(*ports, ",")
		states := make([]string, len(list))
		var asked sync.WaitGroup
		ctx, cancel := context.WithTimeout(context.Background(), portTimeout)
		defer cancel()
		for i, port := range list {
			asked.Go(func() { states[i] = portState(ctx, net.JoinHostPort(to, strings.TrimSpace(port))) })
		}
		asked.Wait()
		for i, port := range list {
			c.ui.Output(fmt.Sprintf("TCP: Port %s on %s is %s.", strings.TrimSpace(port), to, states[i]))
		}
		return nil
	}
}

// portState tells whether an address takes connections.
func portState(ctx context.Context, addr string) string {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return "closed, unreachable, or the connection timed out"
	}
	conn.Close()
	return "open"
}

// hostOf is the host in an agent's address, which may be a URL and have a port.
func hostOf(addr string) string {
	if _, rest, ok := strings.Cut(addr, "://"); ok {
		addr = rest
	}
	if host, _, err := net.SplitHostPort(addr); err == nil {
		return host
	}
	return strings.Trim(addr, "[]")
}
