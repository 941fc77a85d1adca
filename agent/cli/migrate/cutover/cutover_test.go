package cutover

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/cli/client"
)

// host is the status of each route at a server's address.
type host struct {
	ready, marker int
	leader        string
}

// masking returns a function that resumes a cutover which was interrupted at the mask.
func masking(t *testing.T) func(host) error {
	var now atomic.Pointer[host]
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch h := now.Load(); r.URL.Path {
		case "/v1/agent/ready":
			w.WriteHeader(h.ready)
		case "/v1/status/leader":
			w.Write([]byte(`"` + h.leader + `"`))
		default:
			w.WriteHeader(h.marker)
		}
	}))
	t.Cleanup(server.Close)
	api, err := client.New(client.Options{Addr: server.URL})
	require.NoError(t, err)
	p := Plan{Servers: []Server{{API: api}}, Dir: t.TempDir(), Patience: time.Minute, Say: t.Logf,
		Do: func(context.Context, Step, string, string, string) error { return nil }}
	j := journal{Version: journalVersion, Nodes: map[string]string{api.Address(): "s1"}, Marker: "m", Masking: true, dir: p.Dir}
	require.NoError(t, j.save())
	return func(h host) error {
		now.Store(&h)
		_, err := p.Run(t.Context())
		return err
	}
}

var concord = host{ready: http.StatusOK, marker: http.StatusOK}

func TestARefusedTokenIsNoReasonToRemoveData(t *testing.T) {
	t.Parallel()
	resume := masking(t)
	require.ErrorContains(t, resume(host{ready: http.StatusOK, marker: http.StatusForbidden}), errTokenRefused.Error())
	require.ErrorContains(t, resume(host{ready: http.StatusOK, marker: http.StatusNotFound}), errNotLoaded.Error())
	require.NoError(t, resume(concord))
}

func TestASnapshotIsOutdatedOnceConsulHasHadALeader(t *testing.T) {
	t.Parallel()
	for consul, outdates := range map[host]bool{
		{http.StatusNotFound, http.StatusOK, "10.0.0.1:8300"}:        true,
		{http.StatusNotFound, http.StatusForbidden, "10.0.0.1:8300"}: true,
		{http.StatusNotFound, http.StatusNotFound, "10.0.0.1:8300"}:  false,
		{http.StatusNotFound, http.StatusInternalServerError, ""}:    false,
	} {
		resume := masking(t)
		require.Error(t, resume(consul))
		if err := resume(concord); outdates {
			require.ErrorIs(t, err, errOutdated, consul)
			require.NotContains(t, err.Error(), "has all")
			require.Regexp(t, "directory server .* aside.* it is empty.*Undo all.*begin again", err.Error())
		} else {
			require.NoError(t, err, consul)
		}
	}
}
