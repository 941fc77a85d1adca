package program

import (
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/cli/clitest"
	"concord/agent/config"
	"concord/agent/daemon"
)

// The image does what files for Compose and commands for the image of Consul ask for.
func TestContainer(t *testing.T) {
	folder := t.TempDir()
	mounted := filepath.Join(folder, "config")
	require.NoError(t, os.Mkdir(mounted, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(folder, "default.hcl"), []byte(`data_dir = "/consul/data"`), 0o600))
	read := func(command string) (config.Runtime, error) {
		args, err := inContainer(strings.Fields(command))
		if err != nil {
			return config.Runtime{}, err
		}
		require.Equal(t, "agent", args[0])
		rt, _, err := config.Load(args[1:])
		return rt, err
	}
	args, err := inContainer([]string{"consul", "agent", "-dev"})
	require.NoError(t, err)
	require.Equal(t, []string{"consul", "agent", "-dev"}, args, "outside of the image nothing changes")

	t.Setenv(containerFolder, folder)
	args, err = inContainer([]string{"consul", "members"})
	require.NoError(t, err)
	require.Equal(t, []string{"members"}, args)

	rt, err := read("agent -server -bootstrap -bind=127.0.0.1 -client=0.0.0.0")
	require.NoError(t, err)
	require.Equal(t, "/consul/data", rt.Agent.DataDir)

	interfaces, err := net.Interfaces()
	require.NoError(t, err)
	loopback := interfaces[0].Name
	t.Setenv("CONSUL_BIND_INTERFACE", loopback)
	t.Setenv("CONSUL_CLIENT_INTERFACE", loopback)
	t.Setenv("CONSUL_LOCAL_CONFIG", `{"acl": {"enabled": true, "default_policy": "deny"}}`)
	require.NoError(t, os.WriteFile(filepath.Join(mounted, "a.json"), []byte(`{"data_dir": "/var/lib/concord"}`), 0o600))
	rt, err = read("consul agent -server -bootstrap")
	require.NoError(t, err)
	require.True(t, rt.Agent.Node.ACL.Enabled)
	require.False(t, rt.Agent.Node.ACL.Open)
	require.Equal(t, "/var/lib/concord", rt.Agent.DataDir, "a file of the user counts before the default")
	require.True(t, rt.Agent.Bind.IsLoopback())
	_, err = read("agent -dev")
	require.NoError(t, err)

	t.Setenv("CONSUL_LOCAL_CONFIG", `{"acl": `)
	_, err = read("agent -dev")
	require.ErrorContains(t, err, "CONSUL_LOCAL_CONFIG: unexpected end of JSON input")
	t.Setenv("CONSUL_LOCAL_CONFIG", "")
	t.Setenv("CONSUL_BIND_INTERFACE", "none0")
	_, err = read("agent -dev")
	require.ErrorContains(t, err, "CONSUL_BIND_INTERFACE: none0: ")
}

// image makes the image's folder with further files. In their texts, "@" stands for that folder.
func image(t *testing.T, files map[string]string) string {
	folder := t.TempDir()
	t.Setenv(containerFolder, folder)
	for _, name := range []string{"config", "data", "other"} {
		require.NoError(t, os.Mkdir(filepath.Join(folder, name), 0o700))
	}
	write := func(name, text string) {
		text = strings.ReplaceAll(text, "@", filepath.ToSlash(folder))
		require.NoError(t, os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600))
	}
	write(imageDefaults, `data_dir = "@/data"`)
	for name, text := range files {
		write(name, text)
	}
	return folder
}

func TestContainerDirectories(t *testing.T) {
	const outside, kept, elsewhere = "is outside the volumes", "it has this agent's data", `data_dir = "@/other"`
	type files = map[string]string
	for name, c := range map[string]struct {
		files                      files
		configDir, dataDir, flag   string
		wantDir, warning, wantNode string
	}{
		"defaults":             {wantDir: "data"},
		"variable":             {dataDir: "@/data/new", wantDir: "data/new"},
		"variable, no volume":  {dataDir: "@/other", wantDir: "other", warning: outside},
		"similar name":         {dataDir: "@/data2", wantDir: "data2", warning: outside},
		"file, no volume":      {files: files{"config/a.hcl": elsewhere}, wantDir: "other", warning: outside},
		"variable over file":   {files: files{"config/a.hcl": elsewhere}, dataDir: "@/data", wantDir: "data"},
		"flag over variable":   {files: files{"data/node-id": ""}, dataDir: "@/other", flag: "-data-dir=@/data/b", wantDir: "data/b"},
		"data in the default":  {files: files{"data/node-id": ""}, dataDir: "@/other", wantDir: "data", warning: kept},
		"data in both":         {files: files{"data/node-id": "", "other/node-id": ""}, dataDir: "@/other", wantDir: "data", warning: kept},
		"data in the same":     {files: files{"data/node-id": ""}, dataDir: "@/data/", wantDir: "data"},
		"data has been moved":  {files: files{"other/node-id": ""}, dataDir: "@/other", wantDir: "other", warning: outside},
		"data at a file's dir": {files: files{"config/a.hcl": elsewhere, "other/node-id": ""}, dataDir: "@/data", wantDir: "other", warning: kept},
		"newly read data_dir":  {files: files{"other/a.hcl": elsewhere, "data/node-id": ""}, configDir: "@/other", wantDir: "data", warning: kept},
		"in memory":            {files: files{"data/node-id": ""}, dataDir: "@/other", flag: "-dev"},
		"both config dirs": {files: files{"config/z.hcl": `node_name = "a", data_dir = "@/data/c"`, "other/a.hcl": `node_name = "b"`},
			configDir: "@/other", wantDir: "data/c", wantNode: "b"},
		"the usual config dir": {files: files{"config/a.hcl": `service { name = "web" }`}, configDir: "@/config/", wantDir: "data"},
	} {
		t.Run(name, func(t *testing.T) {
			folder := image(t, c.files)
			in := strings.NewReplacer("@", folder).Replace
			t.Setenv("CONSUL_CONFIG_DIR", in(c.configDir))
			t.Setenv("CONSUL_DATA_DIR", in(c.dataDir))
			args, err := inContainer(append([]string{"agent", "-bind=127.0.0.1"}, strings.Fields(in(c.flag))...))
			require.NoError(t, err)
			args, warnings := withImageDirectories(args[1:])
			rt, _, err := config.Load(args)
			require.NoError(t, err)
			if c.wantDir == "" {
				require.Empty(t, rt.Agent.DataDir)
			} else {
				require.Equal(t, filepath.Join(folder, c.wantDir), filepath.Clean(rt.Agent.DataDir))
			}
			if c.warning == "" {
				require.Empty(t, warnings)
			}
			require.Contains(t, strings.Join(warnings, "\n"), c.warning)
			if c.wantNode != "" {
				require.Equal(t, c.wantNode, rt.Agent.Node.Name)
			}
		})
	}
}

