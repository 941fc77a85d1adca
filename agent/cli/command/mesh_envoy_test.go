package command

import (
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog"
)

// What connect envoy refuses, it refuses before it registers or starts anything.
func TestEnvoyFlags(t *testing.T) {
	t.Parallel()
	for want, args := range map[string][]string{
		"No proxy ID specified":                            {},
		"Gateway must be one of":                           {"-gateway", "edge"},
		"'-node-name' requires '-proxy-id'":                {"-node-name", "n1"},
		"'-register' cannot be used with":                  {"-node-name", "n1", "-proxy-id", "a", "-register"},
		"Auto-Registration can only be used":               {"-register", "-sidecar-for", "web"},
		"'-expose-servers' requires '-register'":           {"-gateway", "mesh", "-expose-servers"},
		"Must provide a CA (-prometheus-ca-file":           {"-sidecar-for", "web", "-prometheus-cert-file", "a"},
		`-bind-address "all": use the format NAME=IP:PORT`: {"-gateway", "mesh", "-register", "-bind-address", "all"},
		`Error parsing port "x"`:                           {"-gateway", "mesh", "-register", "-address", "10.0.0.1:x"},
		"No mesh-gateway services registered":              {"-mesh-gateway"},
		"No sidecar proxy registered for web":              {"-sidecar-for", "web"},
		"failed fetch proxy config from local agent:":      {"-proxy-id", "web-sidecar-proxy"},
	} {
		a := &agent{answers: map[string]string{"GET /v1/agent/services": "{}"}}
		code, _, errs := run(t, a, "", append([]string{"connect", "envoy"}, args...)...)
		require.Equal(t, 1, code, want)
		require.Contains(t, errs, want)
	}
}

func TestGatewayAddresses(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]catalog.ServiceAddress{"": {Port: 8443},
		"10.0.0.1": {Address: "10.0.0.1", Port: 8443}, "10.0.0.1:9": {Address: "10.0.0.1", Port: 9}, ":9": {Port: 9}, "[::1]:9": {Address: "::1", Port: 9}} {
		got, err := gatewayAddress(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
}

func TestWhereProbesAreAnswered(t *testing.T) {
	t.Parallel()
	ingress := &state.Registration{Kind: catalog.KindIngressGateway, Address: "10.0.0.1"}
	for want, f := range map[string]envoyFlags{"10.0.0.1:8443": {}, "127.0.0.1:0": {lan: "127.0.0.1:0"},
		"10.0.0.1:9": {lan: ":9"}, "[::1]:7": {lan: ":9", readyAddress: "::1", readyPort: 7}} {
		got, err := f.ready(ingress)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	for bound, want := range map[string]string{"10.0.0.2": "127.0.0.1:8443", "10.0.0.1": "10.0.0.1:8443"} {
		ingress.Config.Config = map[string]any{"envoy_gateway_no_default_bind": true,
			"envoy_gateway_bind_addresses": map[string]any{"a": map[string]any{"Address": bound}}}
		got, err := (&envoyFlags{}).ready(ingress)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	got, err := (&envoyFlags{lan: ":9"}).ready(&state.Registration{Kind: catalog.KindMeshGateway})
	require.NoError(t, err)
	require.Empty(t, got, "a mesh gateway has its own listener there")
}

// A gateway that binds all addresses is still probed at its registered one, unless it is behind NAT.
func TestProbesOfAGatewayThatBindsAllAddresses(t *testing.T) {
	t.Parallel()
	own := []net.Addr{&net.IPNet{IP: net.ParseIP("10.0.0.1")}, &net.IPNet{IP: net.ParseIP("fd00::1")}}
	for _, c := range []struct{ registered, bound, want string }{
		{"10.0.0.1", "0.0.0.0", "10.0.0.1"}, {"fd00::1", "::", "fd00::1"},
		{"192.0.2.10", "0.0.0.0", ""}, {"fd00::1", "0.0.0.0", ""}, {"10.0.0.1", "10.0.0.2", ""},
	} {
		r := &state.Registration{Address: c.registered, IPv6: state.IsIPv6(c.registered)}
		r.Config.Config = map[string]any{"envoy_gateway_no_default_bind": true,
			"envoy_gateway_bind_addresses": map[string]any{"a": map[string]any{"Address": c.bound}}}
		require.Equal(t, c.want, probedHost(r, own), c)
	}
}

// Open connections soon follow a change of the intentions, unless the user wants it otherwise.
func TestArgumentsOfEnvoy(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"":                           " --disable-hot-restart --drain-time-s 10 --drain-strategy immediate",
		"-l debug --drain-time-s 60": "-l debug --drain-time-s 60 --disable-hot-restart --drain-strategy immediate",
		"--drain-time-s=60 --drain-strategy gradual --use-dynamic-base-id": "--drain-time-s=60 --drain-strategy gradual " +
			"--use-dynamic-base-id",
	} {
		require.Equal(t, strings.Fields(want), withUsual(strings.Fields(args)))
	}
}

// What an Envoy tells of its environment gives nobody access to an agent.
func TestEnvironmentOfEnvoy(t *testing.T) {
	t.Parallel()
	require.Equal(t, []string{"CONSUL_HTTP_ADDR=a", "AWS_REGION=r", "POD_NAME=CONSUL_HTTP_TOKEN=x"}, withoutSecrets([]string{
		"CONSUL_HTTP_ADDR=a", "CONSUL_HTTP_TOKEN=secret", "AWS_REGION=r", "CONSUL_HTTP_AUTH=u:p",
		"CONSUL_HTTP_TOKEN_FILE=/token", "POD_NAME=CONSUL_HTTP_TOKEN=x"}))
}
