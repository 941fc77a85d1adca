package local

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// transitions are the lines about a check that the default level shows.
func transitions(w *world, id string) (lines []string) {
	for _, line := range w.logs {
		if line.Message == "Deregistered check" {
			continue
		}
		if i := slices.Index(line.Args, any("check")); line.Level != LevelDebug && i >= 0 && line.Args[i+1] == id {
			lines = append(lines, fmt.Sprintf("%s: %s to %s", line.Message, line.Args[i+3], line.Args[i+5]))
		}
	}
	return lines
}

func TestEachChangeIsOneLine(t *testing.T) {
	t.Parallel()
	w := start(t, testConfig())
	require.NoError(t, w.local.AddService(0, webService(CheckDefinition{ID: "c", TCP: "x:1", Interval: time.Second})))
	require.NoError(t, w.local.AddCheck(0, CheckDefinition{Name: "alias", AliasService: "web"}))
	for i, status := range []string{"critical", "critical", "passing", "passing", "warning", "warning", "critical",
		"critical", "passing"} {
		require.NoError(t, w.local.UpdateCheck(w.now, "c", status, fmt.Sprint("run ", i)))
		w.serve()
	}
	want := []string{"Check is now critical: none to critical", "Check is now passing: critical to passing",
		"Check is now warning: passing to warning", "Check is now critical: warning to critical",
		"Check is now passing: critical to passing"}
	require.Equal(t, want, transitions(w, "c"))
	require.Equal(t, want, transitions(w, "alias"))

	for _, enable := range []bool{true, true, false, false} {
		require.NoError(t, w.local.Maintenance(w.now, "web", enable, "new disk", nil))
		w.serve()
	}
	require.Equal(t, []string{"Service entered maintenance mode: none to critical",
		"Service left maintenance mode: critical to none"}, transitions(w, ServiceMaintenancePrefix+"web"))
}

// A TTL that expires is one line, and none if the check was failing already.
func TestExpiryIsOneLine(t *testing.T) {
	t.Parallel()
	w := start(t, testConfig())
	require.NoError(t, w.local.AddCheck(0, CheckDefinition{Name: "t", TTL: time.Second}))
	for _, status := range []string{"passing", "critical", "warning"} {
		require.NoError(t, w.local.SetTTL(w.now, "t", status, ""))
		w.advance(time.Minute)
	}
	require.Equal(t, []string{"Check is now passing: critical to passing",
		"Check missed TTL, is now critical: passing to critical", "Check is now warning: critical to warning",
		"Check missed TTL, is now critical: warning to critical"}, transitions(w, "t"))
}
