package mutants

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// Record has the seed that finds each mutant.
type Record struct {
	// Golden is the digest of the golden hashes at the last renewal of all seeds. Once they change, most seeds are stale.
	Golden   string
	Findings map[string]Finding
}

const (
	goldenLine = "# The SHA-256 of sim/testdata/golden.txt at the last renewal of all seeds begins with "
	noSeed     = "no seed"
)

// Golden returns the digest of the golden hashes in a repository.
func Golden(root string) (string, error) {
	hashes, err := os.ReadFile(filepath.Join(root, "sim/testdata/golden.txt"))
	return fmt.Sprintf("%.8x", sha256.Sum256(hashes)), err
}

// Text has a line for each of the bugs that is in the record: its name, preset, seed and checker.
func (r Record) Text(bugs []Mutant) string {
	var b strings.Builder
	b.WriteString(goldenLine + r.Golden + "\n")
	for _, m := range bugs {
		if f, tried := r.Findings[m.Name]; f.Found() {
			fmt.Fprintf(&b, "%-32s %-8s %4d  %s\n", m.Name, f.Preset, f.Seed, f.Checker)
		} else if tried {
			fmt.Fprintf(&b, "%-32s %s\n", m.Name, noSeed)
		}
	}
	return b.String()
}

// ParseRecord reads what Text wrote.
func ParseRecord(text string) (Record, error) {
	r := Record{Findings: map[string]Finding{}}
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		switch {
		case len(words) == 0:
		case strings.HasPrefix(line, goldenLine):
			r.Golden = strings.TrimSpace(line[len(goldenLine):])
		case strings.Join(words[1:], " ") == noSeed:
			r.Findings[words[0]] = Finding{}
		default:
			seed, err := strconv.ParseUint(words[min(2, len(words)-1)], 10, 64)
			if err != nil || len(words) < 4 {
				return r, fmt.Errorf("the line %q needs a name, a preset, a seed and a checker", strings.TrimSpace(line))
			}
			r.Findings[words[0]] = Finding{words[1], seed, strings.Join(words[3:], " ")}
		}
	}
	return r, nil
}
