package client

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// frozen is an agent that creates a session, and then answers nothing more.
type frozen struct{}

func (frozen) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.HasSuffix(r.URL.Path, "/create") {
		return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(`{"ID":"a"}`))}, nil
	}
	<-r.Context().Done()
	return nil, context.Cause(r.Context())
}

// A holder learns that its session may end while there is time for its command to end. Then others get the lock.
func TestSessionsAreLostEarly(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		s, err := (&Client{http: &http.Client{Transport: frozen{}}}).NewSession("a", "release")
		require.NoError(t, err)
		require.ErrorIs(t, NewLock(s, "a", 100).Watch(t.Context()), ErrNotRenewed)
		require.LessOrEqual(t, time.Since(began), sessionTTL-5*time.Second)
		require.NoError(t, s.valid.Err(), "only the servers end a session")
		s.stop(nil)
		<-s.done
	})
}
