//go:build system

package agenttest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/cli/doctor"
	"concord/agent/test/busy"
	"concord/catalog/level"
)

func TestAServerThatIsTooOldIsAddedAfterItsUpgrade(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.foundedBy(level.Newest, Spec{Servers: 3})
		a, late := c.Servers[0], c.NewServer()
		late.Level = level.Newest - 1
		late.Start()
		a.awaitFinding("server-too-old")
		a.awaitUpgradeStatus(`s4 +server \(not added\) +alive +concord.7\n(?s).*Next step: +upgrade s4 to concord.8`)
		c.upgradeTo(level.Newest, late)
		require.Nil(w, a.finding("server-too-old"))
	})
}

// A script that gates an upgrade on the doctor stops for a failed agent, but not for what the users run.
func TestTheDoctorCanSkipServices(t *testing.T) {
	busy.Excuse(t, "it needs a doctor that finds no busy client")
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, Clients: 1, Encrypt: true})
		a, client := c.Servers[0], c.Clients[0]
		client.Put("/v1/agent/service/register", `{"Name": "db", "Check": {"TTL": "1h"}}`)
		client.Put("/v1/agent/check/register", `{"Name": "backup", "TTL": "1h"}`)
		a.awaitFinding("service-down")
		a.awaitFinding("node-failing")
		for _, f := range a.examine("-skip-services") {
			require.True(w, f.Severity == doctor.Note || f.Name == "disk-full", "%+v", f) // the disk is the host's
		}
		client.Stop()
		a.awaitFinding("node-failing", "-skip-services")
	})
}
