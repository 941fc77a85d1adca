package command

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/url"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"concord/agent/mesh/envoy"
	"concord/agent/mesh/follow"
	following "concord/client"
	"concord/internal/sys/loopback"
)

var grpcVerbs = []verb{{name: "connect grpc", usage: "[options]",
	synopsis: "Connects a gRPC application to the mesh without a proxy",
	about: "A gRPC application with xDS support can join the mesh without a proxy. This command writes its bootstrap " +
		"file and certificates to a directory, and renews the certificates while it runs. Set GRPC_XDS_BOOTSTRAP to " +
		"bootstrap.json in that directory.",
	example: "connect grpc -service web -directory /run/web", setup: connectGRPC}}

// grpcFlags are those of connect grpc.
type grpcFlags struct {
	service, dir string
	once         bool
	at           envoyFlags // where the gRPC API is
}

func connectGRPC(fs *flag.FlagSet) func(*call) error {
	f := &grpcFlags{}
	fs.StringVar(&f.service, "service", "", "Name of the application's service.")
	fs.StringVar(&f.dir, "directory", "",
		"Output directory. It contains the private key, so only the application should be able to read it.")
	fs.BoolVar(&f.once, "once", false,
		"Exit after writing the files. Run the command again before the certificate expires.")
	f.at.agentFlags(fs)
	return f.run
}

func (f *grpcFlags) run(c *call) error {
	if f.service == "" || f.dir == "" {
		return errors.New("-service and -directory are required")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	dir, err := filepath.Abs(f.dir)
	if err != nil {
		return err
	}
	f.dir = dir
	if err := os.MkdirAll(f.dir, 0o700); err != nil {
		return err
	}
	var leaf struct{ CertPEM, PrivateKeyPEM string }
	const leafPath = "/v1/agent/connect/ca/leaf/"
	var roots struct{ Roots []struct{ RootCert string } }
	const rootsPath = "/v1/agent/connect/ca/roots"
	if err := errors.Join(c.api.Get(leafPath+f.service, nil, &leaf), c.api.Get(rootsPath, nil, &roots)); err != nil {
		return fmt.Errorf("Error reading the certificate of %s: %w", f.service, err)
	}
	saveLeaf := func() error {
		return errors.Join(f.save("key.pem", leaf.PrivateKeyPEM), f.save("cert.pem", leaf.CertPEM))
	}
	saveRoots := func() error {
		var all strings.Builder
		for _, r := range roots.Roots {
			all.WriteString(strings.TrimRight(r.RootCert, "\n") + "\n")
		}
		return f.save("roots.pem", all.String())
	}
	if err := errors.Join(saveLeaf(), saveRoots(), f.bootstrap(c)); err != nil {
		return err
	}
	c.ui.Output("GRPC_XDS_BOOTSTRAP=" + f.path("bootstrap.json"))
	if f.once {
		return nil
	}
	follower, err := c.api.Follower(func(err error, retry time.Duration) {
		c.ui.Warn(fmt.Sprintf("The agent is unavailable, keeping the current files: %v", err))
	})
	if err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return keep(ctx, follower, leafPath+url.PathEscape(f.service), &leaf, saveLeaf) })
	g.Go(func() error { return keep(ctx, follower, rootsPath, &roots, saveRoots) })
	return g.Wait()
}

// keep follows a read, and saves each answer.
func keep(ctx context.Context, from *following.Client, path string, value any, save func() error) error {
	return from.Follow(ctx, path, func(a following.Answer) error {
		if a.Body == nil {
			return fmt.Errorf("%s no longer exists", path)
		}
		if err := json.Unmarshal(a.Body, value); err != nil {
			return err
		}
		return save()
	})
}

func (f *grpcFlags) path(name string) string { return filepath.Join(f.dir, name) }

func (f *grpcFlags) save(name, text string) error { return saveSecret(f.path(name), text) }

// refresh is how often the program looks for new certificates.
const refresh = "30s"

// bootstrap writes the file that the xDS clients of gRPC start with
// (https://github.com/grpc/proposal/blob/master/A27-xds-global-load-balancing.md).
func (f *grpcFlags) bootstrap(c *call) error {
	agent, err := f.at.agent(c, []string{loopback.IPv4, loopback.IPv6})
	if err != nil {
		return err
	}
	type object = map[string]any
	creds, uri := object{"type": "insecure"}, agent.Address
	if agent.Socket != "" {
		uri = "unix://" + agent.Socket
	}
	if agent.TLS {
		config := object{}
		if agent.Roots != "" {
			if err := f.save("agent-ca.pem", agent.Roots); err != nil {
				return err
			}
			config["ca_certificate_file"] = f.path("agent-ca.pem")
		}
		creds = object{"type": "tls", "config": config}
	}
	about := object{"service": f.service}
	if token := c.api.Token(); token != "" {
		about["x-consul-token"] = token
	}
	text, err := json.MarshalIndent(object{
		"xds_servers": []any{object{"server_uri": uri, "channel_creds": []any{creds}, "server_features": []any{"xds_v3"}}},
		"node":        object{"id": f.service, "metadata": about},
		"certificate_providers": object{envoy.FileProvider: object{"plugin_name": "file_watcher", "config": object{
			"certificate_file": f.path("cert.pem"), "private_key_file": f.path("key.pem"),
			"ca_certificate_file": f.path("roots.pem"), "refresh_interval": refresh}}},
		"server_listener_resource_name_template": follow.ListenerPrefix + "%s"}, "", "  ")
	if err != nil {
		return err
	}
	return f.save("bootstrap.json", string(text)+"\n")
}
