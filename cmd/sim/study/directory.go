package study

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"concord/sim/study"
	"concord/sim/study/report"
)

// newDirectory makes the first of figures/NAME, figures/NAME-2, ... that does not exist.
func newDirectory(name string) (string, error) {
	if err := os.MkdirAll("figures", 0o755); err != nil {
		return "", err
	}
	for dir, n := name, 2; ; dir, n = fmt.Sprintf("%s-%d", name, n), n+1 {
		dir = filepath.Join("figures", dir)
		if err := os.Mkdir(dir, 0o755); !errors.Is(err, fs.ErrExist) {
			return dir, err
		}
	}
}

// checkDirectory refuses one in which a plan would overwrite files or mix with results, unless those are its own.
func checkDirectory(dir, name string, plan *study.Plan) error {
	const advice = "choose another directory with -out, or omit -out to get a new one"
	if repeats(dir, name, plan) {
		return nil
	}
	exists := func(file string) bool {
		_, err := os.Lstat(filepath.Join(dir, file))
		return err == nil
	}
	entries, _ := os.ReadDir(dir) // writing reports a bad directory
	for _, e := range entries {
		if other, ok := strings.CutSuffix(e.Name(), report.StudySuffix); ok && exists(other+"-runs.csv") {
			return fmt.Errorf("%s has the results of another study (%s): %s", dir, other+"-runs.csv", advice)
		}
	}
	for _, file := range append(report.Names(name, plan), name+report.StudySuffix) {
		if exists(file) {
			return fmt.Errorf("%s would be overwritten: %s", filepath.Join(dir, file), advice)
		}
	}
	return nil
}

// repeats tells whether the same plan has written into a directory before.
func repeats(dir, name string, plan *study.Plan) bool {
	before, missing := os.ReadFile(filepath.Join(dir, name+report.StudySuffix))
	now, err := plan.File()
	return missing == nil && err == nil && study.SameFile(string(before), now)
}

// hasMore tells whether a directory has a file of the same name with more lines.
func hasMore(dir string, f report.File) bool {
	before, _ := os.ReadFile(filepath.Join(dir, f.Name)) // none has no lines
	return strings.Count(string(before), "\n") > strings.Count(f.Text, "\n")
}
