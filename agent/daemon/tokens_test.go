package daemon

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The configuration has the token "a" at the start. A step sets one over the API, or reloads with one in the
// configuration: "persist" does so with persistence, and "reload" without.
func TestWhichTokenAReloadLeaves(t *testing.T) {
	t.Parallel()
	for steps, want := range map[string]string{
		"set=x reload=a":                           "x",
		"set= reload=a":                            "",
		"set=x reload=b":                           "b",
		"set=x reload=":                            "",
		"set= reload=b":                            "b",
		"set=x reload=b reload=a":                  "a",
		"set=x reload=b set=y reload=b":            "y",
		"set=x persist=b":                          "b",
		"set=x persist=a persist=b":                "b",
		"persist=a set=x persist=b persist=":       "x",
		"persist=a set=x set= persist=b":           "b",
		"persist=a set=x reload=a":                 "x",
		"persist=a set=x persist=b reload=b":       "b",
		"persist=a set=x reload=a set=y persist=b": "x",
	} {
		for _, kind := range kinds {
			if kind != "agent" && strings.HasPrefix(steps, "persist") { // these wait for the disk
				continue
			}
			with := func(secret string) (c Tokens) {
				*c.names()[kind] = secret
				return c
			}
			files := map[string]string{"persist": filepath.Join(t.TempDir(), "acl-tokens.json")}
			tokens, err := openTokens(with("a"), "")
			require.NoError(t, err)
			for step := range strings.FieldsSeq(steps) {
				if verb, secret, _ := strings.Cut(step, "="); verb == "set" {
					require.NoError(t, tokens.set(kind, secret))
				} else {
					require.NoError(t, tokens.configure(with(secret), files[verb]))
				}
			}
			require.Equal(t, with(want), *tokens.now.Load(), "%s: %s", kind, steps)
		}
	}
}

func TestReloadKeepsTokensThatNoOperatorChanged(t *testing.T) {
	t.Parallel()
	tokens, err := openTokens(Tokens{Agent: "a"}, "")
	require.NoError(t, err)
	require.NoError(t, tokens.set("agent", "x"))
	tokens.configureAgent("renewed")
	require.NoError(t, tokens.configure(Tokens{Agent: "renewed", DNS: "d"}, ""))
	require.Equal(t, Tokens{Agent: "x", DNS: "d"}, *tokens.now.Load())
}

func TestTokenPersistedUnderAFormerNameCanBeRemoved(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "acl-tokens.json")
	require.NoError(t, os.WriteFile(file, []byte(`{"agent_master": "old"}`), 0o600))
	tokens, err := openTokens(Tokens{}, file)
	require.NoError(t, err)
	require.Equal(t, "old", tokens.now.Load().Recovery)
	require.NoError(t, tokens.set("agent_recovery", ""))
	tokens, err = openTokens(Tokens{}, file)
	require.NoError(t, err)
	require.Empty(t, tokens.now.Load().Recovery)
}
