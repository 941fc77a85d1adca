// Package setting lets users set the fields of a configuration by name, for all servers or for single ones. It finds the
// fields by reflection, so walks, scripts and studies know a new one at once.
package setting

import (
	"cmp"
	"encoding"
	"errors"
	"fmt"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"concord/internal/text/typo"
)

// Schema has what reflection cannot tell about a struct. All of it is optional.
type Schema struct {
	// Names renames settings, by the name of the Go field. With "-" a field is no setting.
	Names map[string]string
	// Meanings describes settings, by their names. A field may have a tag `about:"..."` instead.
	Meanings map[string]string
	// Rules are the bits of the field Without. Other bits are settings too, if the field's String method names them.
	Rules []Rule
	// None has, by the name of the setting, what Apply stores for a 0, because the core takes 0 for its default.
	None map[string]int64
}

// Raft and SWIM are the schemas of raft.Config and swim.Config. They hide what a driver gives each node.
var (
	Raft = Schema{Names: map[string]string{"ID": "-"},
		None: map[string]int64{"election-spread": raftNone, "max-clock-drift-percent": raftNone}}
	SWIM = Schema{Names: map[string]string{"GossipNodes": "fanout", "ShareResults": "-",
		"Name": "-", "ID": "-", "Addr": "-", "Former": "-", "Incarnation": "-", "EventClock": "-", "QueryClock": "-"},
		None: map[string]int64{"fanout": swimNone, "indirect-checks": swimNone, "gossip-to-the-dead": swimNone}}
)

// These equal raft.None and swim.None, whose packages lie above this one.
const raftNone, swimNone = -1, math.MinInt32

// Rule is a part of a protocol that can be switched off.
type Rule struct {
	Name, About string
	Bit         uint64
}

// Field is one thing that a user can choose. Its methods take a pointer to the struct.
type Field struct {
	Name, About string
	// Options are all its values, if they are few.
	Options []string
	// Type is that of the Go field, and Owner that of the struct which declares it.
	Type, Owner reflect.Type
	// Bit is that of a rule, and 0 for other settings.
	Bit uint64

	index []int
}

var (
	durationType = reflect.TypeFor[time.Duration]()
	textType     = reflect.TypeFor[encoding.TextUnmarshaler]()
	wordStart    = regexp.MustCompile(`([a-z0-9])([A-Z])|([A-Z])([A-Z][a-z])`)
	onOff        = []string{"on", "off"}
)

// Fields lists the settings of the struct that config points to, and of the structs in it.
func (s Schema) Fields(config any) []Field { return s.fields(reflect.TypeOf(config).Elem(), nil) }

// CheckName reports a name that is not among the known ones, with the one that may be meant.
func (s Schema) CheckName(name string, known []string) error {
	for field, setting := range s.Names {
		if setting != "-" && setting != name && kebab(field) == kebab(name) {
			return fmt.Errorf("the setting %q is named %q here", name, setting)
		}
	}
	return OneOf("setting", name, known)
}

func kebab(field string) string {
	return strings.ToLower(wordStart.ReplaceAllString(field, "$1$3-$2$4"))
}

func (s Schema) fields(t reflect.Type, path []int) (all []Field) {
	for f := range t.Fields() {
		name := cmp.Or(s.Names[f.Name], kebab(f.Name))
		one := Field{Name: name, About: cmp.Or(s.Meanings[name], f.Tag.Get("about")), Type: f.Type, Owner: t,
			index: slices.Concat(path, f.Index)}
		zero := reflect.Zero(f.Type)
		switch {
		case !f.IsExported() || name == "-":
		case f.Name == "Without":
			for _, r := range s.rules(f.Type) {
				all = append(all, Field{r.Name, r.About, onOff, f.Type, t, r.Bit, one.index})
			}
		case reflect.PointerTo(f.Type).Implements(textType), zero.CanInt(), zero.CanUint(), zero.CanFloat():
			all = append(all, one)
		case zero.Kind() == reflect.Struct:
			all = append(all, s.fields(f.Type, one.index)...)
		case zero.Kind() == reflect.Bool:
			one.Options = onOff
			all = append(all, one)
		case zero.Kind() == reflect.String:
			if options, few := f.Tag.Lookup("options"); few {
				one.Options = strings.Split(options, ",")
			}
			all = append(all, one)
		}
	}
	return all
}

