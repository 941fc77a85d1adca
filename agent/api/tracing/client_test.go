package tracing

import (
	"encoding/pem"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

var dial = new(net.Dialer).DialContext

func TestTheEnvironmentNamesTheCollectorsCertificate(t *testing.T) {
	s := httptest.NewTLSServer(http.NotFoundHandler())
	defer s.Close()
	reach := func() error {
		web, err := newClient(s.URL, dial)
		if err == nil {
			_, err = web.Head(s.URL)
		}
		return err
	}
	require.ErrorContains(t, reach(), "unknown authority")
	file := filepath.Join(t.TempDir(), "ca.pem")
	t.Setenv("OTEL_EXPORTER_OTLP_CERTIFICATE", file)
	require.ErrorIs(t, reach(), os.ErrNotExist)
	require.NoError(t, os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}), 0o600))
	require.NoError(t, reach())
}
