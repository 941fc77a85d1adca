package main

import (
	"fmt"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
)

// kind is a group of jobs that search in the same way.
type kind struct {
	name  string
	unit  string // what the size of its jobs counts; empty: each job does the same every time, so it runs once
	share int    // how many of its jobs one share has
	jobs  []job
}

// job is a command that fails if it finds a bug.
type job struct {
	name string
	size int // in the first round, which takes some seconds
	// command has the words of the command line, in which $SIZE and $SEED are replaced. $SEED is its first seed.
	command string
}

// discover returns the jobs of a checkout. A new preset, property, fuzz target or test with a larger size needs no entry
// here.
//
// The jobs run `go test -C FOLDER`, and name no package, because only then does it print a failure at once. Otherwise
// the failure would be lost if the job is cut off.
func discover(root fs.FS) ([]kind, error) {
	seeds, err := seedJobs(root)
	if err != nil {
		return nil, err
	}
	tests, err := testFiles(root)
	if err != nil {
		return nil, err
	}
	return []kind{
		{"seeds", "seeds", 4, seeds},
		{"properties", "cases", 2, propertyJobs(tests)},
		{"full", "", 2, append(fullJobs(tests), job{"expensive-invariants", 1,
			freshCases + "go test -count=1 -tags=expensive_invariants ./raft/... ./swim ./agent/node/local"})},
		{"fuzz", "inputs", 2, fuzzJobs(tests)},
		// The larger ones take a minute, so a share has none.
		{"repairs", "", 0, repairJobs(tests)},
		// A seed of whole agents does not replay, so a share has none. An hour takes up to four seeds: hence the 0.
		{"agents", "cluster-hours", 0, []job{{"faults", 1,
			"go test -C cmd/sim/torture -timeout=0 -run=WholeAgents -agents.seed=$SEED0 -agents.hours=$SIZE"}}},
		// `.ci/run all` checks these, so a share has none.
		{"planted", "", 0, []job{{"simulator", 1, "go run ./cmd/sim mutants -check"},
			{"tests", 1, "go test -C sim/mutants -timeout=0 -tags=system"}}},
	}, nil
}

// seedJobs run fresh seeds in each simulator, and in each preset that has golden hashes.
func seedJobs(root fs.FS) ([]job, error) {
	golden, err := fs.ReadFile(root, "sim/testdata/golden.txt")
	jobs := []job{
		{"pools", 40, "go run ./cmd/sim gossip -from=$SEED -seeds=$SIZE"},
		{"hostile-pools", 4, "go run ./cmd/sim gossip -hostile -from=$SEED -seeds=$SIZE"},
		{"walks", 1000, "go run ./cmd/sim walk -from=$SEED -seeds=$SIZE"},
		{"lab", 500, "go test -C examples/counter -run=Seeds -seed=$SEED -seeds=$SIZE"},
	}
	for _, preset := range regexp.MustCompile(`(?m)^(\S+) 1 `).FindAllStringSubmatch(string(golden), -1) {
		jobs = append(jobs, job{preset[1], 8, "go run ./cmd/sim -preset=" + preset[1] + " -from=$SEED -seeds=$SIZE"})
	}
	return jobs, err
}

// testFiles returns the texts of the test files by their package, without those of other modules.
func testFiles(root fs.FS) (map[string][]string, error) {
	texts := map[string][]string{}
	return texts, fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		if entry.IsDir() {
			_, err := fs.Stat(root, path.Join(name, "go.mod"))
			if err == nil || entry.Name() == "testdata" || entry.Name()[0] == '.' {
				return fs.SkipDir
			}
		}
		if !strings.HasSuffix(name, "_test.go") {
			return nil
		}
		text, err := fs.ReadFile(root, name)
		texts[path.Dir(name)] = append(texts[path.Dir(name)], string(text))
		return err
	})
}

var (
	searchTier  = regexp.MustCompile(`\A//go:build .*\bsearch\b|"concord/internal/test/tier"`)
	systemTier  = regexp.MustCompile(`\A//go:build .*\bsystem\b`)
	fuzzTarget  = regexp.MustCompile(`(?m)^func (Fuzz\w*)\(`)
	repairName  = regexp.MustCompile(`\{Name: "([a-z-]+)", Play: playRepair\(`)
	hasProperty = regexp.MustCompile(`\t"pgregory\.net/rapid"\n`)
)

// freshCases begins a command whose property tests get a new seed, and not the fixed one of .ci/run. Their library
// must write no file for a failure, because it would replay that file in each later run of the tests.
const freshCases = "env RAPID_SEED=$SEED RAPID_NOFAILFILE=true "

// propertyJobs run each package that has property tests.
func propertyJobs(tests map[string][]string) (jobs []job) {
	for _, folder := range slices.Sorted(maps.Keys(tests)) {
		if slices.ContainsFunc(tests[folder], hasProperty.MatchString) {
			jobs = append(jobs, job{folder, 50, freshCases + "go test -C " + folder + " -timeout=0 -rapid.checks=$SIZE"})
		}
	}
	return jobs
}

// fullJobs run each package that has more to test in the search tier.
func fullJobs(tests map[string][]string) (jobs []job) {
	for _, folder := range slices.Sorted(maps.Keys(tests)) {
		larger := slices.DeleteFunc(slices.Clone(tests[folder]), func(s string) bool { return !searchTier.MatchString(s) })
		flags := "-tags=search"
		if slices.ContainsFunc(larger, systemTier.MatchString) {
			flags = "-tags=system,search -parallel=6" // Such tests mostly wait for other programs.
		}
		if len(larger) > 0 {
			jobs = append(jobs, job{folder, 1, freshCases + "go test -C " + folder + " -timeout=0 " + flags})
		}
	}
	return jobs
}

// repairJobs interrupt one repair each, at all its steps.
func repairJobs(tests map[string][]string) (jobs []job) {
	for _, folder := range slices.Sorted(maps.Keys(tests)) {
		for _, name := range repairName.FindAllStringSubmatch(strings.Join(tests[folder], "\n"), -1) {
			jobs = append(jobs, job{folder + "." + name[1], 1,
				"go test -C " + folder + " -timeout=0 -run=InterruptedRepairs -interrupt=" + name[1]})
		}
	}
	return jobs
}

// fuzzJobs run each fuzz target. `go test -fuzz` would compile all dependencies again, which takes minutes, so these
// commands instrument only this module. They count inputs, because a fuzzer that runs out of time sometimes fails.
func fuzzJobs(tests map[string][]string) (jobs []job) {
	const command = "go test -gcflags=concord/...=-d=libfuzzer -timeout=0 -run=^$ ./%[1]s -args -test.fuzz=^%[2]s$ " +
		"-test.fuzztime=$SIZEx -test.fuzzminimizetime=10x -test.fuzzcachedir=$CORPUS/%[1]s"
	for _, folder := range slices.Sorted(maps.Keys(tests)) {
		for _, target := range fuzzTarget.FindAllStringSubmatch(strings.Join(tests[folder], "\n"), -1) {
			jobs = append(jobs, job{folder + "." + target[1], 5000, fmt.Sprintf(command, folder, target[1])})
		}
	}
	return jobs
}
