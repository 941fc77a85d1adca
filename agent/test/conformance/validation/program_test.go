package validation

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A program validates inputs, each only once.
type program struct {
	t     *testing.T
	path  string
	known map[string]verdict
}

type verdict struct {
	accepted bool
	output   string
}

func (p *program) validate(in input) verdict {
	if v, ok := p.known[in.String()]; ok {
		return v
	}
	dir, err := os.MkdirTemp("", "validation-")
	require.NoError(p.t, err)
	defer os.RemoveAll(dir)
	for name, text := range in.files() {
		require.NoError(p.t, os.MkdirAll(filepath.Join(dir, filepath.Dir(name)), 0o700))
		require.NoError(p.t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	cmd := exec.Command(p.path, append([]string{"validate"}, in.arguments()...)...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "GOGC=off", "GOMAXPROCS=1") // most of a run is the start
	out, err := cmd.CombinedOutput()
	require.NotNil(p.t, cmd.ProcessState, "%v", err)
	p.known[in.String()] = verdict{err == nil, string(out)}
	return p.known[in.String()]
}

// refused finds the settings of a pack that the program refuses. It takes out those that the error names, and tries
// the rest again. If the error names none, it tries the likely ones apart from the rest, or else each half.
func (p *program) refused(pack input) input {
	if len(pack) == 0 {
		return nil
	}
	v := p.validate(pack)
	if v.accepted {
		return nil
	}
	if len(pack) == 1 {
		return pack
	}
	if named := blamed(pack, v.output); len(named) > 0 {
		return slices.Concat(named, p.refused(without(pack, named)))
	}
	part := hinted(pack, v.output)
	if len(part) == 0 || len(part) == len(pack) {
		part = pack[:len(pack)/2]
	}
	return slices.Concat(p.refused(part), p.refused(without(pack, part)))
}

// subject finds the key with which a line of an error begins.
var subject = regexp.MustCompile(`^\s*(?:Config validation failed: |\* )?(?:error decoding |invalid config key )?` +
	`['"]?([a-z0-9_.]+)(?:['"\[:]| can| must| has| is|$)`)

func blamed(pack input, output string) (named input) {
	for line := range strings.SplitSeq(output, "\n") {
		m := subject.FindStringSubmatch(line)
		if m == nil || strings.Contains(line, "deprecated") || strings.Contains(line, "no effect") {
			continue
		}
		for _, s := range pack {
			// An unknown section stands for its keys, and an unknown key for the value that has it.
			unknown := strings.Contains(line, "invalid config key") && s.overlaps(setting{key: m[1]})
			if (s.key == m[1] || unknown) && !slices.Contains(named, s) {
				named = append(named, s)
			}
		}
	}
	return named
}

// hinted are the settings of which an error mentions the last name, or the kind of definition.
func hinted(pack input, output string) input {
	_, problem, _ := strings.Cut(strings.ReplaceAll(output, "-", "_"), "validation failed")
	words := regexp.MustCompile(`\w+`).FindAllString(strings.ToLower(problem), -1)
	return slices.DeleteFunc(slices.Clone(pack), func(s setting) bool {
		names := strings.Split(s.key, ".")
		return !slices.Contains(words, names[len(names)-1]) && (required[names[0]] == nil || !slices.Contains(words, names[0]))
	})
}

func without(in, some input) input {
	return slices.DeleteFunc(slices.Clone(in), func(s setting) bool { return slices.Contains(some, s) })
}
