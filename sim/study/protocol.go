package study

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"concord/internal/setting"
	"concord/protocol"
)

// Protocol can run in the place of a subject's built-in protocol. Package concord/cmd/sim/labstudy describes its fields.
type Protocol struct {
	Name         string
	Start        protocol.Protocol
	WithTimeouts func(protocol.Timeouts) protocol.Protocol
	Config       starter
	Measures     []protocol.Measure
	Reads        string
	Keys         bool
}

type starter interface {
	Start(*protocol.Env) (protocol.Node, error)
}

// ProtocolName is the setting that chooses a protocol.
const ProtocolName = "protocol"

var timeoutsType = reflect.TypeFor[protocol.Timeouts]()

// copyOf returns a pointer to a shallow copy of a struct, or of the struct that config points to.
func copyOf(config any) any {
	from := reflect.Indirect(reflect.ValueOf(config))
	to := reflect.New(from.Type())
	to.Elem().Set(from)
	return to.Interface()
}

// Settings lists the fields of the protocol's Config, with their defaults. A protocol.Timeouts is the study's to fill.
func (p Protocol) Settings() []Choice {
	if p.Config == nil {
		return nil
	}
	return settingsIn(copyOf(p.Config))
}

func settingsIn(config any) (all []Choice) {
	for _, field := range (setting.Schema{}).Fields(config) {
		if field.Owner != timeoutsType {
			all = append(all, Choice{field, config, true})
		}
	}
	return all
}

// With returns the subject with further values for the setting protocol, and with their settings and measures. The
// subject's Setup must embed a Chosen.
func (s *Subject) With(protocols ...Protocol) *Subject {
	with := *s
	with.Protocols, with.Measures = slices.Concat(s.Protocols, protocols), slices.Clone(s.Measures)
	for _, p := range protocols {
		for _, m := range p.Measures {
			if _, unknown := with.Measure(m.Name); unknown != nil {
				with.Measures = append(with.Measures, Measure{Name: m.Name, Unit: m.Unit, About: m.About, Appended: true, Own: true})
			}
		}
	}
	return &with
}

// ProtocolNames are the values of the setting protocol, the built-in protocol first. A subject may have none.
func (s *Subject) ProtocolNames() []string {
	setup, ok := s.Presets[0].New().(choosing)
	if !ok {
		return nil
	}
	names := []string{setup.chosen().Protocol}
	for _, p := range s.Protocols {
		names = append(names, p.Name)
	}
	return names
}

// ownSettings has the protocols that have each setting of their own, by the setting's name.
func (s *Subject) ownSettings() map[string][]string {
	owners := map[string][]string{}
	for _, p := range s.Protocols {
		for _, one := range p.Settings() {
			owners[one.Name] = append(owners[one.Name], p.Name)
		}
	}
	return owners
}

var validName = regexp.MustCompile(`^[A-Za-z][\w-]{0,63}$`)

// CheckProtocols reports a protocol that cannot be studied. options are further names that no setting may have.
func (s *Subject) CheckProtocols(options ...string) error {
	taken := map[string]bool{presetName: true, VariantName: true, Site: true}
	for _, name := range options {
		taken[name] = true
	}
	for _, one := range s.Settings() {
		taken[one.Name] = one.Owner != s.Core
	}
	for i, p := range s.Protocols {
		switch config := reflect.Indirect(reflect.ValueOf(p.Config)); {
		case !validName.MatchString(p.Name):
			return fmt.Errorf("the protocol %q needs a Name of letters, digits and hyphens, such as epaxos-2", p.Name)
		case slices.Index(s.ProtocolNames(), p.Name) <= i:
			return fmt.Errorf("there is already a protocol %q: choose another Name", p.Name)
		case count(p.Start != nil, p.WithTimeouts != nil, p.Config != nil) != 1:
			return fmt.Errorf("the protocol %q needs either Start, WithTimeouts or Config", p.Name)
		case p.Config != nil && config.Kind() != reflect.Struct:
			return fmt.Errorf("the Config of the protocol %q must be a struct, or point to a struct", p.Name)
		}
		if err := errors.Join(p.checkSettings(maps.Clone(taken)), s.checkMeasures(p), p.checkColumns()); err != nil {
			return fmt.Errorf("the protocol %q: %w", p.Name, err)
		}
	}
	return nil
}

func count(conditions ...bool) int {
	return len(slices.DeleteFunc(conditions, func(holds bool) bool { return !holds }))
}

func (p Protocol) checkSettings(taken map[string]bool) error {
	for _, one := range p.Settings() {
		if taken[one.Name] {
			return fmt.Errorf("there is already a setting or option %q: rename that field of its Config", one.Name)
		}
		taken[one.Name] = true
	}
	return nil
}

// checkColumns refuses the names of the CSV file's other columns, which scripts find by their names.
func (p Protocol) checkColumns() error {
	settings := p.Settings()
	for _, name := range []string{"seed", "hash", "censored", "troubles", "verdict", ProtocolName, VariantName, Site} {
		if slices.ContainsFunc(settings, func(one Choice) bool { return one.Name == name }) ||
			slices.ContainsFunc(p.Measures, func(m protocol.Measure) bool { return m.Name == name }) {
			return fmt.Errorf("there is already a column %q in the results: rename that setting or measure", name)
		}
	}
	return nil
}

