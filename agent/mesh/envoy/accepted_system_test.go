//go:build system

package envoy

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"

	"concord/internal/test/need"
)

// A real Envoy takes the clusters and listeners of all kinds of proxies.
func TestEnvoyAccepts(t *testing.T) {
	t.Parallel()
	program := need.Program(t, "envoy")
	accepts := func(t *testing.T, all Resources) {
		static := map[string][]json.RawMessage{"clusters": {json.RawMessage(localAgent)}, "listeners": nil}
		for url, list := range map[string]string{"type.googleapis.com/envoy.config.cluster.v3.Cluster": "clusters",
			"type.googleapis.com/envoy.config.listener.v3.Listener": "listeners"} {
			for _, m := range all[url] {
				text, err := protojson.Marshal(m)
				require.NoError(t, err)
				static[list] = append(static[list], text)
			}
		}
		text, err := json.Marshal(map[string]any{"node": map[string]string{"id": "a", "cluster": "b"},
			"static_resources": static, "layered_runtime": longExpressions,
			"dynamic_resources": map[string]any{"ads_config": map[string]any{"api_type": "DELTA_GRPC",
				"transport_api_version": "V3",
				"grpc_services":         map[string]any{"envoy_grpc": map[string]any{"cluster_name": "local_agent"}}}}})
		require.NoError(t, err)
		file := filepath.Join(t.TempDir(), "envoy.json")
		require.NoError(t, os.WriteFile(file, text, 0o600))
		out, err := exec.Command(program, "--mode", "validate", "-l", "error", "-c", file).CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	files, err := filepath.Glob("testdata/states/*.json")
	require.NoError(t, err)
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			all, _ := Build(load(t, file))
			accepts(t, all)
		})
	}
	for _, k := range kinds {
		t.Run(k.name, func(t *testing.T) {
			p := load(t, "testdata/states/"+k.like+".json")
			k.change(p)
			all, _ := Build(p)
			accepts(t, all)
		})
	}
}
