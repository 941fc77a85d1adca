//go:build system

package lint

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/internal/need"
)

// listed is a package as `go list` describes it. It is also the importer of its own files.
type listed struct {
	ImportPath, Dir string
	GoFiles         []string
	ImportMap       map[string]string
	Module          struct{ Main bool }
	checked         map[string]*types.Package
}

func (p *listed) Import(path string) (*types.Package, error) {
	if mapped, ok := p.ImportMap[path]; ok {
		path = mapped
	}
	return p.checked[path], nil
}

// All packages and the first tier's tests pass the compiler's type check for a Mac. The compiler itself would need
// minutes, most of them for the code of dependencies.
func TestCompilesOnAMac(t *testing.T) {
	t.Parallel()
	list := exec.Command(need.Go(t), "list", "-deps", "-test", "-json=ImportPath,Dir,GoFiles,ImportMap,Module", "./...")
	list.Dir, list.Stderr = "../..", t.Output()
	list.Env = append(os.Environ(), "GOOS=darwin", "GOARCH=arm64", "CGO_ENABLED=0")
	out, err := list.Output()
	require.NoError(t, err)

	fset, files, checked := token.NewFileSet(), map[string]*ast.File{}, map[string]*types.Package{"unsafe": types.Unsafe}
	for packages := json.NewDecoder(bytes.NewReader(out)); packages.More(); {
		p := &listed{checked: checked}
		require.NoError(t, packages.Decode(p))
		if p.ImportPath == "unsafe" || strings.HasSuffix(p.ImportPath, ".test") { // The go command writes a test's main.
			continue
		}
		var own []*ast.File
		unseen := false // A package is listed again for each test that changes one of its dependencies.
		for _, name := range p.GoFiles {
			if name = filepath.Join(p.Dir, name); files[name] == nil {
				files[name], err = parser.ParseFile(fset, name, nil, parser.SkipObjectResolution)
				require.NoError(t, err)
				unseen = true
			}
			own = append(own, files[name])
		}
		config := types.Config{Importer: p, IgnoreFuncBodies: !p.Module.Main || !unseen,
			Error: func(err error) { assert.Fail(t, err.Error()) }}
		path, _, _ := strings.Cut(p.ImportPath, " ")
		checked[p.ImportPath], _ = config.Check(path, fset, own, nil)
	}
	require.Contains(t, checked, "concord/cmd/sim")
}
