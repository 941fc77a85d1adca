package main

import (
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
)

func git(args ...string) (string, error) {
	out, err := exec.Command("git", args...).Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w", strings.Join(args, " "), err)
	}
	return strings.TrimSpace(string(out)), nil
}

// hasHistory is false in an unpacked archive, also if that lies within another repository.
func hasHistory() bool {
	out, err := git("rev-parse", "--show-prefix", "--is-shallow-repository")
	return err == nil && out == "false"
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

var (
	addedID = regexp.MustCompile(`(?m)^\+[- ] +id: ['"]?(\w+)`)
	// fixTrailer names the failure that a commit fixes, and the folder and the name of the test that guards the fix.
	fixTrailer = regexp.MustCompile(`(?m)^ *Fixes-Failure: +(\w+) +(\S+)\.((?:Test|Fuzz)\w*) *$`)
)

// checkRemovals requires a fix of each failure that was ever committed and is no longer open.
func checkRemovals(open []failure) error {
	patches, err := git("log", "--full-history", "-m", "--patch", "--no-color", "--format=%x00%H", "--", failuresFile)
	if err != nil {
		return err
	}
	addedBy := map[string][]string{}
	for patch := range strings.SplitSeq(patches, "\x00") {
		commit, _, _ := strings.Cut(patch, "\n")
		for _, added := range addedID.FindAllStringSubmatch(patch, -1) {
			addedBy[added[1]] = append(addedBy[added[1]], commit)
		}
	}
	for _, f := range open {
		delete(addedBy, f.ID)
	}
	var dropped []error
	for _, id := range slices.Sorted(maps.Keys(addedBy)) {
		dropped = append(dropped, checkFixed(id, addedBy[id]))
	}
	return errors.Join(dropped...)
}

// checkFixed looks for a commit that claims to fix a failure, and brings the test that it names. A commit before one
// that added the entry does not count, because that fix was reverted or did not hold.
func checkFixed(id string, addedBy []string) error {
	commits, err := git(append([]string{"log", "--format=%H", "--grep=Fixes-Failure: *" + id, "HEAD", "--not"}, addedBy...)...)
	if err != nil {
		return err
	}
	for commit := range strings.FieldsSeq(commits) {
		message, err := git("show", "--no-patch", "--format=%B", commit)
		if err != nil {
			return err
		}
		for _, trailer := range fixTrailer.FindAllStringSubmatch(message, -1) {
			if trailer[1] == id && changesTest(commit, trailer[2], trailer[3]) {
				return nil
			}
		}
	}
	return fmt.Errorf("failure %s has left %s without a fix: put its entry back, or commit the fix with a new or "+
		"changed test, and with this line in the message, where FOLDER is the path of the test's package in the "+
		"repository:\n    Fixes-Failure: %[1]s FOLDER.TestName", id, failuresFile)
}

// changesTest tells whether a commit has the named test, and changes its file or the test data of its package.
func changesTest(commit, folder, test string) bool {
	found, err := git("grep", "-l", "^func "+test+"(", commit, "--", ":(glob)"+path.Join(folder, "*_test.go"))
	if err != nil {
		return false
	}
	places := append(strings.Fields(strings.ReplaceAll(found, commit+":", "")), path.Join(folder, "testdata"))
	changed, _ := git(slices.Concat([]string{"show", "--format=", "--name-only", commit, "--"}, places)...)
	return changed != ""
}
