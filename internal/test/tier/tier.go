// Package tier tells a test which tier it runs in. Build tags select the tiers:
//
//	go test ./...               all that runs inside the test's process
//	go test -tags system ./...  also real processes, other programs and the compiler
//	go test -tags search ./...  the same tests as the first, with all their seeds and cases
//
// A file that belongs to one tier has that tag as its build constraint. docs/testing.md describes the tiers.
package tier

// Sample makes a slow test smaller in the first tier, which gets few. The system and search tiers get all. Call it in the
// function of the test itself, where `.ci/run all` looks for it to run that test again.
func Sample[T any](few, all T) T {
	if System || Search {
		return all
	}
	return few
}

// Size returns how many seeds or cases a test tries: few in the first tier, and all in the search tier.
func Size[T any](few, all T) T {
	if Search {
		return all
	}
	return few
}
