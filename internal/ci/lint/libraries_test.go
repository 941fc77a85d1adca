package lint

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Only internal/text/hcltext calls the HCL library's parsers, because it bounds their input. Others may read the tree.
func TestHCLIsParsedInOnePlace(t *testing.T) {
	t.Parallel()
	for _, s := range sources(t) {
		for _, p := range imports(s) {
			part, isHCL := strings.CutPrefix(p, "github.com/hashicorp/hcl")
			if isHCL && s.dir != "internal/text/hcltext" && !slices.Contains([]string{"/hcl/ast", "/hcl/token"}, part) {
				t.Errorf("%s imports %s: use internal/text/hcltext", s.path, p)
			}
		}
	}
}

// The Prometheus library panics at a label value that is not UTF-8, so only agent/internal/telemetry passes labels to it.
func TestLabelsGoThroughTelemetry(t *testing.T) {
	t.Parallel()
	labelled := regexp.MustCompile(`\bprometheus\.(New\w+Vec|Labels|(Must)?NewConst\w+)\b`)
	for _, s := range sources(t) {
		if found := labelled.FindString(s.text); found != "" && !s.test && s.dir != "agent/internal/telemetry" {
			t.Errorf("%s uses %s: use agent/internal/telemetry", s.path, found)
		}
	}
}
