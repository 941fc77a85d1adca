package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Problems are all errors of a configuration, in Consul's words. One problem may have several lines.
type Problems []string

func (p Problems) Error() string { return strings.Join(p, "\n") }

// Each returns the problems that an error of this package stands for.
func Each(err error) []string {
	var all Problems
	if errors.As(err, &all) {
		return all
	}
	return []string{err.Error()}
}

// add adds a problem that is not there yet.
func (p *Problems) add(text string) {
	if !slices.Contains(*p, text) {
		*p = append(*p, text)
	}
}

// orNil is an error if there are problems.
func (p Problems) orNil() error {
	if len(p) == 0 {
		return nil
	}
	return p
}

// several lists errors as Consul does: "2 errors occurred:", and a line for each.
func several(texts []string) string {
	count := "1 error"
	if len(texts) != 1 {
		count = fmt.Sprintf("%d errors", len(texts))
	}
	return count + " occurred:\n\t* " + strings.Join(texts, "\n\t* ") + "\n\n"
}
