package migrate

import (
	"fmt"
	"slices"
	"strings"

	"concord/agent/api/survey"
	"concord/agent/cli/doctor"
	"concord/agent/node/archive"
)

// loss is a problem that lists records. An operator can accept each kind and each record apart.
type loss struct {
	name, fate string
	records    func(*survey.Survey) archive.Faults
	remedy     string
}

var losses = []loss{
	{"left-out", "would be left out", func(s *survey.Survey) archive.Faults { return s.Missing },
		"Correct or delete them in Consul. Peerings end: establish them again once both clusters run Concord."},
	{"unusable", "would not work", func(s *survey.Survey) archive.Faults { return s.Unusable },
		"Correct or replace them in Consul. A discovery chain may only lack an entry that is left out."},
	{"mesh-write", "would need another permission", func(s *survey.Survey) archive.Faults { return s.Guarded },
		"Give mesh:write to the tokens that register these proxies. Running instances stay, but new ones would not " +
			"reach the catalog."},
}

// findings are a problem with the records that nobody has accepted, and a note with the others.
func (l *loss) findings(s *survey.Survey, accepted []string) (found []doctor.Finding) {
	var open, settled archive.Faults
	for _, f := range l.records(s) {
		rest, taken := l.divide(f, accepted)
		if rest.Count > 0 {
			open = append(open, rest)
		}
		if taken.Count > 0 {
			settled = append(settled, taken)
		}
	}
	if len(open) > 0 {
		found = append(found, doctor.Finding{Name: l.name, Severity: doctor.Problem, What: list(l.fate, open), Lines: true,
			Remedy: l.remedy + fmt.Sprintf(" Or accept a kind with -accept %[1]s=%[2]s, or one record with -accept "+
				"%[1]s=%[2]s/RECORD.", l.name, open[0].Kind)})
	}
	if len(settled) > 0 {
		found = append(found, doctor.Finding{Name: l.name, Severity: doctor.Note, What: list(l.fate, settled), Lines: true,
			Remedy: l.remedy})
	}
	return found
}

// divide separates the accepted records of a kind from the rest. Those beyond the list are accepted only with their kind.
func (l *loss) divide(f archive.Faulty, accepted []string) (rest, taken archive.Faulty) {
	kind := l.name + "=" + f.Kind
	if slices.Contains(accepted, l.name) || slices.Contains(accepted, kind) {
		return rest, f
	}
	rest.Kind, taken.Kind = f.Kind, f.Kind
	for _, record := range f.Records {
		if slices.ContainsFunc(accepted, func(text string) bool {
			name, ofKind := strings.CutPrefix(text, kind+"/")
			return ofKind && archive.Titled(record, name)
		}) {
			taken.Records = append(taken.Records, record)
		} else {
			rest.Records = append(rest.Records, record)
		}
	}
	taken.Count, rest.Count = len(taken.Records), f.Count-len(taken.Records)
	return rest, taken
}

// Problems are the names of all findings that stop a migration.
func Problems() (names []string) {
	for _, l := range losses {
		names = append(names, l.name)
	}
	for _, r := range rules {
		if r.severity == doctor.Problem {
			names = append(names, r.name)
		}
	}
	return names
}

// CheckAccepted tells why a text names nothing that can be accepted.
func CheckAccepted(text string) error {
	name, part, hasPart := strings.Cut(text, "=")
	switch at := slices.Index(Problems(), name); {
	case at < 0:
		return fmt.Errorf("the problems are %s", strings.Join(Problems(), ", "))
	case hasPart && (at >= len(losses) || part == ""):
		return fmt.Errorf("only %s take =KIND or =KIND/RECORD", strings.Join(Problems()[:len(losses)], ", "))
	}
	return nil
}