// rules returns those of the schema, and then the other bits that have names.
func (s Schema) rules(set reflect.Type) []Rule {
	rules := slices.Clone(s.Rules)
	for i := range set.Bits() {
		bit := uint64(1) << i
		name, ok := reflect.ValueOf(bit).Convert(set).Interface().(fmt.Stringer)
		listed := slices.ContainsFunc(rules, func(r Rule) bool { return r.Bit == bit })
		if ok && !listed && !strings.Contains(name.String(), "0x") { // a bit without a name prints as a number
			rules = append(rules, Rule{Name: name.String(), Bit: bit})
		}
	}
	return rules
}

// Value returns the Go field.
func (s Field) Value(in any) reflect.Value {
	return reflect.ValueOf(in).Elem().FieldByIndex(s.index)
}

// Get returns the value as a user would write it.
func (s Field) Get(in any) string {
	v := s.Value(in)
	switch {
	case s.Bit != 0 && v.Uint()&s.Bit == 0, v.Kind() == reflect.Bool && v.Bool():
		return "on"
	case s.Bit != 0, v.Kind() == reflect.Bool:
		return "off"
	case v.CanInt() && v.Int() < 0:
		return "none"
	case s.Options != nil && v.IsZero():
		return s.Options[0]
	}
	return fmt.Sprint(v.Interface())
}

// Set stores a value.
func (s Field) Set(in any, text string) error {
	v := s.Value(in)
	if to, ok := v.Addr().Interface().(encoding.TextUnmarshaler); ok && s.Bit == 0 {
		return to.UnmarshalText([]byte(text))
	}
	if v.Kind() == reflect.String {
		if v.SetString(text); s.Options == nil {
			return nil
		}
		return OneOf("value", text, s.Options)
	}
	if s.Options == nil {
		return setNumber(v, text)
	}
	on, known := map[string]bool{"on": true, "true": true, "off": false, "false": false}[strings.ToLower(text)]
	switch {
	case !known:
		return errors.New("write on or off")
	case s.Bit == 0:
		v.SetBool(on)
	case on:
		v.SetUint(v.Uint() &^ s.Bit)
	default:
		v.SetUint(v.Uint() | s.Bit)
	}
	return nil
}

// maxDuration keeps sums and multiples of times from overflowing.
const maxDuration = 10000 * time.Hour

// ParseDuration reads a time that is neither negative nor huge.
func ParseDuration(text string) (time.Duration, error) {
	d, err := time.ParseDuration(strings.ReplaceAll(text, " ", ""))
	if err != nil || d < 0 || d > maxDuration {
		return 0, errors.New("write a time from 0 to 10000h with its unit, such as 150ms or 2s")
	}
	return d, nil
}

func setNumber(v reflect.Value, text string) error {
	if text == "none" {
		text = "0"
	}
	if v.Type() == durationType {
		d, err := ParseDuration(text)
		v.SetInt(int64(d))
		return err
	}
	f, err := strconv.ParseFloat(text, 64)
	switch {
	case err != nil || math.IsNaN(f) || f < 0:
		return errors.New("write a number that is not negative")
	case f > 1e15, v.CanInt() && v.OverflowInt(int64(f)), v.CanUint() && v.OverflowUint(uint64(f)):
		return errors.New("the number is too large")
	case !v.CanFloat() && f != math.Trunc(f):
		return errors.New("write a whole number")
	}
	v.Set(reflect.ValueOf(f).Convert(v.Type()))
	return nil
}

// CheckZero refuses a 0 that the protocol would take for "the default", and replace.
func (s Field) CheckZero(in any) error {
	last := len(s.index) - 1
	owner := reflect.ValueOf(in).Elem().FieldByIndex(s.index[:last])
	defaults := owner.MethodByName("WithDefaults")
	if !defaults.IsValid() || !s.Value(in).IsZero() {
		return nil
	}
	if filled := defaults.Call(nil)[0]; filled.Type() == owner.Type() && !filled.Field(s.index[last]).IsZero() {
		return fmt.Errorf("%s cannot be 0: give a positive value, or leave it out", s.Name)
	}
	return nil
}

// OneOf reports a name that is not among the known ones, with the one that may be meant.
func OneOf(what, name string, known []string) error {
	if slices.Contains(known, name) {
		return nil
	}
	meant := typo.Nearest(strings.ToLower(name), known)
	if meant == "" && len(name) > 2 {
		if i := slices.IndexFunc(known, func(k string) bool { return strings.Contains(k, name) }); i >= 0 {
			meant = known[i]
		}
	}
	switch {
	case meant != "":
		return fmt.Errorf("there is no %s %q: did you mean %q?", what, name, meant)
	case len(known) > 0 && len(known) <= 20:
		return fmt.Errorf("there is no %s %q: choose from %s", what, name, strings.Join(known, ", "))
	}
	return fmt.Errorf("there is no %s %q", what, name)
}
