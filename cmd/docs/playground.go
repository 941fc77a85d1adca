package main

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"concord/sim/trace/viewer"
)

// playgroundFolder has the playground, in the repository and on the site.
const (
	playgroundFolder = "sim/playground/"
	playgroundPage   = playgroundFolder + "index.html"
)

// generated are the files of the playground that the repository does not have, given its root.
var generated = map[string]func(root string) ([]byte, error){
	playgroundFolder + "playground.wasm.gz": compile,
	playgroundFolder + "wasm_exec.js":       runtimeScript,
	playgroundFolder + "viewer.js":          func(string) ([]byte, error) { return []byte(viewer.Script()), nil },
}

// addPlayground adds the files of the playground that the repository has.
func (s *site) addPlayground() {
	names, _ := fs.Glob(s.root, playgroundFolder+"*") // the pattern is well-formed
	for _, name := range names {
		if isPlayground(name) {
			s.extra[name] = true
		}
	}
}

// isPlayground tells whether a browser needs a file of the repository under its own name.
func isPlayground(name string) bool {
	return strings.HasPrefix(name, playgroundFolder) && slices.Contains([]string{".html", ".js", ".css"}, path.Ext(name))
}

// generate adds the generated files to a site that has the playground. The other pages do not need the go command.
func generate(root string, files map[string][]byte) (err error) {
	if files[playgroundPage] == nil {
		return nil
	}
	if _, err := exec.LookPath("go"); err != nil {
		fmt.Fprintln(os.Stderr, "docs: the playground will not start, because it needs the go command:", err)
		return nil
	}
	for name, content := range generated {
		if files[name], err = content(root); err != nil {
			return err
		}
	}
	return nil
}

// compile returns the playground's program. It is compressed here, because a static host may not do that.
func compile(root string) ([]byte, error) {
	fmt.Fprintln(os.Stderr, "Compiling the playground. The first time takes about a minute.")
	folder, err := os.MkdirTemp("", "playground")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(folder)
	program := filepath.Join(folder, "playground.wasm")
	if _, err := goForBrowser(root, "build", "-ldflags=-s -w", "-o", program, "./"+playgroundFolder+"wasm"); err != nil {
		return nil, err
	}
	wasm, err := os.ReadFile(program)
	if err != nil {
		return nil, err
	}
	var packed bytes.Buffer
	z, _ := gzip.NewWriterLevel(&packed, gzip.BestCompression) // the level is valid
	_, err = z.Write(wasm)
	err = errors.Join(err, z.Close())
	return packed.Bytes(), err
}

// runtimeScript returns the script that runs the program. Both must come from the same release of Go.
func runtimeScript(root string) ([]byte, error) {
	goroot, err := goForBrowser(root, "env", "GOROOT")
	if err != nil {
		return nil, err
	}
	return os.ReadFile(filepath.Join(goroot, "lib", "wasm", "wasm_exec.js"))
}

// goForBrowser runs the go command in the repository, for WebAssembly, and returns what it prints.
func goForBrowser(root string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.Command("go", args...)
	cmd.Dir, cmd.Env, cmd.Stderr = root, append(os.Environ(), "GOOS=js", "GOARCH=wasm", "CGO_ENABLED=0"), &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("cannot build the playground: go %s: %w\n%s", args[0], err, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}
