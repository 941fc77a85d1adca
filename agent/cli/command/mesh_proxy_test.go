package command

import (
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	following "concord/client"
)

// A proxy that cannot be a gateway as its flags say tells why.
func TestBuiltInGatewayFlags(t *testing.T) {
	t.Parallel()
	for says, flags := range map[string][]string{
		"-gateway must be":                         {"-gateway=egress"},
		"-gateway needs -listen":                   {"-gateway=mesh"},
		"-wan-address must be":                     {"-gateway=mesh", "-listen=127.0.0.1:1", "-wan-address=192.0.2.1"},
		"Failed to register the proxy: Unexpected": {"-gateway=mesh", "-listen=127.0.0.1:1"},
	} {
		code, _, errs := run(t, &agent{}, "", append([]string{"connect", "proxy"}, flags...)...)
		require.Equal(t, 1, code)
		require.Contains(t, errs, says)
	}
}

// The log of a proxy tells an agent that is away from one that refuses the token.
func TestWhyLate(t *testing.T) {
	t.Parallel()
	require.Equal(t, "the agent is unreachable", late(io.ErrUnexpectedEOF))
	require.Equal(t, "the agent rejects the proxy's token", late(fmt.Errorf("a: %w", &following.Error{Status: 403})))
	require.Equal(t, "the agent returned an error", late(&following.Error{Status: 500}))
}
