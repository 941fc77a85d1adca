//go:build system

package endpoint

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
)

// The validator that most tools use (https://pypi.org/project/openapi-spec-validator) finds nothing wrong.
func TestSpecificationIsValid(t *testing.T) {
	if testing.Short() {
		t.Skip("takes a quarter of a minute")
	}
	t.Parallel()
	need.Python(t, "openapi_spec_validator")
	file := filepath.Join(t.TempDir(), "openapi.json")
	require.NoError(t, os.WriteFile(file, specification(), 0o600))
	out, err := exec.CommandContext(t.Context(), "python3", "-m", "openapi_spec_validator", file).CombinedOutput()
	require.NoError(t, err, "%s", out)
}
