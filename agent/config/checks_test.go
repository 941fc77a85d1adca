package config

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCheckOfSeveralTypesInAFile(t *testing.T) {
	t.Parallel()
	for types, want := range map[string]string{
		`http = "http://a"  tcp = "a:1"`: "http", `grpc = "a:1"  http = "http://a"`: "http",
		`grpc = "a:1"  udp = "a:1"  h2ping = "a:1"`: "udp", `args = ["true"]  tcp = "a:1"`: "tcp",
		`args = ["true"]  h2ping = "a:1"`: "script", `args = ["true"]  os_service = "s"`: "os_service",
		`args = ["true"]  docker_container_id = "c"  os_service = "s"`: "docker",
	} {
		check := fmt.Sprintf(`check { name = "c"  interval = "5s"  %s }`, types)
		path := file(t, "c.hcl", fmt.Sprintf(`%[1]s  service { name = "web"  %[1]s  connect { sidecar_service { %[1]s } } }`,
			check))
		rt, warnings, err := Load([]string{"-dev", "-node=n1", "-enable-local-script-checks", "-config-file", path})
		require.NoError(t, err, types)
		web := rt.Agent.Services[0]
		require.Equal(t, []string{want, want, want},
			[]string{rt.Agent.Checks[0].Kind(), web.Checks[0].Kind(), web.Sidecar.Checks[0].Kind()}, types)
		require.Len(t, warnings, 3, types)
		require.Contains(t, warnings[0], "define a separate check for each")
		_, warnings, err = ServicesIn([]string{path})
		require.NoError(t, err)
		require.Len(t, warnings, 2, types)
	}
}
