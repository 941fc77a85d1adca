package differential

import (
	"fmt"
	"os"
	"regexp"
	"strings"
)

// The files of rules, in testdata.
const (
	intendedFile = "testdata/intended.txt"   // named by the IDs of package differences
	openFile     = "testdata/open.txt"       // bugs that are not fixed yet
	oldFile      = "testdata/consul-1.8.txt" // what that version lacks, or does otherwise than later ones

	fieldsFile = "testdata/intended-fields.txt" // values that only Consul accepts
	shapesFile = "testdata/intended-shapes.txt" // keys, types and ranges of numbers in the responses to the script
)

// A rule excuses differences. In a file it is a name, and below it indented lines:
//
//	on REGEXP      the operations that the following lines are about, as operation.String prints them
//	allow REGEXP   a difference in their responses, as difference.String prints it
//	outage REGEXP  the same, but only while the primary's server is stopped
//	never          they are not run, because they would leave the two sides in different states
type rule struct {
	name      string
	on, allow *regexp.Regexp // allow is nil for "never"
	outage    bool
}

type rules []rule

func readRules(files ...string) (all rules, err error) {
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		var r rule
		for i, line := range strings.Split(string(text), "\n") {
			word, pattern, _ := strings.Cut(strings.TrimSpace(line), " ")
			switch {
			case word == "" || word[0] == '#':
			case line == word:
				r = rule{name: word}
			case word == "on" && r.name != "":
				r.on, err = regexp.Compile(pattern)
			case (word == "allow" || word == "outage") && r.on != nil && pattern != "":
				r.outage = word == "outage"
				r.allow, err = regexp.Compile(pattern)
				all = append(all, r)
			case word == "never" && r.on != nil:
				all = append(all, rule{name: r.name, on: r.on})
			default:
				err = fmt.Errorf("%q is out of place: write a name, then on, then allow, outage or never", word)
			}
			if err != nil {
				return nil, fmt.Errorf("%s:%d: %w", file, i+1, err)
			}
		}
	}
	return all, nil
}

// forbid says whether an operation must not run.
func (all rules) forbid(o operation) bool {
	line := o.String()
	for _, r := range all {
		if r.allow == nil && r.on.MatchString(line) {
			return true
		}
	}
	return false
}

// excuse returns the name of the rule that allows a difference, or nothing.
func (all rules) excuse(o operation, d difference) string {
	line, text := o.String(), d.String()
	for _, r := range all {
		if r.allow != nil && r.on.MatchString(line) && r.allow.MatchString(text) {
			return r.name
		}
	}
	return ""
}
