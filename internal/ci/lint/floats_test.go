package lint

import (
	"regexp"
	"strings"
	"testing"
)

// notInRuns are the folders of code that has no effect on a simulated run, or that only judges, sums up or draws
// runs. Its floating-point numbers may differ between processors in the last bit.
var notInRuns = []string{"agent/cli", "agent/internal/telemetry", "agent/mesh/balance", "bench", "cmd", "linearizability",
	"spec", "sim/study/report", "sim/study/stats"}

var outsideRuns = regexp.MustCompile(`^(` + strings.Join(notInRuns, "|") + `)(/|$)`)

// These functions of package math have code of their own for some processors, or products that Go fuses there.
func TestMathIsPortable(t *testing.T) {
	t.Parallel()
	inexact := regexp.MustCompile(`\b(math\.(Exp\w*|Log\w*|Pow|Cbrt|Hypot|Erf\w*|Gamma|Lgamma|(Sin|Cos|Tan|Asin|Acos|Atan)\w*)|` +
		`(Exp|Norm)Float64|NewZipf)\(`)
	for _, s := range sources(t) {
		if s.test || s.dir == "internal/portable" || outsideRuns.MatchString(s.dir) {
			continue
		}
		if found := inexact.FindStringSubmatch(s.text); found != nil {
			t.Errorf("%s calls %s, so a seed may give another run on another processor: use internal/portable", s.path, found[1])
		}
	}
}
