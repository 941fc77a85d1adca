package study

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"concord/internal/text/usertext"

	"go.yaml.in/yaml/v3"

	"concord/internal/setting"
)

// maxFile bounds a study file or a matrix.
const maxFile = 4 << 20

// ReadText returns the text of a file, with plain line ends and spaces in place of a spreadsheet's.
func ReadText(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if len(text) > maxFile {
		err = &fs.PathError{Op: "read", Path: path, Err: fmt.Errorf("larger than %d MiB", maxFile>>20)}
	}
	if err != nil {
		return "", err
	}
	if text, err = usertext.Decode(text); err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return strings.NewReplacer("\r\n", "\n", "\r", "\n", "\u00a0", " ").Replace(string(text)), nil
}

// New returns a study with the defaults.
func New(subject string) Study { return Study{Subject: subject, Seeds: 30, From: 1} }

// Parse reads a study file, and refuses unknown keys. The file may be within a Markdown fence.
func Parse(text string) (Study, error) {
	text = fenced.ReplaceAllString(text, "$1$2") // the lines keep their numbers
	s, err := parse(text)
	if at := fence.FindStringIndex(text); at != nil && yaml.Unmarshal([]byte(text), new(map[string]any)) != nil {
		return s, fmt.Errorf("line %d: this is a Markdown fence: keep only the lines of the study",
			1+strings.Count(text[:at[0]], "\n"))
	}
	if err != nil && err.Error() == "yaml: found character that cannot start any token" { // it names every other line
		err = errors.New("yaml: line 1: found character that cannot start any token")
	}
	return s, err
}

var (
	fence  = regexp.MustCompile("(?m)^(?:```|~~~)")
	fenced = regexp.MustCompile("\\A(\\s*)(?:```|~~~).*((?s:\n.*\n))[ \t]*(?:```+|~~~+)\\s*\\z")
)

func parse(text string) (Study, error) {
	s, d := New(""), yaml.NewDecoder(strings.NewReader(text))
	d.KnownFields(true)
	err := d.Decode(&s)
	var wrong *yaml.TypeError
	var more any
	switch {
	case errors.As(err, &wrong):
		return s, explain(wrong.Errors[0])
	case errors.Is(err, io.EOF), err == nil && s.Subject == "":
		return s, errors.New("a study file needs a line such as 'subject: gossip'")
	case err == nil && (d.Decode(&more) == nil && more != nil || !errors.Is(d.Decode(&more), io.EOF)):
		return s, errors.New("a study file has one study: move what follows '---' into another")
	}
	return s, err
}

var (
	unknownKey = regexp.MustCompile(`^(line \d+): field (.*) not found in type study\.(\w+)$`)
	wrongType  = regexp.MustCompile(`^(line \d+): cannot unmarshal !!\w+ (.*)into (\[\]|\w+)`)
	// quotedNumber is a number that YAML took for text, which it does only for quotes.
	quotedNumber = regexp.MustCompile("^(line \\d+): cannot unmarshal !!str `(\\d+(?:\\.\\d+)?)` into (?:u?int|float)")
)

// explain says an error of the YAML library in terms of the file.
func explain(problem string) error {
	if m := unknownKey.FindStringSubmatch(problem); m != nil {
		if m[2] == eventsName {
			return fmt.Errorf("%s: events is a setting: put it under settings or set, as in {events: [1s crash n0]}", m[1])
		}
		var keys []string
		for _, v := range []any{Study{}, Variant{}, Effort{}, Quantity{}, Plot{}, Published{}} {
			for _, f := range reflect.VisibleFields(reflect.TypeOf(v)) {
				if key, _, _ := strings.Cut(f.Tag.Get("yaml"), ","); key != "" && reflect.TypeOf(v).Name() == m[3] {
					keys = append(keys, key)
				}
			}
		}
		return fmt.Errorf("%s: %w", m[1], setting.OneOf("key", m[2], keys))
	}
	if m := quotedNumber.FindStringSubmatch(problem); m != nil {
		return fmt.Errorf("%s: the quotes make %s text: write the number without them", m[1], m[2])
	}
	if m := wrongType.FindStringSubmatch(problem); m != nil {
		wanted := map[string]string{"[]": "a list", "int": "a whole number", "uint64": "a whole number from 0 on",
			"float64": "a number without a unit", "string": "text", "map": "keys with values", "study": "keys with values"}
		return fmt.Errorf("%s: the value %smust be %s", m[1], m[2], wanted[m[3]])
	}
	return errors.New(problem)
}

// File returns a study file that repeats the plan. A comment lists the values of the settings that it does not name.
// Another has a checksum, so that an edited file differs from the one that its own plan would give.
func (p *Plan) File() (string, error) {
	s := p.Study
	s.Quick, s.Patient = nil, nil
	var b bytes.Buffer
	e := yaml.NewEncoder(&b)
	e.SetIndent(2)
	if err := e.Encode(s); err != nil {
		return "", err
	}
	fmt.Fprintf(&b, "\n# The results beside this file are those of study %08x.\n",
		crc32.ChecksumIEEE([]byte(withoutCommit(b.String()))))
	b.WriteString("# The other settings had these values. To change one, add it to 'settings'.\n")
	values := map[string][]string{}
	for _, c := range p.Cells {
		for _, one := range p.Of.Choices(c.Setup) {
			if v := one.Text(); !slices.Contains(values[one.Name], v) {
				values[one.Name] = append(values[one.Name], v)
			}
		}
	}
	for _, name := range p.Of.SettingNames() {
		if values[name] != nil && !s.Settings.Has(name) && !s.Vary.Has(name) {
			fmt.Fprintf(&b, "#   %s: %s\n", name, Printable(strings.Join(values[name], ", ")))
		}
	}
	return b.String(), nil
}

var commitLine = regexp.MustCompile(`(?m)^commit: .*\n`)

func withoutCommit(file string) string { return commitLine.ReplaceAllString(file, "") }

var defaultLine = regexp.MustCompile(`(?m)^(#   [\w-]+: ).*\n`)

// SameFile tells whether two results of Plan.File are equal, but for their commits, the order of the other settings, and
// the other settings that only one release lists.
func SameFile(before, now string) bool {
	for _, line := range defaultLine.FindAllStringSubmatch(now, -1) {
		if strings.Contains(before, line[1]) && !strings.Contains(before, line[0]) {
			return false
		}
	}
	return withoutCommit(defaultLine.ReplaceAllString(before, "")) == withoutCommit(defaultLine.ReplaceAllString(now, ""))
}

var control = regexp.MustCompile(`[\p{Cc}\x{202a}-\x{202e}\x{2066}-\x{2069}\x{fffe}\x{ffff}]`)

// Printable replaces control characters, so that a user's text is one line of text, in a terminal and in a plot.
func Printable(text string) string {
	return control.ReplaceAllString(strings.ToValidUTF8(text, "?"), " ")
}
