//go:build system

package coordinate

import (
	"os/exec"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/need"
)

// TestNoFusedProducts: on some machines Go makes one instruction of a product and a sum. That rounds once instead of
// twice, unless the product is converted first. Then simulations would not replay there.
func TestNoFusedProducts(t *testing.T) {
	if testing.Short() {
		t.Skip("compiles for another machine")
	}
	t.Parallel()
	cmd := exec.Command(need.Go(t), "build", "-gcflags=-S", ".")
	cmd.Env = append(cmd.Environ(), "GOOS=linux", "GOARCH=arm64", "CGO_ENABLED=0")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, string(out))
	require.Regexp(t, `\bFMULD\b`, string(out), "products are there to be seen")
	require.Empty(t, regexp.MustCompile(`\bFN?M(ADD|SUB)[SD]\b`).FindAllString(string(out), -1))
}
