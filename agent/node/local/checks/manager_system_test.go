//go:build system

package checks

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/local"
	"concord/internal/test/freeport"
)

// Every check that connects is tried again early. Programs are not, and neither is a service that says that it is busy.
func TestWhichChecksHurry(t *testing.T) {
	t.Parallel()
	port, err := freeport.Find()
	require.NoError(t, err)
	nobody := fmt.Sprint("127.0.0.1:", port)
	busy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusTooManyRequests)
	}))
	defer busy.Close()
	for def, wait := range map[*local.CheckDefinition]time.Duration{
		{HTTP: "http://" + nobody}: firstRetry, {GRPC: nobody}: firstRetry, {H2PING: nobody}: firstRetry,
		{HTTP: busy.URL}: time.Minute, {Args: []string{"sh", "-c", "exit 2"}}: time.Minute,
	} {
		c := newClock()
		m := New(Config{After: c.after, Jitter: func(d time.Duration) time.Duration { return d / 2 }})
		notify, _ := collect()
		def.ID, def.Interval = "c", time.Minute
		m.Start(*def, notify)
		<-c.waits
		c.fire <- time.Time{}
		require.Equal(t, wait, <-c.waits, "%+v", def)
		m.Close()
	}
}
