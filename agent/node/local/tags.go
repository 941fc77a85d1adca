package local

import (
	"maps"
	"slices"
)

// With EnableTagOverride, others change a service's tags in the catalog. The agent must not save those: once it has
// left, nobody can take a tag such as "primary" from it, and it would return as a second primary. It saves only the
// tags of the definitions in its files, so that a start can tell an edit from an override.

// adoptTags takes the catalog's tags, if others may change them. Their client need not repeat the flag.
func (l *State) adoptTags(s *service, tags []string) {
	switch {
	case slices.Equal(s.record.Tags, tags):
		l.endRetagging(s)
	case s.record.EnableTagOverride && !s.retagged:
		s.record.Tags = append([]string{}, tags...)
		l.renameInChecks(s)
		l.out.ServicesChanged = true
	}
}

// endRetagging notes that the catalog has the tags of a service's definition.
func (l *State) endRetagging(s *service) {
	l.tagsChanged, s.retagged = l.tagsChanged || s.retagged, false
}

// configuredService returns the service that a file has defined, or nil if another definition has its place now.
func (l *State) configuredService(id string) *service {
	if s := l.service(keyOf(id)); s != nil && s.fromConfig && s.def.ID == id {
		return s
	}
	return nil
}

// definedTags returns AssignedPorts.Tags. An edit is saved only when the catalog has it, so that it outlasts a crash.
func (l *State) definedTags() map[string][]string {
	var all map[string][]string
	for _, id := range l.overridable {
		tags, saved := l.ports.Tags[id]
		if s := l.configuredService(id); s != nil && !s.retagged {
			tags, saved = append([]string{}, s.def.Tags...), true
		}
		if saved && all == nil {
			all = map[string][]string{}
		}
		if saved {
			all[id] = tags
		}
	}
	return all
}

// noticeEditedTags compares the files with the saved tags at a start. Without saved tags, there is no sign of an edit.
// Another order is none either, because a template may not keep it.
func (l *State) noticeEditedTags(saved map[string][]string) {
	sorted := func(tags []string) []string { return slices.Sorted(slices.Values(tags)) }
	for _, id := range slices.Sorted(maps.Keys(saved)) {
		if s := l.configuredService(id); s != nil && !slices.Equal(sorted(saved[id]), sorted(s.def.Tags)) {
			s.retagged = true
		}
	}
}
