package program

import (
	"errors"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/go-hclog"

	"concord/agent/daemon"
)

// The image's health check sees neither the agent's flags nor its files, so the agent leaves its address in a file.

// addressFile is that file in the image's folder. There it is a link into /dev/shm, which each container has for
// itself, and which any user can write, even with a read-only root.
const addressFile = "http-address"

// publishAddress tells the health check where the agent listens.
func publishAddress(cfg *daemon.Config, log hclog.Logger) {
	folder := os.Getenv(containerFolder)
	if folder == "" {
		return
	}
	if err := os.WriteFile(filepath.Join(folder, addressFile), []byte(apiURL(cfg)), 0o644); err != nil {
		log.Warn("agent: failed to save the HTTP address for the image's health check: set CONSUL_HTTP_ADDR unless it "+
			"is 127.0.0.1:8500", "error", err)
	}
}

// apiURL is where a process beside the agent reaches its HTTP API; empty: nowhere.
func apiURL(cfg *daemon.Config) string {
	onlyTLS, _ := strconv.ParseBool(os.Getenv("CONSUL_HTTP_SSL")) // probe refuses other values
	at := func(scheme, host string) string {
		if a, err := netip.ParseAddrPort(host); err == nil && a.Addr().IsUnspecified() {
			host = "127.0.0.1:" + strconv.Itoa(int(a.Port())) // either wildcard serves both families
		}
		return (&url.URL{Scheme: scheme, Host: host}).String()
	}
	switch {
	case len(cfg.HTTPAddrs) > 0 && !onlyTLS:
		return at("http", cfg.HTTPAddrs[0])
	case len(cfg.HTTPSockets.Paths) > 0:
		return "unix://" + cfg.HTTPSockets.Paths[0]
	case len(cfg.HTTPSAddrs) > 0:
		return at("https", cfg.HTTPSAddrs[0])
	}
	return ""
}

// aimProbe sets the environment so that probe asks the agent of this container, unless the user has named an address.
// It returns the arguments for probe.
func aimProbe(folder string, args []string) ([]string, error) {
	given := func(flag string, variables ...string) bool {
		return slices.ContainsFunc(args, func(a string) bool { return strings.Contains(a, flag) }) ||
			slices.ContainsFunc(variables, func(name string) bool { return os.Getenv(name) != "" })
	}
	address, _ := os.ReadFile(filepath.Join(folder, addressFile)) // without it, the default address is the best guess
	if len(address) == 0 || given("-http-addr", "CONSUL_HTTP_ADDR") {
		return args, nil
	}
	// Docker can pass HTTP_PROXY to every container, and only loopback addresses are exempt from it.
	err := errors.Join(os.Setenv("CONSUL_HTTP_ADDR", string(address)), os.Setenv("NO_PROXY", "*"))
	// The agent's certificate need not name the address.
	if !given("-ca-", "CONSUL_CACERT", "CONSUL_CAPATH", "CONSUL_HTTP_SSL", "CONSUL_HTTP_SSL_VERIFY") {
		err = errors.Join(err, os.Setenv("CONSUL_HTTP_SSL_VERIFY", "false"))
	}
	// The agent needs no credentials for a probe, and whoever shares /dev/shm could have written the address.
	for _, name := range []string{"CONSUL_HTTP_TOKEN", "CONSUL_HTTP_TOKEN_FILE", "CONSUL_HTTP_AUTH"} {
		err = errors.Join(err, os.Unsetenv(name))
	}
	return append(slices.Clip(args), "-token=", "-token-file="), err
}
