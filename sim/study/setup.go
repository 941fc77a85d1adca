package study

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"concord/internal/setting"
)

// Setup applies settings to their preset, and resolves them. files returns the contents of a file that a value names.
func (s *Subject) Setup(values Pairs, files func(name string) (string, error)) (Setup, error) {
	setup, idle, err := s.setup(values, files)
	if err == nil && len(idle) > 0 {
		return nil, idle[0]
	}
	return setup, err
}

func (s *Subject) setup(values Pairs, files func(name string) (string, error)) (Setup, []NoEffect, error) {
	var presets []string
	for _, p := range s.Presets {
		presets = append(presets, p.Name)
	}
	preset := presets[0]
	if values.Has(presetName) {
		preset = values.Get(presetName)
	}
	if err := setting.OneOf(presetName, preset, presets); err != nil {
		return nil, nil, err
	}
	if values.Has(eventsName) && values.Has("scenario") && s.CheckName(eventsName) == nil {
		return nil, nil, errors.New("scenario and events are both given: a scenario stands for events, so leave one out")
	}
	setup, settings := s.Presets[slices.Index(presets, preset)].New(), s.Settings()
	values, ofOthers, err := s.choose(setup, values)
	if err != nil {
		return nil, nil, err
	}
	var single setting.List
	for _, p := range values.Without(presetName) {
		if c := setting.Choose(p.Name, p.Value); c.Servers != "" {
			single = append(single, c)
			continue
		}
		i := slices.IndexFunc(settings, func(one Setting) bool { return one.Name == p.Name })
		if i < 0 {
			return nil, nil, s.CheckName(p.Name)
		}
		if err := store(settings[i], setup, p.Value, files); err != nil && p.Name == eventsName {
			return nil, nil, err // it quotes the one event, and the list may be long
		} else if err != nil {
			return nil, nil, fmt.Errorf("%s=%s: %w", p.Name, p.Value, err)
		}
	}
	idle, err := resolve(setup, values.Has)
	if err != nil {
		return nil, nil, err
	}
	for _, one := range settings {
		if err := one.CheckZero(setup); err != nil && values.Has(one.Name) {
			return nil, nil, err
		}
	}
	return setup, append(ofOthers, idle...), s.setServers(setup, single)
}

func (s *Subject) setServers(setup Setup, single setting.List) error {
	if single == nil {
		return nil
	}
	uneven, ok := setup.(Uneven)
	if !ok {
		return fmt.Errorf("%v: the subject %s has no settings for single servers", single, s.Name)
	}
	_, servers := uneven.Size()
	if err := single.CheckCount(servers); err != nil {
		return err
	}
	return uneven.SetServers(single)
}

// resolve completes a Setup whose settings are stored, and returns the given ones that have no effect.
func resolve(setup Setup, given func(setting string) bool) (idle []NoEffect, err error) {
	if n, ok := setup.(networked); ok {
		if idle, err = sift(n.resolveNetwork(given)); err != nil {
			return nil, err
		}
	}
	more, err := sift(setup.Resolve(given))
	return append(idle, more...), err
}

// defaults returns the values that a resolved Setup has for the settings that matter and are not given. The preset
// stands for the rules.
func (s *Subject) defaults(setup Setup, given Pairs) (all Pairs) {
	// A Setup names only given settings as having no effect, so a copy is told that all are given.
	twin := reflect.New(reflect.TypeOf(setup).Elem())
	twin.Elem().Set(reflect.ValueOf(setup).Elem())
	idle, _ := sift(twin.Interface().(Setup).Resolve(func(string) bool { return true }))
	idle = append(idle, NoEffect{Setting: direction.setting}, NoEffect{Setting: unit.setting}) // see Network.Reading
	idle = append(idle, NoEffect{Setting: eventsName})                                         // the scenario stands for them
	isIdle := func(name string) bool {
		return slices.ContainsFunc(idle, func(e NoEffect) bool { return e.Setting == name })
	}
	if !given.Has(presetName) && !isIdle(presetName) {
		all = Pairs{{presetName, s.Presets[0].Name}}
	}
	for _, one := range s.Choices(setup) {
		matters := one.own || !isIdle(one.Name)
		if matters && one.Bit == 0 && !given.Has(one.Name) {
			all = append(all, Pair{one.Name, one.Text()})
		}
	}
	return all
}

// sift separates the settings without effect from the other problems that an error joins.
func sift(err error) (idle []NoEffect, others error) {
	switch e := err.(type) {
	case NoEffect:
		return []NoEffect{e}, nil
	case interface{ Unwrap() []error }:
		for _, part := range e.Unwrap() {
			more, other := sift(part)
			idle, others = append(idle, more...), errors.Join(others, other)
		}
		if idle != nil {
			return idle, others
		}
	}
	return nil, err
}
