package daemon

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/internal/expiry"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/entry"
	"concord/internal/ca"
)

// writing is the request that writes an entry.
func writing(t *testing.T, e entry.Entry) *wire.Request {
	record, err := catalog.NewConfigEntry(e)
	require.NoError(t, err)
	return &wire.Request{Command: wire.AppendCommand(nil, &catalog.WriteConfigEntry{Entry: *record})}
}

// A server knows the ends of its root and of gateways' certificates, and why one of a service is not renewed.
func TestEndsOfCertificates(t *testing.T) {
	t.Parallel()
	a := start(t, "server", func(c *Config) {
		c.Node.Server, c.Node.Bootstrap, c.Expiry = true, true, expiry.Config{Critical: 7, Warning: 30, Info: 90}
		c.Connect = ConnectConfig{Enabled: true, Primary: "dc1", Provider: "consul",
			Settings: map[string]any{"csr_max_per_second": 0.001}}
	})
	leaf := func() bool {
		_, _, err := a.As("").Leaf(within(t), "web", 0, 0)
		return err == nil
	}
	require.Eventually(t, leaf, soon, 10*time.Millisecond)
	_, own, err := ca.New(ca.Root{CommonName: "site", Valid: 20 * ca.Day}, time.Now())
	require.NoError(t, err)
	require.Equal(t, wire.OK, a.Do(within(t), writing(t, &entry.InlineCertificate{Certificate: string(own.Cert),
		PrivateKey: string(own.Key), Head: entry.Head{Kind: "inline-certificate", Name: "site"}})).Code)
	severities := func() (all map[string]string, first expiry.Certificate) {
		report, err := a.As("").Certificates(within(t))
		require.NoError(t, err)
		all = map[string]string{}
		for _, c := range report.Certificates {
			all[c.Type] = c.Severity
		}
		return all, report.Certificates[0]
	}
	all, _ := severities()
	require.Equal(t, map[string]string{"ca": "INFO", "gateway": "WARNING", "leaf": "INFO"}, all)
	a.leafs.Renew("web")
	require.True(t, leaf(), "the old one is still good")
	all, first := severities()
	require.Equal(t, "CRITICAL", all["leaf"])
	require.Equal(t, "rate_limited", first.RenewalFailure.Reason)
}
