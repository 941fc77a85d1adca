package daemon

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	httpapi "concord/agent/api/http"
)

// An agent that stops right after its start may do so before the goroutine of a listener has run. A restart in the same
// process needs the port at once.
func TestClosingFreesAListenerThatIsNotServedYet(t *testing.T) {
	t.Parallel()
	a := start(t, "a", func(*Config) {})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	d := &httpAPI{agent: a, server: httpapi.New(httpapi.Config{}, a, a.log), listeners: []net.Listener{l}}
	require.NoError(t, d.close())
	require.ErrorIs(t, l.Close(), net.ErrClosed)
}
