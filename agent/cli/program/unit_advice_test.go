package program

import (
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/config"
)

func TestOverriddenSettingsAreLogged(t *testing.T) {
	t.Parallel()
	const key, otherKey = "pUqJrVyVRj5jsiYEkM/tFQ==", "AUqJrVyVRj5jsiYEkM/tFQ=="
	for _, c := range []struct{ file, flag, logged string }{
		{`node_name = "own"`, "-node=a", "-node=a"},
		{`server = false`, "-server", "-server=true"},
		{`data_dir = "own"`, "-data-dir=unit", "-data-dir=unit"},
		{`node_meta { rack = "1" }`, "-node-meta=rack:2", "key=node_meta"},
		{`encrypt = "` + key + `"`, "-encrypt=" + otherKey, "flag=-encrypt\n"},
		{`encrypt = "` + key + `"`, `-hcl=encrypt = "` + otherKey + `"`, "flag=-hcl\n"},
		{`node_name = "a"`, "-node=a", ""},
		{`ports { http = "8510" }`, "-http-port=8510", ""},
		{`node_meta { rack = "1" }`, "-node-meta=row:2", ""},
		{`retry_join = ["a"]`, `-hcl=retry_join = ["b"]`, ""},
		{``, "-node=a", ""},
	} {
		args := []string{"-dev", c.flag, "-config-file", written(t, "c.hcl", "\n"+c.file)}
		rt, _, err := config.Load(args)
		require.NoError(t, err)
		out := &lines{}
		_, err = readAgain(rt.Watcher(), args, hclog.New(&hclog.LoggerOptions{Output: out}))
		require.NoError(t, err)
		require.Equal(t, c.logged != "", strings.Contains(out.String(), "c.hcl:2"), "%v: %s", c, out)
		require.Contains(t, out.String(), c.logged)
		require.NotContains(t, out.String(), key[1:])
	}
}
