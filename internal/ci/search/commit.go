package main

import (
	"fmt"
	"os/exec"
	"strings"
)

func git(args ...string) (string, error) {
	out, err := exec.Command("git", args...).Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w", strings.Join(args, " "), err)
	}
	return strings.TrimSpace(string(out)), nil
}

const uncommitted = " with uncommitted changes"

// currentCommit names the code that the search runs.
func currentCommit() string {
	commit, err := git("rev-parse", "--short=12", "HEAD")
	if err != nil {
		return "an unknown commit"
	}
	if changes, _ := git("status", "--porcelain", "--", ":!"+failuresFile); changes != "" {
		return commit + uncommitted
	}
	return commit
}
