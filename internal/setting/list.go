package setting

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Choice is a value that a user has chosen, written as NAME=VALUE or SERVERS.NAME=VALUE.
type Choice struct {
	// Servers is a server such as a, or a range such as a-c. If it is empty, the choice is for all. The letters and
	// n0, n1 and so on both count the servers in their order, so they also serve where servers have other names.
	Servers     string
	Name, Value string
}

// Choose returns the choice for a key, which is what stands before the equals sign.
func Choose(key, value string) Choice {
	if servers, name, ok := strings.Cut(key, "."); ok && servers != "" {
		return Choice{servers, name, value}
	}
	return Choice{"", key, value}
}

// Key is the argument of Choose.
func (c Choice) Key() string { return strings.TrimPrefix(c.Servers+"."+c.Name, ".") }

func (c Choice) String() string { return c.Key() + "=" + c.Value }

// Numbered names the server at a place, from 0 on.
func Numbered(place int) string { return "n" + strconv.Itoa(place) }

// placeOf returns -1 for a name that tells no place.
func placeOf(name string) int {
	if len(name) == 1 && name >= "a" && name <= "z" {
		return int(name[0] - 'a')
	}
	digits, numbered := strings.CutPrefix(name, "n")
	if place, err := strconv.ParseUint(digits, 10, 31); numbered && err == nil {
		return int(place)
	}
	return -1
}

// Places returns those of the first and the last server of a name such as a, or of a range such as n0-n9.
func Places(servers string) (first, last int, ok bool) {
	from, to, isRange := strings.Cut(servers, "-")
	if !isRange {
		to = from
	}
	first, last = placeOf(from), placeOf(to)
	return first, last, first >= 0 && first <= last
}

func (c Choice) names(server string) bool {
	first, last, ok := Places(c.Servers)
	return c.Servers == server || ok && first <= placeOf(server) && placeOf(server) <= last
}

// List has choices. One for single servers overrides one for all, and otherwise a later one overrides an earlier one.
type List []Choice

// syntax allows nothing that would need quotes in a replay command.
var syntax = regexp.MustCompile(`^((?:[\w-]+\.)?[\w-]+)=([\pL\d_.:/%+-]+)$`)

// Parse reads choices between commas or spaces.
func Parse(text string) (l List, err error) {
	for word := range strings.FieldsSeq(strings.ReplaceAll(text, ",", " ")) {
		m := syntax.FindStringSubmatch(word)
		if m == nil {
			return nil, fmt.Errorf("%q is no setting: write NAME=VALUE for all servers, or a.NAME=VALUE for one", word)
		}
		l = append(l, Choose(m[1], m[2]))
	}
	return l, nil
}

// String returns what Parse reads.
func (l List) String() string {
	var words []string
	for _, c := range l {
		words = append(words, c.String())
	}
	return strings.Join(words, ",")
}

// Uneven tells whether a choice is for single servers.
func (l List) Uneven() bool {
	return slices.ContainsFunc(l, func(c Choice) bool { return c.Servers != "" })
}

// For returns the choices that apply to the servers, without ranges, and with those for all servers first.
func (l List) For(servers ...string) List {
	chosen := slices.DeleteFunc(slices.Clone(l), func(c Choice) bool { return c.Servers != "" })
	for _, c := range l {
		for _, server := range servers {
			if c.Servers != "" && c.names(server) {
				chosen = append(chosen, Choice{server, c.Name, c.Value})
			}
		}
	}
	return chosen
}

// CheckOverrides reports a choice that a later one contradicts for all of its servers.
func (l List) CheckOverrides() error {
	for i, c := range l {
		first, last, ok := Places(c.Servers)
		for _, later := range l[i+1:] {
			covers := later.Servers == c.Servers || ok && later.names(Numbered(first)) && later.names(Numbered(last))
			if covers && later.Name == c.Name && later.Value != c.Value {
				return fmt.Errorf("%v has no effect, because %v follows it", c, later)
			}
		}
	}
	return nil
}

// Reaches tells whether one of so many servers gets its value from c, which is in the list.
func (l List) Reaches(c Choice, servers int) bool {
	for place := range servers {
		server := Numbered(place)
		rivals := slices.DeleteFunc(l.For(server), func(other Choice) bool { return other.Name != c.Name })
		if (c.Servers == "" || c.names(server)) && rivals[len(rivals)-1].Value == c.Value {
			return true
		}
	}
	return false
}

// CheckServers reports a choice for a server that is not among those.
func (l List) CheckServers(servers []string) error {
	return l.check(strings.Join(servers, ", "), func(c Choice) bool {
		first, last, ok := Places(c.Servers)
		return slices.Contains(servers, c.Servers) || ok && len(List{c}.For(servers...)) > last-first
	})
}

// CheckCount is CheckServers for so many servers, which are named by their places.
func (l List) CheckCount(servers int) error {
	known := fmt.Sprintf("a to %c, or n0 to %s", min('a'+servers-1, 'z'), Numbered(servers-1))
	return l.check(known, func(c Choice) bool {
		_, last, ok := Places(c.Servers)
		return ok && last < servers
	})
}

func (l List) check(known string, exists func(Choice) bool) error {
	for _, c := range l {
		if c.Servers != "" && !exists(c) {
			return fmt.Errorf("%v: there is no server %q: choose from %s", c, c.Servers, known)
		}
	}
	return nil
}

// Apply stores all choices in the struct that config points to. List.For selects those of one server.
func (s Schema) Apply(l List, config any) error {
	if len(l) == 0 {
		return nil
	}
	fields := s.Fields(config)
	for _, c := range l {
		if err := s.apply(c, fields, config); err != nil {
			return fmt.Errorf("%v: %w", c, err)
		}
	}
	return nil
}

func (s Schema) apply(c Choice, fields []Field, config any) error {
	var known []string
	for _, f := range fields {
		if known = append(known, f.Name); f.Name != c.Name {
			continue
		}
		if err := f.Set(config, c.Value); err != nil {
			return err
		}
		if none, ok := s.None[f.Name]; ok && f.Value(config).IsZero() {
			f.Value(config).SetInt(none)
		}
		return f.CheckZero(config)
	}
	return s.CheckName(c.Name, known)
}

// Configure stores the choices for one server. Apply must have accepted the list before.
func (s Schema) Configure(l List, server string, config any) {
	if err := s.Apply(l.For(server), config); err != nil {
		panic(err)
	}
}
