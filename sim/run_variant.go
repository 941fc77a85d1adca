package sim

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"concord/agent/node"
	"concord/internal/setting"
	"concord/raft"
	"concord/sim/variant"
	"concord/spec"
	"concord/spec/raftspec"
	"concord/spec/swimspec"
	"concord/swim"
)

var (
	raftSettings = sync.OnceValue(func() []setting.Field { return setting.Raft.Fields(&raft.Config{}) })
	swimSettings = sync.OnceValue(func() []setting.Field { return setting.SWIM.Fields(&swim.Config{}) })
)

// Settings returns what Options.Set may name: the settings of Raft and of SWIM.
func Settings() []setting.Field { return slices.Concat(raftSettings(), swimSettings()) }

// Rules returns what Options.Without may name: the rules of both specifications, and the Choices.
func Rules() []*spec.Rule {
	return slices.Concat(spec.Rules(raftspec.Actions), spec.Rules(swimspec.Actions), Choices())
}

// With returns the options for a variant of the protocols. It refuses settings that are wrong, or that do not fit the
// seed's own. They may name an agent that only other seeds have: see Unused.
func (o Options) With(v variant.Variant) (Options, error) {
	o.Set, o.Without = v.Settings.String(), v.WaivedNames()
	return o, o.validateVariant()
}

// Variant returns Set and Without of valid options.
func (o Options) Variant() variant.Variant {
	v, err := parseVariant(o.Set, o.Without)
	if err != nil {
		panic(err)
	}
	return v
}

func parseVariant(set, without string) (v variant.Variant, err error) {
	if v.Settings, err = setting.Parse(set); err != nil {
		return v, err
	}
	v.Waived, err = spec.Waive(strings.Fields(strings.ReplaceAll(without, ",", " ")), Rules())
	return v, errors.Join(err, v.Settings.CheckOverrides())
}

// Unused returns the settings that no agent of the run gets.
func (o Options) Unused() setting.List {
	all := o.Variant().Settings
	return slices.DeleteFunc(slices.Clone(all), func(c setting.Choice) bool {
		if isAmong(c, swimSettings()) {
			return all.Reaches(c, max(o.Servers+o.Agents, o.Remote.Servers+o.Remote.Agents))
		}
		return all.Reaches(c, max(o.Servers, o.Remote.Servers))
	})
}

func isAmong(c setting.Choice, fields []setting.Field) bool {
	return slices.ContainsFunc(fields, func(f setting.Field) bool { return f.Name == c.Name })
}

// applySettings gives those of SWIM to both pools.
func applySettings(settings setting.List, c *node.Config) (err error) {
	for i, choice := range settings {
		one := settings[i : i+1]
		if isAmong(choice, raftSettings()) {
			err = setting.Raft.Apply(one, &c.Raft)
		}
		for _, pool := range []*swim.Config{&c.LAN.Swim, &c.WAN.Swim} {
			if err == nil && isAmong(choice, swimSettings()) {
				err = setting.SWIM.Apply(one, pool)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// variedConfig applies the variant last, so that it overrides all that the preset chooses.
func (h *Host) variedConfig() (node.Config, error) {
	c := h.config()
	h.w.Options.CPU.scaleBounds(&c)
	err := applySettings(h.w.variant.Settings.For(setting.Numbered(h.place)), &c)
	return c, err
}

// keepsCoordinate tells whether the variant leaves the host's network coordinate on.
func (h *Host) keepsCoordinate() bool {
	var c node.Config
	c.LAN.Swim.Coordinates = true
	return applySettings(h.w.variant.Settings.For(setting.Numbered(h.place)), &c) != nil || c.LAN.Swim.Coordinates
}

// validateVariant needs options that are otherwise valid.
func (o Options) validateVariant() error {
	v, err := parseVariant(o.Set, o.Without)
	if err != nil || len(v.Settings) == 0 {
		return err
	}
	if err := checkSettings(v.Settings); err != nil {
		return err
	}
	o.Pebble = false // the hosts never start, so nothing would close their stores
	for _, h := range newWorld(o, nil).all() {
		if err := h.validateCores(); err != nil {
			return fmt.Errorf("the settings do not fit those that seed %d draws for %s, so set these too: %w", o.Seed, h.name, err)
		}
	}
	return nil
}

// checkSettings refuses what is wrong in any seed.
func checkSettings(settings setting.List) error {
	var known []string
	for _, f := range Settings() {
		known = append(known, f.Name)
	}
	for _, c := range settings {
		if err := setting.SWIM.CheckName(c.Name, known); err != nil { // Raft's schema renames nothing
			return fmt.Errorf("%v: %w", c, err)
		}
	}
	return errors.Join(settings.CheckCount(maxServers+maxAgents), applySettings(settings, &node.Config{}))
}

// longestEvent bounds the user events that the simulator fires, in bytes.
const longestEvent = 128

func (h *Host) validateCores() error {
	c, err := h.variedConfig()
	if c = c.WithDefaults(); c.LAN.Swim.WithDefaults().MaxEvent < longestEvent {
		return fmt.Errorf("max-event must be at least %d for the events of the workload", longestEvent)
	}
	if err = errors.Join(err, c.LAN.Swim.WithDefaults().Validate()); h.server {
		err = errors.Join(err, c.Raft.Validate())
	}
	if err == nil && c.WAN.Swim.Addr.IsValid() {
		if err := c.WAN.Swim.WithDefaults().Validate(); err != nil {
			return fmt.Errorf("in the WAN pool: %w", err)
		}
	}
	return err
}
