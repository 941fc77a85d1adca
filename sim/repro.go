package sim

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"time"

	"concord/internal/text/usertext"
)

// Repro is the content of a file for -repro. Shrink records a failing run in it. A person writes only Options.
type Repro struct {
	Options   Options `json:"options"`
	Invariant string  `json:"invariant,omitempty"`
	Message   string  `json:"message,omitempty"`
	Hash      string  `json:"trace,omitempty"`
	// Runs is how many runs it took to find it.
	Runs int `json:"runs"`
	// Idle names the settings that have no effect.
	Idle []error `json:"-"`
}

// defaultOptions stand for what a file without a preset leaves out.
func defaultOptions() Options {
	return Options{Seed: 1, Servers: 3, Clients: 3, Keys: 2, Duration: 10 * second, Settle: 90 * second, Think: 150 * ms,
		Faults: Faults{Latency: ms, FsyncTime: ms}, FlushBytes: 64 << 20, ChunkBytes: 32 << 10, TrailingLogs: 10240}
}

// maxReproBytes bounds a file. A recorded one has a few hundred KiB at most.
const maxReproBytes = 16 << 20

// recordsLevels matches a setting that saved runs of upgrades from concord.2 and concord.3 have, with one comma.
var recordsLevels = regexp.MustCompile(`,\s*"records_levels"\s*:\s*\w+|"records_levels"\s*:\s*\w+\s*,?`)

// ReadRepro reads the JSON form of a Repro. It refuses what is unknown or out of range, all at once.
func ReadRepro(file io.Reader) (Repro, error) {
	data, err := io.ReadAll(io.LimitReader(file, maxReproBytes+1))
	if err != nil {
		return Repro{}, err
	}
	if len(data) > maxReproBytes {
		return Repro{}, fmt.Errorf("not a repro file: it has more than %d MiB", maxReproBytes>>20)
	}
	if data, err = usertext.Decode(data); err != nil {
		return Repro{}, err
	}
	if syntax, bad := errors.AsType[*json.SyntaxError](json.Unmarshal(data, new(json.RawMessage))); bad {
		line := 1 + bytes.Count(data[:max(0, syntax.Offset-1)], []byte("\n"))
		return Repro{}, fmt.Errorf(`line %d is not JSON: %w: the shortest file is {"options": {}}`, line, syntax)
	}
	data = recordsLevels.ReplaceAll(data, nil)
	r := Repro{Options: defaultOptions()}
	given, err := decodeStrictly(data, &r)
	if err != nil {
		return Repro{}, err
	}
	// A recorded run lacks its zero values, so its preset is only a label.
	recorded := r.Hash != "" || r.Runs > 0
	if !recorded && r.Options.Preset != "" {
		if r.Options, err = Preset(r.Options.Preset, r.Options.Seed); err != nil {
			return Repro{}, err
		}
		_, _ = decodeStrictly(data, &r) // it has succeeded before
	}
	if err := r.Options.validate(); err != nil {
		return Repro{}, err
	}
	if r.Idle = r.Options.idle(given); !recorded { // a recorded run keeps its faults, because its hash has them
		r.Options.dropIdleFaults(given)
	}
	return r, nil
}

// String describes the repro for a reader.
func (r Repro) String() string {
	var b strings.Builder
	if r.Invariant != "" {
		fmt.Fprintf(&b, "%s violated: %s\n", printable(r.Invariant), printable(r.Message))
	}
	o := r.Options
	faults := o.faultsToMake()
	fmt.Fprintf(&b, "%d servers, %d agents, %d clients, %s operations, %d faults\n", o.Servers, o.Agents, o.Clients,
		operationCount(o), len(faults))
	for _, f := range faults {
		fmt.Fprintf(&b, "  %8v  %s %d\n", (faultsBegin + f.At).Truncate(time.Millisecond), f.Kind, f.N)
	}
	return b.String()
}

// printable keeps a file's text from controlling a terminal.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' && r != '\n' && r != '\t' || 0x7f <= r && r < 0xa0 {
			return '\ufffd'
		}
		return r
	}, text)
}
