package lint

import (
	"go/ast"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// apiLayers are the packages on a request's way to the servers, with what each must not import.
var apiLayers = map[string][]string{
	"agent/api/http":            {"net/http/httptest"},
	"agent/daemon/consulagents": {"concord/agent/api/http", "net/http/httptest"},
	"agent/api/endpoint":        {"concord/agent/api/http", "net/http/httptest"},
	"agent/api/call":            {"concord/agent/api/http", "concord/agent/api/endpoint", "net/http"},
	"agent/api/admission":       {"concord/agent/api/http", "concord/agent/api/endpoint", "concord/agent/api/call", "net/http"},
}

// Handlers do not know their transport, and no caller imitates HTTP to reach them (agent/api/endpoint/DESIGN.md).
func TestLayersOfTheAPI(t *testing.T) {
	t.Parallel()
	for layer, forbidden := range apiLayers {
		found := false
		for _, s := range sources(t) {
			if s.test || !strings.HasPrefix(s.dir+"/", layer+"/") {
				continue
			}
			found = true
			for _, p := range imports(s) {
				if slices.Contains(forbidden, p) {
					t.Errorf("%s imports %s", s.path, p)
				}
			}
			ast.Inspect(s.file, func(n ast.Node) bool {
				if why := imitatesHTTP(n, layer); why != "" {
					t.Errorf("%s %s", s.fset.Position(n.Pos()), why)
				}
				return true
			})
		}
		if !found {
			t.Errorf("%s has no files", layer)
		}
	}
}

var readsResponseHeader = regexp.MustCompile(`\.Header\(\)\.(Get|Values)$`)

func imitatesHTTP(n ast.Node, layer string) (why string) {
	switch n := n.(type) {
	case *ast.CompositeLit:
		if n.Type != nil && types.ExprString(n.Type) == "http.Request" {
			return "makes up an HTTP request: use endpoint.Input"
		}
	case *ast.SelectorExpr:
		switch name := types.ExprString(n); {
		case strings.HasPrefix(name, "http.NewRequest"):
			return "makes up an HTTP request: use endpoint.Input"
		case layer != "agent/api/http" && (name == "http.Request" || name == "http.ResponseWriter"):
			return "names " + name + ": use endpoint.Input and endpoint.Result"
		case readsResponseHeader.MatchString(name):
			return "reads a response header back: use call.Meta"
		}
	}
	return ""
}
