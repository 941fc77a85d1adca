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

// Settings lists the subject's settings, apart from the preset.
func (s *Subject) Settings() []Setting { return s.schema().Fields(s.Presets[0].New()) }

// SettingNames are those of the settings, and last that of the preset.
func (s *Subject) SettingNames() (names []string) {
	for _, one := range s.Settings() {
		names = append(names, one.Name)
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
