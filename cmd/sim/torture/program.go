package torture

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"concord/agent/test/agentproc"
)

// ours is the word of -program for this checkout's server.
const ours = "concord"

// program is what the servers of a run are.
type program struct {
	Name, Path string
	// Foreign programs are held to what Consul promises, which is less than what Concord does.
	Foreign bool
}

// findPrograms finds the programs, and builds ours unless -binary names it. clean removes what was built.
func (o options) findPrograms() (all []program, clean func(), err error) {
	clean = func() {}
	words := o.programs
	if len(words) == 0 {
		words = []string{ours}
	}
	for _, word := range words {
		p := program{Name: ours, Path: o.binary}
		if word != ours {
			p = program{Name: filepath.Base(word), Path: word, Foreign: true}
		}
		if p.Path != "" {
			if p.Path, err = executable(p); err != nil {
				return nil, clean, err
			}
		}
		all = append(all, p)
	}
	built := ""
	for i := range all {
		if all[i].Path == "" && built == "" {
			if built, clean, err = build(); err != nil {
				return nil, clean, err
			}
		}
		all[i].Path = cmp.Or(all[i].Path, built)
	}
	return all, clean, nil
}

func executable(p program) (string, error) {
	if !p.Foreign {
		return filepath.Abs(p.Path)
	}
	path, err := exec.LookPath(p.Path)
	if err != nil {
		return "", fmt.Errorf("-program needs the word %s or a program: %w", ours, err)
	}
	return filepath.Abs(path)
}

func build() (path string, clean func(), err error) {
	dir, err := os.MkdirTemp("", "concord-torture-build-")
	if err != nil {
		return "", func() {}, err
	}
	fmt.Println("building the server; the first time this takes minutes")
	path = filepath.Join(dir, "node")
	if err := agentproc.Build(context.Background(), ".", path); err != nil {
		os.RemoveAll(dir)
		return "", func() {}, fmt.Errorf("build the server: %w", err)
	}
	return path, func() { os.RemoveAll(dir) }, nil
}

// ask runs a command of the program that starts no server.
func (p program) ask(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return agentproc.Output(ctx, p.Path, args...)
}

// version is the first line of what the program says about itself.
func (p program) version() string {
	text, err := p.ask("version")
	if first, _, _ := strings.Cut(text, "\n"); err == nil && first != "" {
		return first
	}
	return "not told"
}

// refuses tells whether a foreign program takes a file of configuration for wrong.
func (p program) refuses(file string) bool {
	if !p.Foreign {
		return false
	}
	_, err := p.ask("validate", file)
	return err != nil
}
