package envoy

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/envoy/envoytest"
	"concord/agent/mesh/state"
)

const recorded = "../../test/conformance/recorded/"

// The states are what proxies had to know in the recorded scenarios. The resources are those that Consul sent.
func TestRecorded(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/states/*.json")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	known, err := envoytest.LoadKnown(recorded + "xds-known.txt")
	require.NoError(t, err)
	for _, file := range files {
		name := filepath.Base(file)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, err := envoytest.Load(recorded + "xds/" + name)
			require.NoError(t, err)
			all, problems := Build(load(t, file))
			require.Empty(t, problems)
			now, err := envoytest.Sent(all)
			require.NoError(t, err)
			list, _ := envoytest.Compare(s.Dump.Resources(), now)
			for i := range list {
				if known.Reason(name, &list[i]) == "" {
					t.Errorf("%s %s: %v", list[i].Type, list[i].Name, list[i].Lines)
				}
			}
		})
	}
}

// load reads a state. Its certificates are cut off in the file, so it gets others.
func load(t *testing.T, file string) *state.Proxy {
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	certificate, key := selfSigned()
	text = bytes.ReplaceAll(text, []byte(`"-----BEGIN CERTIFICATE-----\n"`), certificate)
	text = bytes.ReplaceAll(text, []byte(`"-----BEGIN EC PRIVATE KEY-----\n"`), key)
	p := &state.Proxy{}
	require.NoError(t, json.Unmarshal(text, p))
	return p
}
