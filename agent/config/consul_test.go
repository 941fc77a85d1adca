package config

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// otherwise are the settings whose values differ from Consul's in -dev. agent/test/conformance/recorded/known.txt says why.
var otherwise = regexp.MustCompile(`^(ConsulRaft\w+Timeout|Gossip(LAN|WAN)\w+|Logging\.LogLevel|NodeID|NodeMeta|` +
	`ReconnectTimeoutLAN|ServerRejoinAgeMax)$`)

// What an agent shows of its configuration is what Consul showed of the same one, even for keys without effect.
func TestSettingsAreConsuls(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("../test/conformance/recorded/config/*.json")
	require.NoError(t, err)
	compared := 0
	for _, file := range files {
		if filepath.Base(file) == "reload.json" { // has another configuration later
			continue
		}
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		var recorded struct {
			Config string
			Args   []string
			Steps  []struct {
				Answer struct{ JSON json.RawMessage }
			}
		}
		require.NoError(t, json.Unmarshal(text, &recorded))
		rt, _, err := Load(append([]string{"-dev", "-node", "node1", "-hcl", recorded.Config}, recorded.Args...))
		require.NoError(t, err, file)
		text, err = json.Marshal(rt.Agent.Debug)
		require.NoError(t, err)
		var shown map[string]any
		require.NoError(t, json.Unmarshal(text, &shown))
		have := settings("", shown)
		for _, s := range recorded.Steps {
			var answer struct{ DebugConfig map[string]any }
			if json.Unmarshal(s.Answer.JSON, &answer) != nil {
				continue // a list
			}
			for name, want := range settings("", answer.DebugConfig) {
				if otherwise.MatchString(name) || strings.Contains(fmt.Sprint(want), "${") { // a port of the recording
					continue
				}
				require.Equal(t, want, have[name], "%s: %s", file, name)
				compared++
			}
		}
	}
	require.Greater(t, compared, 250)
}

// settings are all values below one, by their paths.
func settings(path string, v any) map[string]any {
	section, _ := v.(map[string]any)
	if path != "" && len(section) == 0 {
		return map[string]any{path: v}
	}
	out := map[string]any{}
	for name, inner := range section {
		for below, v := range settings(strings.TrimPrefix(path+"."+name, "."), inner) {
			out[below] = v
		}
	}
	return out
}
