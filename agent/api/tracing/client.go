package tracing

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"concord/agent/internal/webclient"
)

const usualTimeout = 10 * time.Second

// variable is one of OpenTelemetry's. Its library heeds those for connections only in a client of its own.
func variable(name string) string {
	return cmp.Or(os.Getenv("OTEL_EXPORTER_OTLP_TRACES_"+name), os.Getenv("OTEL_EXPORTER_OTLP_"+name))
}

func newClient(endpoint string, dial webclient.Dial) (*http.Client, error) {
	secure := new(tls.Config)
	web := &http.Client{Transport: webclient.Transport(dial, secure), Timeout: usualTimeout}
	if millis, _ := strconv.Atoi(variable("TIMEOUT")); millis > 0 {
		web.Timeout = time.Duration(millis) * time.Millisecond
	}
	if !strings.HasPrefix(strings.ToLower(endpoint), "https:") {
		return web, nil
	}
	if file := variable("CERTIFICATE"); file != "" {
		text, err := os.ReadFile(file)
		if secure.RootCAs = x509.NewCertPool(); !secure.RootCAs.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("OTEL_EXPORTER_OTLP_CERTIFICATE: %w", cmp.Or(err, fmt.Errorf("%s has no certificate", file)))
		}
	}
	if file := variable("CLIENT_CERTIFICATE"); file != "" {
		own, err := tls.LoadX509KeyPair(file, variable("CLIENT_KEY"))
		if err != nil {
			return nil, fmt.Errorf("OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE and its key: %w", err)
		}
		secure.Certificates = []tls.Certificate{own}
	}
	return web, nil
}