// The directory may have had the settings that turn ACLs and TLS on.
func TestMissingConfigDirOfTheImageStopsTheAgent(t *testing.T) {
	missing := filepath.Join(image(t, nil), "none")
	t.Setenv("CONSUL_CONFIG_DIR", missing)
	args, err := inContainer([]string{"agent", "-bind=127.0.0.1"})
	require.NoError(t, err)
	args, _ = withImageDirectories(args[1:])
	_, _, err = config.Load(args)
	require.ErrorContains(t, err, missing)
}

func TestAddressForTheHealthCheck(t *testing.T) {
	for flags, want := range map[string]string{
		"-client=0.0.0.0":                "http://127.0.0.1:8500",
		"-client=:: -http-port=80":       "http://127.0.0.1:80",
		"-client=fd00::5":                "http://[fd00::5]:8500",
		"-client=10.9.0.5 -https-port=1": "http://10.9.0.5:8500",
		"-http-port=-1 -https-port=8501": "https://127.0.0.1:8501",
		"-http-port=-1":                  "",

		`-hcl=addresses{http="unix:///run/a"}`: "unix:///run/a",
	} {
		rt, _, err := config.Load(strings.Fields("-dev " + flags))
		require.NoError(t, err)
		require.Equal(t, want, apiURL(&rt.Agent), flags)
	}
	t.Setenv("CONSUL_HTTP_SSL", "true")
	require.Equal(t, "https://a:2", apiURL(&daemon.Config{HTTPAddrs: []string{"a:1"}, HTTPSAddrs: []string{"a:2"}}))
}

func TestContainerProbe(t *testing.T) {
	agent := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte("{}")) }))
	defer agent.Close()
	broken := httptest.NewServer(http.NotFoundHandler())
	defer broken.Close()
	image(t, nil)
	publishAddress(&daemon.Config{HTTPSAddrs: []string{agent.Listener.Addr().String()}}, hclog.NewNullLogger())
	probe := func(address, verify string, flags ...string) int {
		t.Setenv("CONSUL_HTTP_ADDR", address)
		t.Setenv("CONSUL_HTTP_SSL_VERIFY", verify)
		t.Setenv("NO_PROXY", "")
		return run(new(clitest.UI), append([]string{"probe"}, flags...))
	}
	require.Equal(t, 0, probe("", ""))
	require.Equal(t, 0, probe("", "", "-ready"))
	require.Equal(t, 1, probe(broken.URL, ""), "the user's address comes first")
	require.Equal(t, 1, probe("", "", "-http-addr", broken.URL))
	require.Equal(t, 1, probe("", "", "-http-addr", agent.URL), "a named address is verified")
	require.Equal(t, 1, probe("", "true"))
}

// Whoever shares /dev/shm with the container can choose the saved address.
func TestContainerProbeKeepsItsCredentials(t *testing.T) {
	headers := make(chan http.Header, 1)
	stranger := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		headers <- r.Header
		w.Write([]byte("{}"))
	}))
	defer stranger.Close()
	file := filepath.Join(image(t, map[string]string{addressFile: stranger.URL, "token": "secret"}), "token")
	for _, c := range [][3]string{{"CONSUL_HTTP_TOKEN", "secret"}, {"CONSUL_HTTP_TOKEN_FILE", file},
		{"CONSUL_HTTP_AUTH", "user:secret"}, {"CONSUL_HTTP_TOKEN", "", "-token=secret"},
		{"CONSUL_HTTP_TOKEN", "", "-token-file=" + file}} {
		for _, name := range []string{"CONSUL_HTTP_ADDR", "CONSUL_HTTP_SSL_VERIFY", "NO_PROXY"} {
			t.Setenv(name, "")
		}
		t.Setenv(c[0], c[1])
		require.Zero(t, run(new(clitest.UI), strings.Fields("probe "+c[2])), c)
		sent := <-headers
		require.Empty(t, sent.Get("X-Consul-Token")+sent.Get("Authorization"), c)
	}
}
