package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const anyHost = `node_name = "n1"  bind_addr = "127.0.0.1"  data_dir = "/data"`

// Files are validated on build hosts. What only this host lacks stops an agent, but not validate.
func TestValidateOnlyWarnsOfThisHost(t *testing.T) {
	t.Parallel()
	const nothing = `"{{ GetInterfaceIP \"absent0\" }}"`
	cases := map[string]string{
		`advertise_addr = "{{ \"127.0.0.1 127.0.0.2\" }}"`: "addresses",
		fmt.Sprintf("data_dir = %q", file(t, "plain", "")): "is not a directory",
		`secure = true`: "has not joined",
		`secure = true  join_secret_file = "/absent/secret"`: "/absent/secret",
	}
	for _, form := range []string{"advertise_addr = %s", "advertise_addr_wan = %s", "advertise_addr_ipv6 = %s",
		"bind_addr = %s", "client_addr = %s", "serf_lan = %s", "addresses { http = %s }", "addresses { dns = %s }",
		"retry_join = [%s]", "recursors = [%s]"} {
		cases[fmt.Sprintf(form, nothing)] = "matches no address"
	}
	for text, problem := range cases {
		base, own := file(t, "a.hcl", anyHost), file(t, "b.hcl", text)
		warnings, err := Validate([]string{base, own}, "")
		require.NoError(t, err, text)
		require.Regexp(t, problem+".*would not start on this host", fmt.Sprint(warnings))
		_, _, err = Load([]string{"-config-file", base, "-config-file", own})
		require.ErrorContains(t, err, problem, text)
	}
	for _, text := range []string{`advertise_addr = "{{ NoSuchFunction }}"`, `advertise_addr = "127.0.0.1 127.0.0.2"`,
		`secure = true  join_secret = "wrong"`, "advertise_addr = " + nothing + "  bootstrap = true"} {
		_, err := Validate([]string{file(t, "a.hcl", anyHost), file(t, "b.hcl", text)}, "")
		require.Error(t, err, "%s is wrong on every host", text)
	}
}

func TestValidateNamesAnExposedServer(t *testing.T) {
	t.Parallel()
	const key = `encrypt = "YSBnb3NzaXAga2V5IGZvciB0ZXN0cywgMzIgYnl0ZXM="`
	dataWith := func(path string) string {
		dir := t.TempDir()
		require.NoError(t, os.MkdirAll(filepath.Join(dir, path), 0o700))
		return fmt.Sprintf("  data_dir = %q", dir)
	}
	base := file(t, "a.hcl", anyHost+`  server = true  acl { enabled = true, default_policy = "deny" }`)
	open := file(t, "b.hcl", `bind_addr = "10.0.0.1"`)
	for text, exposed := range map[string]bool{
		``:                                     true,
		`bind_addr = "127.0.0.1"`:              false,
		`server = false`:                       false,
		`server = false` + dataWith("server"):  true, // its unit has the flag
		dataWith("serf/local.keyring"):         false,
		`acl { default_policy = "allow" }`:     false,
		`acl { enabled = false }`:              false,
		`allow_unauthenticated_servers = true`: false,
		key:                                    false,
		key + `  encrypt_verify_incoming = false`: true,

		`tls { defaults { verify_incoming = true } }`:                                true,
		`tls { defaults { verify_server_hostname = true } }`:                         true,
		`tls { defaults { verify_incoming = true, verify_server_hostname = true } }`: false,
		`tls { defaults { verify_incoming = true, verify_outgoing = true } }`:        false,

		`tls { defaults { verify_incoming = true, verify_outgoing = true } }  auto_encrypt { allow_tls = true }`:        true,
		`tls { defaults { verify_incoming = true, verify_server_hostname = true } }  auto_encrypt { allow_tls = true }`: false,
	} {
		warnings, err := Validate([]string{base, open, file(t, "c.hcl", text)}, "")
		require.NoError(t, err, text)
		require.Equal(t, exposed, slices.ContainsFunc(warnings, func(w string) bool {
			return Grave(w) && strings.Contains(w, "allow_unauthenticated_servers")
		}), "%s: %q", text, warnings)
	}
}

func TestNullInALaterFile(t *testing.T) {
	t.Parallel()
	first := file(t, "a.hcl", anyHost+`  acl { enabled = true }  ports { http = 9500 }`)
	later := file(t, "b.json", `{"acl": null, "ports": {"http": null, "dns": null}, "encrypt": null}`)
	rt, warnings, err := Load([]string{"-config-file", first, "-config-file", later})
	require.NoError(t, err)
	require.Equal(t, []string{"127.0.0.1:9500"}, rt.Agent.HTTPAddrs)
	require.True(t, rt.Agent.Node.ACL.Enabled)
	require.Len(t, warnings, 2)
	require.Contains(t, warnings[0], "acl is null in "+later)
	require.Contains(t, warnings[1], "ports.http is null in "+later)

	rt, warnings, err = Load([]string{"-config-file", first, "-config-file", file(t, "b.json", `{"ports": {}}`)})
	require.NoError(t, err)
	require.Empty(t, warnings)
	require.Equal(t, []string{"127.0.0.1:9500"}, rt.Agent.HTTPAddrs)
}

// A host that is to have no default token must say so with an empty one, as the warning advises.
func TestNullKeepsATokenAndAnEmptyValueDoesNot(t *testing.T) {
	t.Parallel()
	shared := file(t, "a.hcl", anyHost+`  acl { enabled = true  tokens { default = "hush" } }`)
	for value, want := range map[string]string{"null": "hush", `""`: ""} {
		own := file(t, "b.json", `{"acl": {"tokens": {"default": `+value+`}}}`)
		rt, warnings, err := Load([]string{"-config-file", shared, "-config-file", own})
		require.NoError(t, err)
		require.Equal(t, want, rt.Agent.ACL.Tokens.Default)
		require.Equal(t, want != "", slices.ContainsFunc(warnings, Grave), warnings)
		require.NotContains(t, fmt.Sprint(warnings), "hush")
	}
}

func TestListOfOneValue(t *testing.T) {
	t.Parallel()
	first := file(t, "a.hcl", anyHost+`  client_addr = ["127.0.0.2"]  ports { http = [9500] }  retry_join = [["a"], "b"]`)
	rt, _, err := Load([]string{"-config-file", first, "-config-file", file(t, "b.json", `{"client_addr": ["127.0.0.3"]}`)})
	require.NoError(t, err)
	require.Equal(t, []string{"127.0.0.3:9500"}, rt.Agent.HTTPAddrs, "the later file wins")
	require.Equal(t, []string{"a", "b"}, rt.Agent.LAN.Retry)

	_, _, err = Load([]string{"-config-file", first, "-hcl", `client_addr = ["127.0.0.2", "127.0.0.3"]`})
	require.ErrorContains(t, err, "'client_addr' expected type 'string'")
}
