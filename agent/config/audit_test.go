package config

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/api/audit"
	"concord/agent/internal/logging"
)

// Both languages have blocks with names.
func TestAuditSinks(t *testing.T) {
	t.Parallel()
	want := []audit.Sink{
		{Name: "a", Blocking: true, File: logging.FileConfig{Path: "/a.json", MaxAge: 24 * time.Hour, MaxFiles: 3}},
		{Name: "b", File: logging.FileConfig{Path: "-", MaxAge: time.Hour}},
	}
	for _, text := range []string{
		`audit { enabled = true
			sink "a" { type = "file" format = "json" path = "/a.json" delivery_guarantee = "blocking" rotate_max_files = 3 }
			sink "b" { type = "stdout" rotate_duration = "1h" } }`,
		`{"audit": {"enabled": true, "sink": {
			"a": {"type": "file", "path": "/a.json", "delivery_guarantee": "blocking", "rotate_max_files": 3},
			"b": {"type": "stdout", "delivery_guarantee": "best-effort", "rotate_duration": "1h"}}}}`,
	} {
		require.Equal(t, want, load(t, "-hcl", text).Agent.Audit, text)
	}
	toSyslog := load(t, "-hcl", `audit { enabled = true sink "a" { type = "syslog" } }`).Agent.Audit[0]
	require.Equal(t, "AUTH", toSyslog.Syslog)
	require.Empty(t, load(t, "-hcl", `audit { sink "a" { type = "stdout" } }`).Agent.Audit)
	for text, why := range map[string]string{
		`audit { enabled = true }`:                                        "needs a sink",
		`audit { sink "a" { type = "fax" } }`:                             `unknown type "fax": use file, stdout or syslog`,
		`audit { sink "a" { type = "file" } }`:                            "type file needs a path",
		`audit { sink "a" { type = "stdout" format = "text" } }`:          "use json",
		`audit { sink "a" { type = "stdout" paht = "x" } }`:               `unknown field "paht"`,
		`audit { sink "a" { type = "stdout" rotate_duration = "x" } }`:    "invalid duration",
		`audit { sink "a" { type = "stdout" delivery_guarantee = "x" } }`: "best-effort or blocking",
	} {
		_, _, err := Load([]string{"-node", "n1", "-bind", "127.0.0.1", "-data-dir", "/data", "-hcl", text})
		require.ErrorContains(t, err, why, text)
	}
}
