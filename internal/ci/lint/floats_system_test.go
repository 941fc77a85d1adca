//go:build system

package lint

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
)

// On arm64, Go makes one instruction of a product and a sum, even across statements and calls. That rounds once instead
// of twice. So the compiler is asked where it does that in the simulator, and in all that it imports from this module.
func TestNoFusedProducts(t *testing.T) {
	t.Parallel()
	const control = "internal/ci/lint/testdata/fused"
	build := exec.Command(need.Go(t), "build", "-trimpath", "-gcflags=concord/...=-d=fmahash=vy", "./sim/...", "./"+control)
	build.Dir = "../../.."
	build.Env = append(build.Environ(), "GOOS=linux", "GOARCH=arm64", "CGO_ENABLED=0")
	out, err := build.CombinedOutput()
	require.NoError(t, err, string(out))

	fused := regexp.MustCompile(`^fmahash triggered (\S+)`)
	compiled, controlFound := "", false
	for line := range strings.Lines(string(out)) {
		if name, ok := strings.CutPrefix(line, "# concord/"); ok {
			compiled = strings.TrimSpace(name)
		}
		switch found := fused.FindStringSubmatch(line); {
		case found == nil || outsideRuns.MatchString(compiled):
		case compiled == control:
			controlFound = true
		default:
			t.Errorf("%s: a seed may give another run on arm64: round the product, as in float64(a*b) + c", found[1])
		}
	}
	require.True(t, controlFound, "the compiler does not report the fused product of %s:\n%s", control, out)
}
