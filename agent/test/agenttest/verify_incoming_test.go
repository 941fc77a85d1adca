package agenttest

import (
	"context"
	"crypto/tls"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/transport/network"
)

// The deprecated verify_incoming closes the gRPC port to clients without a certificate. The warning's remedy opens that
// port, and no other.
func TestDeprecatedVerifyIncoming(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1, TLS: true, Config: "verify_incoming = true, ports { https = 8501 }"}).Servers[0]
		greet := func(port string) error {
			plain, err := a.Host.Dial(context.Background(), "tcp", "127.0.0.1:"+port, network.Options{})
			require.NoError(w, err)
			c := tls.Client(plain, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}})
			defer c.Close()
			require.NoError(w, c.SetDeadline(time.Now().Add(time.Minute)))
			if _, err = c.Write([]byte("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00")); err == nil {
				_, err = c.Read(make([]byte, 1))
			}
			return err
		}
		require.Error(w, greet("8503"))

		a.Config = append(a.Config, "tls { grpc { verify_incoming = false } }")
		a.run("reload")
		require.NoError(w, greet("8503"))
		require.Error(w, greet("8501"))
	})
}
