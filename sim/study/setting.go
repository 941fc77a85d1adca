package study

import (
	"maps"
	"reflect"
	"slices"

	"concord/internal/setting"
)

// Setting is one thing that a user can choose.
type Setting = setting.Field

const presetName = "preset"

func (s *Subject) schema() setting.Schema {
	meanings := map[string]string{
		eventsName: "instead of a scenario: TIME VERB WHO [VALUE] [for D] [every D], such as '1s crash n0; 2s cut n1>all'"}
	maps.Copy(meanings, s.Meanings)
	return setting.Schema{Names: s.Names, Meanings: meanings, Rules: s.Rules}
}

// Settings lists the subject's settings, apart from the preset and from those of its Protocols.
func (s *Subject) Settings() []Setting { return s.schema().Fields(s.Presets[0].New()) }

// Choice is a setting with its value.
type Choice struct {
	Setting
	in  any
	own bool // it is a field of a Protocol's Config
}

// Text returns the value as a user would write it.
func (c Choice) Text() string { return c.Get(c.in) }

// Choices lists the settings of a Setup: first those of its protocol's Config, and then the other settings of the subject.
func (s *Subject) Choices(setup Setup) (all []Choice) {
	if with, ok := setup.(choosing); ok && with.chosen().config != nil {
		all = settingsIn(with.chosen().config)
	}
	own := all
	for _, one := range s.Settings() {
		if !slices.ContainsFunc(own, func(c Choice) bool { return c.Name == one.Name }) {
			all = append(all, Choice{Setting: one, in: setup})
		}
	}
	return all
}

// Affecting lists the settings that can affect a protocol, with their defaults, and tells whether the preset can.
func (s *Subject) Affecting(protocol string) (_ []Choice, preset bool, _ error) {
	setup := s.Presets[0].New()
	if _, _, err := s.choose(setup, Pairs{{ProtocolName, protocol}}); err != nil {
		return nil, false, err
	}
	var withheld []string
	if selective, ok := setup.(Selective); ok {
		withheld = selective.Withheld()
	}
	all := slices.DeleteFunc(s.Choices(setup), func(c Choice) bool { return !c.own && slices.Contains(withheld, c.Name) })
	return all, !slices.Contains(withheld, presetName), nil
}

// SettingNames are those of the subject's and its protocols' settings, and last that of the preset.
func (s *Subject) SettingNames() (names []string) {
	for _, one := range s.Settings() {
		names = append(names, one.Name)
	}
	for _, own := range slices.Sorted(maps.Keys(s.ownSettings())) {
		if !slices.Contains(names, own) {
			names = append(names, own)
		}
	}
	return append(names, presetName)
}

// IsPercent tells whether a setting is a percentage.
func (s *Subject) IsPercent(name string) bool {
	return slices.ContainsFunc(s.Settings(), func(one Setting) bool {
		return one.Name == name && one.Type == reflect.TypeFor[Percent]()
	})
}

// CheckName reports a name that is neither that of a setting nor one of the others, with the one that may be meant.
func (s *Subject) CheckName(name string, others ...string) error {
	return s.schema().CheckName(setting.Choose(name, "").Name, append(s.SettingNames(), others...))
}

// store sets a value. files has the contents of the files that values may name.
func store(s Setting, in Setup, text string, files func(name string) (string, error)) error {
	if latency, ok := s.Value(in).Addr().Interface().(*Latency); ok {
		return latency.read(text, files)
	}
	return s.Set(in, text)
}
