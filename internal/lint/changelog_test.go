package lint

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/changes"
)

// Each line under "Changed" and each upgrade note names a script, which TestChangedBehaviour in cmd/node/e2e runs.
// That of a correction or a break has both halves.
func TestEachChangeHasAScript(t *testing.T) {
	t.Parallel()
	scripts, err := changes.Read(os.DirFS("../.."))
	require.NoError(t, err, `see "A script for each change" in docs/testing.md`)
	require.NotEmpty(t, scripts)
}
