package main

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"concord/agent/test/conformance/differences"
)

// A verdict is the list's entry for a step: its kind, and for a divergence the reason, which starts with the
// ID of a row or a mark of package differences.
type verdict struct {
	kind   string
	reason string
}

// covers tells whether a verdict excuses the differences of a step. Other words excuse no other outcome.
func (v verdict) covers(lines []string) bool {
	mark, _, _ := strings.Cut(v.reason, " ")
	return mark != differences.Wording || !slices.ContainsFunc(lines, func(line string) bool {
		return strings.HasPrefix(line, "status ") || strings.HasPrefix(line, "exit status ")
	})
}

const (
	missing    = "missing"    // not there yet
	divergence = "divergence" // another answer is better for users: the list says why
	unstable   = "unstable"   // sometimes the same, sometimes not: it does not count
)

// stepName is how the list names a step: folder, file and id.
func stepName(file, id string) string {
	return filepath.Base(filepath.Dir(file)) + "/" + filepath.Base(file) + " " + id
}

// readKnown reads the list: a line for each step that differs, "folder/file.json id kind reason".
func readKnown(path string) (map[string]verdict, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	known := map[string]verdict{}
	for i, line := range strings.Split(string(data), "\n") {
		if line == "" || line[0] == '#' {
			continue
		}
		parts := strings.SplitN(line, " ", 4)
		bad := len(parts) < 3 || !slices.Contains([]string{missing, divergence, unstable}, parts[2]) || parts[2] == divergence && len(parts) < 4
		if bad {
			return nil, fmt.Errorf("%s:%d: not \"folder/file.json id missing|unstable\" or \"... divergence reason\": %s", path, i+1, line)
		}
		known[parts[0]+" "+parts[1]] = verdict{parts[2], strings.Join(parts[3:], "")}
	}
	return known, nil
}

func writeKnown(path string, known map[string]verdict) error {
	var b strings.Builder
	b.WriteString("# The recorded steps that Concord answers otherwise. Kept by replay -known -write, which keeps the reasons.\n")
	for _, name := range slices.Sorted(maps.Keys(known)) {
		b.WriteString(strings.TrimSpace(name+" "+known[name].kind+" "+known[name].reason) + "\n")
	}
	return os.WriteFile(path, []byte(b.String()), 0o644)
}

// tries is how often a file is played whose answers differ from the list, because timing alone must not decide.
const tries = 3

// surprise is a difference from the list that all tries of a step had.
type surprise struct {
	differs, same int
	step          result // the last that differed
}

// ratchet plays the files and compares what differs with the list. It returns the exit status.
func ratchet(o options, files []string) int {
	known, err := readKnown(o.known)
	if err != nil && !(o.write && os.IsNotExist(err)) {
		check(err)
	}
	if known == nil {
		known = map[string]verdict{}
	}
	found, stale := map[string]*surprise{}, maps.Clone(known)
	again := files
	for try := range tries {
		reports := playAll(o, again)
		var odd []string
		for i, r := range reports {
			for _, s := range r.steps {
				delete(stale, stepName(again[i], s.id))
			}
			if count(found, known, again[i], r, try == 0) {
				odd = append(odd, again[i])
			}
		}
		if again = odd; len(again) == 0 {
			break
		}
	}
	maps.DeleteFunc(stale, func(name string, _ verdict) bool {
		return !slices.ContainsFunc(files, func(file string) bool { return strings.HasPrefix(name, stepName(file, "")) })
	})
	if o.write {
		maps.DeleteFunc(known, func(name string, _ verdict) bool { _, gone := stale[name]; return gone })
		update(known, found)
		check(writeKnown(o.known, known))
		fmt.Printf("%s: %d steps\n", o.known, len(known))
		return 0
	}
	for _, name := range slices.Sorted(maps.Keys(stale)) {
		fmt.Printf("%s: the list has a step that no file has\n", name)
	}
	return max(tell(found, known), min(1, len(stale)))
}

// count notes the steps of a file that surprise, or did in an earlier try. It tells whether there are any.
func count(found map[string]*surprise, known map[string]verdict, file string, r report, first bool) (odd bool) {
	for _, s := range r.steps {
		name := stepName(file, s.id)
		v, listed := known[name]
		if v.kind == unstable {
			continue
		}
		differs := len(s.lines) > 0
		f := found[name]
		if f == nil && (!first || differs == listed && v.covers(s.lines)) {
			continue
		}
		if f == nil {
			f = &surprise{}
			found[name] = f
		}
		odd = true
		if differs {
			f.differs++
			f.step = s
		} else {
			f.same++
		}
	}
	return odd
}

// update brings the list in line with the results.
func update(known map[string]verdict, found map[string]*surprise) {
	for name, f := range found {
		switch {
		case f.differs > 0 && f.same > 0:
			known[name] = verdict{kind: unstable}
		case f.same > 0:
			delete(known, name)
		case known[name].kind == "" || !known[name].covers(f.step.lines):
			known[name] = verdict{kind: missing}
		}
	}
}

// tell prints the differences from the list that every try had, and returns the exit status.
func tell(found map[string]*surprise, known map[string]verdict) int {
	status := 0
	for _, name := range slices.Sorted(maps.Keys(found)) {
		f := found[name]
		switch {
		case f.differs > 0 && f.same > 0:
			fmt.Printf("%s: now the same, now not; not counted\n", name)
		case f.same > 0:
			fmt.Printf("%s: is now the same as recorded; take it out of the list with -write\n", name)
			status = 1
		default:
			fmt.Printf("%s: differs, and the list does not say so\n    %s\n    %s\n", name, f.step.title, strings.Join(f.step.lines, "\n    "))
			status = 1
		}
	}
	fmt.Printf("%d steps are known to differ\n", len(known))
	return status
}