func (s *Subject) checkMeasures(p Protocol) error {
	seen := map[string]bool{}
	for _, m := range p.Measures {
		switch column, _ := s.Measure(m.Name); {
		case !validName.MatchString(m.Name):
			return fmt.Errorf("the measure %q needs a Name of letters, digits and hyphens, such as fast-path", m.Name)
		case !column.Own || seen[m.Name]:
			return fmt.Errorf("there is already a measure %q: choose another Name", m.Name)
		case column.Unit != m.Unit:
			return fmt.Errorf("another protocol measures %q in %q: choose that Unit, or another Name", m.Name, column.Unit)
		case m.Summary < protocol.Sum || m.Summary > protocol.Rate:
			return fmt.Errorf("the Summary of the measure %q must be protocol.Sum, Mean, Max or Rate", m.Name)
		}
		seen[m.Name] = true
	}
	return nil
}

// Chosen is the part of a Setup that says which protocol runs. The engine fills it before Resolve.
type Chosen struct {
	// Protocol is a setting. Each preset gives it the name of the built-in protocol.
	Protocol string

	own    *Protocol
	config any   // points to a copy of own.Config
	given  Pairs // what the user has stored in config
}

// choosing is a Setup that embeds a Chosen.
type choosing interface{ chosen() *Chosen }

func (c *Chosen) chosen() *Chosen { return c }

// choose fills the Chosen of a setup, and returns the values that remain for the subject. A value for both the chosen
// protocol and the built-in protocol, such as a fanout, goes to the protocol that runs.
func (s *Subject) choose(setup Setup, values Pairs) (rest Pairs, idle []NoEffect, _ error) {
	with, ok := setup.(choosing)
	if !ok {
		return values, nil, nil
	}
	c := with.chosen()
	if values.Has(ProtocolName) {
		c.Protocol = values.Get(ProtocolName)
	}
	if err := setting.OneOf(ProtocolName, c.Protocol, s.ProtocolNames()); err != nil {
		return nil, nil, err
	}
	if i := slices.IndexFunc(s.Protocols, func(p Protocol) bool { return p.Name == c.Protocol }); i >= 0 {
		if c.own = &s.Protocols[i]; c.own.Config != nil {
			c.config = copyOf(c.own.Config)
		}
	}
	owners, ofSubject := s.ownSettings(), s.Settings()
	for _, v := range values {
		name := setting.Choose(v.Name, "").Name
		switch own := slices.Contains(owners[name], c.Protocol); {
		case own && name != v.Name:
			return nil, nil, fmt.Errorf("%s: a setting of %s is the same at all nodes: write %s", v.Name, c.Protocol, name)
		case own:
			if err := c.store(v); err != nil {
				return nil, nil, err
			}
		case owners[name] != nil && !slices.ContainsFunc(ofSubject, func(one Setting) bool { return one.Name == name }):
			idle = append(idle, NoEffect{v.Name, ProtocolName + "=" + strings.Join(owners[name], " or ")})
		default:
			rest = append(rest, v)
		}
	}
	return rest, idle, nil
}

func (c *Chosen) store(v Pair) error {
	all := settingsIn(c.config)
	field := all[slices.IndexFunc(all, func(one Choice) bool { return one.Name == v.Name })]
	if err := field.Set(c.config, v.Value); err != nil {
		return fmt.Errorf("%s=%s: %w", v.Name, v.Value, err)
	}
	c.given = append(c.given, v)
	return field.CheckZero(c.config)
}

// Choose returns a protocol with values for its settings, such as those that Chosen.Given has returned in another process.
func (s *Subject) Choose(values Pairs) (Chosen, error) {
	setup := s.Presets[0].New()
	if _, _, err := s.choose(setup, values); err != nil {
		return Chosen{}, err
	}
	return *setup.(choosing).chosen(), nil
}

// Given returns the protocol's name, and the values that the user has given its settings.
func (c *Chosen) Given() Pairs { return Pairs{{ProtocolName, c.Protocol}}.With(c.given...) }

// Own returns the protocol, or nil if the subject's built-in protocol runs.
func (c *Chosen) Own() *Protocol { return c.own }

// TakesTimeouts tells whether Starter passes the study's timeouts to the protocol.
func (c *Chosen) TakesTimeouts() bool {
	return c.own.WithTimeouts != nil || c.config != nil && timeoutsIn(c.config).IsValid()
}

func timeoutsIn(config any) reflect.Value {
	for field, value := range reflect.ValueOf(config).Elem().Fields() {
		if field.Type == timeoutsType && field.IsExported() {
			return value
		}
	}
	return reflect.Value{}
}

// Starter returns what starts one node. The node gets a Config of its own, which it may change.
func (c *Chosen) Starter(timeouts protocol.Timeouts) protocol.Protocol {
	switch {
	case c.own.WithTimeouts != nil:
		return c.own.WithTimeouts(timeouts)
	case c.config == nil:
		return c.own.Start
	}
	config := copyOf(c.config)
	if field := timeoutsIn(config); field.IsValid() {
		field.Set(reflect.ValueOf(timeouts))
	}
	return config.(starter).Start
}

// Reads says how the protocol serves reads, or is "" if it does not say.
func (c *Chosen) Reads() string {
	if config, ok := c.config.(interface{ Reads() string }); ok {
		return config.Reads()
	} else if c.own != nil {
		return c.own.Reads
	}
	return ""
}
