//go:build system

package agenttest

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog/level"
	"concord/cmd/node/doctor"
	"concord/internal/busy"
)

func TestAServerThatIsTooOldIsAddedAfterItsUpgrade(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3})
		a, late := c.Servers[0], c.NewServer()
		late.Level = level.Concord3
		late.Start()
		a.awaitFinding("server-too-old")
		a.awaitUpgradeStatus(`s4 +server \(not added\) +alive +concord.3\n(?s).*Next step: +upgrade s4 to concord.7`)
		c.upgradeTo(level.Newest, late)
		require.Nil(w, a.finding("server-too-old"))
	})
}

// Advice to enable the history begins with the end of the upgrade if the format lacks the history, and only then.
func TestTheHistoryWaitsForTheEndOfAnUpgrade(t *testing.T) {
	t.Parallel()
	for _, from := range []uint8{level.Concord2, level.Concord3} {
		Run(t, func(w *World) {
			c := w.foundedBy(from, Spec{Servers: 1, Config: "disable_history = true"})
			c.upgradeTo(level.Newest, c.Servers...)
			a := c.Servers[0]
			a.Put("/v1/kv/tree/a", "1")
			advice := []string{a.finding("history-off").Remedy, a.run("history", "status"), a.refuses("history"),
				a.run("kv", "delete", "-recurse", "tree/")}
			for _, text := range advice {
				require.Equal(w, from == level.Concord2, strings.Contains(text, "upgrade"), text)
			}
			if from == level.Concord2 {
				require.Contains(w, a.Try("PUT", "/v1/config", `{"Kind": "history"}`).Body, "upgrade finish")
				for _, text := range advice {
					a.finishAsTold(text)
				}
			}
			a.Put("/v1/config", `{"Kind": "history"}`)
			require.Nil(w, a.finding("history-off"))
			require.Equal(w, from == level.Concord3, a.finding("upgrade-unfinished") != nil)
		})
	}
}

// The limit is written in the primary datacenter and enforced in the flooded one, so both have to finish.
func TestTheLimitForAFloodWaitsForTheEndOfAnUpgrade(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		primary := w.foundedBy(level.Concord2, Spec{Servers: 1})
		flooded := w.foundedBy(level.Concord2, Spec{Servers: 1, Datacenter: "dc2", Prefix: "b", Primary: primary})
		primary.upgradeTo(level.Newest, primary.Servers...)
		flooded.upgradeTo(level.Newest, flooded.Servers...)
		a := flooded.Servers[0]
		a.awaitUpgradeStatus(`s1 +server +alive +concord.7\n(?s).*finish -datacenter=dc1`, "-datacenter=dc1")
		a.Put("/v1/kv/big", strings.Repeat("x", 400_000))
		flood := func() (refused bool) {
			for range 44 {
				refused = !a.Do(time.Second, "GET", "/v1/kv/big?raw", "", "User-Agent", "price-sync").OK() || refused
				time.Sleep(250 * time.Millisecond)
			}
			return refused
		}
		require.False(w, flood())
		remedy := a.finding("client-floods").Remedy
		out, _ := a.CLI("doctor")
		require.Contains(w, a.Try("PUT", "/v1/config", printedEntry(out)).Body, "upgrade finish")
		require.Regexp(w, `(?s)Finished the upgrade: dc1 .*Each datacenter finishes its own upgrade.*: dc2\.\n`+
			`Finished the upgrade: dc2 `, a.finishAsTold(remedy))
		require.NotContains(w, a.finding("client-floods").Remedy, "upgrade finish")
		a.Put("/v1/config", printedEntry(out))
		w.await("the limit", flood)
	})
}

func TestAForcedRevertWaitsForTheEndOfAnUpgrade(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.foundedBy(level.Concord3, Spec{Servers: 1})
		c.upgradeTo(level.Newest, c.Servers...)
		a := c.Servers[0]
		a.Put("/v1/config", `{"Kind":"history","MaxBytes":65536}`)
		a.Put("/v1/kv/other", "first")
		dryRun := []string{"kv", "revert", "-to=" + a.Try("GET", "/v1/kv/other", "").Index(), "-dry-run", "large/"}
		a.fillSizeable("large/", 20, "")
		advice := a.run(dryRun...)
		require.Contains(w, advice, "First finish the upgrade of dc1, which ends its rollback to concord.3")
		a.finishAsTold(advice)
		require.NotContains(w, a.run(dryRun...), "upgrade")
		require.Contains(w, a.undo(advice), "20 deleted")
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
