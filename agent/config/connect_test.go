package config

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/authority"
)

// A login at Vault is a section in a section, which HCL and JSON write in different ways.
func TestVaultLogin(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		`connect { ca_provider = "vault" ca_config { address = "http://v:8200" root_pki_path = "a"
			intermediate_pki_path = "b" auth_method { type = "approle" params { role_id = "r" secret_id = "s" } } } }`,
		`{"connect": {"ca_provider": "vault", "ca_config": {"address": "http://v:8200", "root_pki_path": "a",
			"intermediate_pki_path": "b", "auth_method": {"type": "approle", "params": {"role_id": "r", "secret_id": "s"}}}}}`,
	} {
		c := load(t, "-hcl", text).Agent.Connect
		written, _ := authority.Initial(c.Settings)
		s, unknown, err := authority.ParseSettings(c.Provider, written)
		require.NoError(t, err)
		require.Empty(t, unknown)
		require.Equal(t, map[string]any{"role_id": "r", "secret_id": "s"}, s.Vault.AuthMethod.Params)
	}
}

func TestVaultRootOnlyInThePrimary(t *testing.T) {
	t.Parallel()
	const vault = `connect { ca_provider = "vault" ca_config { address = "http://v:8200" token = "t"
		intermediate_pki_path = "b" } }`
	load(t, "-hcl", vault, "-hcl", `datacenter = "dc2", primary_datacenter = "dc1"`)
	_, _, err := Load([]string{"-dev", "-hcl", vault})
	require.ErrorContains(t, err, "must provide a valid path to a root PKI backend")
}
