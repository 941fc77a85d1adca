package agenttest

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/cli/doctor"
	"concord/catalog/level"
)

// foundedBy starts a cluster whose agents claim an earlier release.
func (w *World) foundedBy(release uint8, s Spec) *Cluster {
	w.Helper()
	c := w.NewCluster(s)
	each(c.Agents(), func(a *Agent) { a.Level = release })
	return c.Start()
}

// upgradeTo restarts agents with a release, one at a time.
func (c *Cluster) upgradeTo(release uint8, agents ...*Agent) {
	c.w.Helper()
	for _, a := range agents {
		a.Level = release
		a.Restart()
		c.Start()
	}
}

func (a *Agent) awaitUpgradeStatus(pattern string, args ...string) {
	a.w.Helper()
	args = append([]string{"operator", "upgrade", "status"}, args...)
	for end := time.Now().Add(patience); ; time.Sleep(time.Second) {
		out := a.run(args...)
		if regexp.MustCompile(pattern).MatchString(out) {
			return
		}
		require.True(a.w, time.Now().Before(end), "%s is not in:\n%s", pattern, out)
	}
}

// finding is what the doctor says under a name, or nil.
func (a *Agent) finding(name string, args ...string) *doctor.Finding {
	a.w.Helper()
	found := a.examine(args...)
	if i := slices.IndexFunc(found, func(f doctor.Finding) bool { return f.Name == name }); i >= 0 {
		return &found[i]
	}
	return nil
}

// finishAsTold runs each command to finish an upgrade that an advice has, and returns what they print.
func (a *Agent) finishAsTold(advice string) (out string) {
	a.w.Helper()
	commands := regexp.MustCompile(`operator upgrade finish[^'"\n]*`).FindAllString(advice, -1)
	require.NotEmpty(a.w, commands, advice)
	for _, command := range commands {
		out += a.run(strings.Fields(command)...)
	}
	return out
}

// An operator follows the status and the doctor through an upgrade.
func TestTheStepsOfAnUpgrade(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.foundedBy(level.Newest-1, Spec{Servers: 3, Clients: 1, ACL: true,
			ServerConfig: "autopilot { cleanup_dead_servers = false }"})
		order := append(c.Followers(), c.Leader())
		a, last := order[0], order[2]
		c.upgradeTo(level.Newest, order[:2]...)
		a.awaitUpgradeStatus(`Rollback: +possible, to concord.7\nNext step: +upgrade `+last.Name+` to concord.8`, "-stale")
		require.Contains(w, a.finding("versions-mixed").What, "concord.7 on c1, "+last.Name+";")
		require.Contains(w, a.refuses("operator", "upgrade", "finish"), "upgrade all servers first")

		c.upgradeTo(level.Newest, last)
		a.awaitUpgradeStatus(`c1 +client +alive +concord.7\n(?s).*Data format: +concord.7\n.*Next step: +run `)
		last.Stop()
		a.awaitUpgradeStatus(`Next step: +start or remove ` + last.Name + `, and run `)
		require.Contains(w, a.refuses("operator", "upgrade", "finish"), last.Name+" does not respond")
		c.Start()

		note := a.finding("upgrade-unfinished")
		require.Equal(w, doctor.Note, note.Severity)
		require.Contains(w, note.What, "rolled back to concord.7")
		require.Equal(w, "Finished the upgrade: dc1 now has the data format of concord.8.\n"+
			"Its servers can no longer be rolled back to concord.7.\n"+
			"These client agents still run an earlier release, and keep working: c1.\n", a.finishAsTold(note.Remedy))
		require.Contains(w, a.finishAsTold(note.Remedy), "Nothing to finish")
		require.Nil(w, a.finding("upgrade-unfinished"))
		a.awaitUpgradeStatus(`Rollback: +not possible\nNext step: +upgrade c1 to concord.8`)

		c.upgradeTo(level.Newest, c.Clients...)
		a.awaitUpgradeStatus(`Next step: +none`)
		require.Nil(w, a.finding("versions-mixed"))

		each(order[1:], (*Agent).Stop)
		a.awaitUpgradeStatus(`Data format: +concord.8\n(?s).*not from the leader`)
	})
}
