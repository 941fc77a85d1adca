package config

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/daemon/admission"
)

const someSecret = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="

// Nothing in a configuration can open a closed cluster.
func TestSecureDecides(t *testing.T) {
	t.Parallel()
	for piece, want := range map[string]string{
		`encrypt_verify_incoming = false`:                       "encrypt_verify_incoming cannot be set together with secure",
		`encrypt = "` + someSecret + `"`:                        "encrypt cannot be set together with secure",
		`acl { default_policy = "allow" }`:                      "acl.default_policy cannot be set together with secure",
		`acl { down_policy = "allow" }`:                         `acl.down_policy cannot be "allow"`,
		`verify_incoming = false`:                               "tls.defaults.verify_incoming cannot be set together with secure",
		`tls { internal_rpc { ca_file = "a" } }`:                "tls.internal_rpc.ca_file cannot be set together with secure",
		`ports { grpc = 8502 }  addresses { grpc = "0.0.0.0" }`: "secure: 0.0.0.0:8502 would expose tokens in plaintext",
		`client_addr = "0.0.0.0"`:                               "secure: 0.0.0.0:8500 would expose tokens in plaintext",
		`retry_join = ["provider=file path=/a"]`:                "retry_join cannot use cloud auto-join together with secure",
		`ports { serf_wan = 8302 }`:                             "a secure cluster has one datacenter",
		`join_secret = "swordfish"`:                             "32 random bytes",
		`join_secret_file = "/none"`:                            "mutually exclusive",
		`join_secret = "" join_secret_file = ""`:                "set join_secret_file to",
		`join_secret = "" join_secret_file = "/none"`:           "join_secret_file: open /none",
	} {
		args := []string{"-node", "n1", "-data-dir", t.TempDir(), "-bind", "127.0.0.1", "-secure", "-hcl",
			`join_secret = "` + someSecret + `"`, "-hcl", piece}
		_, _, err := Load(args)
		require.ErrorContains(t, err, want, piece)
	}
	_, _, err := Load([]string{"-dev", "-secure", "-join-secret", someSecret})
	require.ErrorContains(t, err, "secure needs a data_dir")
	_, _, err = Load([]string{"-data-dir", t.TempDir(), "-join-secret", someSecret})
	require.ErrorContains(t, err, "have no effect without secure")
}

// A member has all settings of a closed cluster, and needs no join secret.
func TestSecureMember(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	args := []string{"-node", "n1", "-data-dir", dir, "-bind", "127.0.0.1", "-secure"}
	rt, _, err := Load(append(args, "-join-secret", someSecret))
	require.NoError(t, err)
	require.Equal(t, someSecret, rt.JoinSecret.Text())

	in := admission.In(dir)
	require.NoError(t, os.Mkdir(string(in), 0o700))
	member := `{"Authority": "pem", "GossipKey": "` + someSecret + `", "Token": "mine"}`
	require.NoError(t, os.WriteFile(filepath.Join(string(in), "member.json"), []byte(member), 0o600))
	rt, _, err = Load(args)
	require.NoError(t, err)
	p := rt.Agent
	require.Nil(t, rt.JoinSecret)
	require.Equal(t, someSecret, p.EncryptKey)
	require.Equal(t, "mine", p.ACL.Tokens.Agent)
	require.Empty(t, p.ACL.Tokens.Default)
	require.True(t, p.Node.ACL.Enabled && !p.Node.ACL.Open && p.TLS.Enroll && p.TLS.RPC.VerifyServerHostname)
	require.NotContains(t, p.Debug, "mine")
	require.Equal(t, -1, p.SerfWANPort)
	require.True(t, p.Node.Closed)
	require.Nil(t, p.Invitation)
	rt, _, err = Load(append(args, "-join-secret", someSecret))
	require.NoError(t, err)
	require.Equal(t, someSecret, rt.Agent.Invitation.Text())
	_, warnings, err := Load(append(args, "-join-secret-file", filepath.Join(dir, "removed")))
	require.NoError(t, err)
	require.Empty(t, warnings)
	_, warnings, err = Load(append(args, "-join-secret", "swordfish"))
	require.NoError(t, err)
	require.Len(t, warnings, 1)
	require.Contains(t, warnings[0], "ignored, because this agent has joined already")
	_, _, err = Load(args[:len(args)-1])
	require.ErrorContains(t, err, "start this agent with -secure")

	_, _, err = Load(append(args, "-server"))
	require.ErrorContains(t, err, "this agent joined as a client agent")
	require.NoError(t, os.WriteFile(filepath.Join(string(in), "member.json"), []byte("{}"), 0o600))
	_, _, err = Load(args)
	require.ErrorContains(t, err, "member.json: a required field is missing")
}
