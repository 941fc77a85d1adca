package entry

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// The kind and the name of the one History.
const (
	KindHistory = "history"
	HistoryName = "global"
)

// History has the settings of the record of changes. Each datacenter has its own.
type History struct {
	Head
	// Whether changes are recorded. The default is true. Turning it off deletes all records.
	Enabled *bool
	// How long a record is kept. The default is 72h.
	MaxAge Span
	// The size of all records on each server, in bytes. The default is 128 MiB.
	MaxBytes int
	// Keys with these prefixes are not recorded. The default is `["vault/"]`, which a list of your own replaces.
	ExcludePrefixes []string
}

const (
	defaultHistoryAge   = 72 * time.Hour
	defaultHistoryBytes = 128 << 20
	minHistoryBytes     = 16 << 10
	// maxHistoryBytes also bounds the old values that one command holds in memory.
	maxHistoryBytes = 1 << 30
	// MaxExcluded bounds ExcludePrefixes.
	MaxExcluded = 64
)

// DefaultHistory is what a new cluster does without an entry.
func DefaultHistory() *History {
	e := &History{Head: Head{Kind: KindHistory}}
	e.complete()
	return e
}

func (e *History) complete() {
	if e.Enabled == nil {
		e.Enabled = new(true)
	}
	if e.MaxAge == 0 {
		e.MaxAge = Span(defaultHistoryAge)
	}
	if e.MaxBytes == 0 {
		e.MaxBytes = defaultHistoryBytes
	}
	if e.ExcludePrefixes == nil {
		e.ExcludePrefixes = []string{"vault/"}
	}
}

func (e *History) check() error {
	switch {
	case time.Duration(e.MaxAge) < time.Second:
		return errors.New(`MaxAge must be at least one second, and have a unit, such as "72h"`)
	case e.MaxBytes < minHistoryBytes || e.MaxBytes > maxHistoryBytes:
		return fmt.Errorf("MaxBytes must be from %d to %d", minHistoryBytes, maxHistoryBytes)
	case len(e.ExcludePrefixes) > MaxExcluded:
		return fmt.Errorf("ExcludePrefixes may have at most %d prefixes", MaxExcluded)
	case slices.ContainsFunc(e.ExcludePrefixes, func(p string) bool { return p != "" && p[0] == '/' }):
		return errors.New(`ExcludePrefixes are prefixes of keys, such as "vault/": leave out the leading slash`)
	}
	return nil
}

// PrefixMistake says why a prefix probably does not match what its author means; empty: it looks right. Names may have
// any character, so only the stored names can decide.
func PrefixMistake(prefix string) string {
	switch {
	case strings.ContainsAny(prefix, ",;") || strings.Contains(strings.TrimSpace(prefix), "/ "):
		return "A prefix is no list: give each prefix separately"
	case strings.ContainsAny(prefix, "*?[{|") || strings.HasPrefix(prefix, "^") || strings.HasSuffix(prefix, "$") ||
		slices.Contains(strings.Split(prefix, "/"), "+"):
		return `A prefix is no pattern: give only the beginning of the names, such as "secrets/"`
	case strings.Trim(prefix, " \t\r\n\"'") != prefix:
		return "Spaces and quotes are part of a prefix: leave them out"
	}
	return ""
}

// ExclusionMistakes name the ExcludePrefixes that probably leave in the history what their author wants out of it.
func ExclusionMistakes(prefixes []string) (all []string) {
	for _, prefix := range prefixes {
		if why := PrefixMistake(prefix); why != "" {
			all = append(all, fmt.Sprintf("ExcludePrefixes has %q, which excludes only keys that begin with exactly "+
				"these characters. The history keeps the old values of all others. %s.", prefix, why))
		}
	}
	return all
}
