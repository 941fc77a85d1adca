package discover

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"

	"concord/internal/text/usertext"
	"concord/transport/network"
)

// maxFile bounds a file of addresses, in bytes.
const maxFile = 1 << 20

// fromFile reads a file with an address in each line. What follows a # is a comment.
func fromFile(_ context.Context, _ network.Network, args arguments) ([]string, error) {
	f, err := os.Open(args["path"])
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if err != nil {
		return nil, err
	}
	if len(text) > maxFile {
		return nil, fmt.Errorf("%s has more than %d bytes", args["path"], maxFile)
	}
	text, _ = usertext.Decode(text) // comments may have any encoding
	var out []string
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "#")
		if err := usertext.Check([]byte(line)); err != nil {
			return nil, fmt.Errorf("%s: %w", args["path"], err)
		}
		out = append(out, strings.Fields(line)...)
	}
	return out, nil
}

// service tells whether the name has SRV records.
func service(args arguments) bool {
	if kind := args["type"]; kind != "" {
		return kind == "srv"
	}
	return strings.HasPrefix(args["name"], "_")
}

func checkDNS(args arguments) error {
	if server := args["resolver"]; server != "" {
		if _, err := netip.ParseAddrPort(server); err != nil {
			return fmt.Errorf("provider=dns: resolver is an address with a port, such as 10.0.0.2:53, not %q", server)
		}
	}
	if kind := args["type"]; kind != "" && kind != "srv" && kind != "a" {
		return fmt.Errorf("provider=dns: type is srv or a, not %q", kind)
	}
	if port := args["port"]; port != "" {
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
			return fmt.Errorf("provider=dns: %q is not a valid port", port)
		}
		if service(args) {
			return errors.New("provider=dns: SRV records contain the port: remove the port argument")
		}
	}
	return nil
}

// fromDNS asks the resolver of this machine, or another one. SRV records have the port of each member, and addresses do
// not.
func fromDNS(ctx context.Context, n network.Network, args arguments) (out []string, err error) {
	var resolver network.Resolver = network.Or(n)
	if server := args["resolver"]; server != "" {
		resolver = network.NameServer(n, server)
	}
	if !service(args) {
		ips, err := resolver.LookupIP(ctx, args["name"])
		for _, ip := range ips {
			if addr := ip.Unmap().String(); args["port"] == "" {
				out = append(out, addr)
			} else {
				out = append(out, net.JoinHostPort(addr, args["port"]))
			}
		}
		return out, err
	}
	records, err := resolver.LookupSRV(ctx, args["name"])
	for _, r := range records {
		out = append(out, net.JoinHostPort(strings.TrimSuffix(r.Target, "."), strconv.Itoa(int(r.Port))))
	}
	if len(out) > 0 {
		return out, nil // the other records are malformed
	}
	return nil, err
}
