package archive

import (
	"bytes"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSecrets(t *testing.T) {
	t.Parallel()
	of := func(file []byte) string {
		s := Secrets{}
		_, err := Read(bytes.NewReader(file), func(r Record) error { s.Note(r); return nil })
		require.NoError(t, err)
		return s.String()
	}
	require.Empty(t, of(save(t, newCluster(t), t.TempDir())))
	require.Equal(t, "ACL tokens", of(save(t, withTokens(t, "A", "app").cluster, t.TempDir())))
	released, err := os.ReadFile("testdata/released.snap")
	require.NoError(t, err)
	require.Equal(t, "ACL tokens, any secrets in the KV store, the credentials of auth methods, "+
		"the private key of the mesh CA, the secrets of peerings", of(released))
}
