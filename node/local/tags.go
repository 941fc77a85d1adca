package local

import "slices"

// With EnableTagOverride, others change a service's tags in the catalog. The agent must not save those: once it has
// left, nobody can take a tag such as "primary" from it, and it would return as a second primary.

// adoptTags takes the catalog's tags, if others may change them. Their client need not repeat the flag.
func (l *State) adoptTags(s *service, tags []string) {
	switch {
	case slices.Equal(s.record.Tags, tags):
		s.retagged = false
	case s.record.EnableTagOverride && !s.retagged:
		s.record.Tags = append([]string{}, tags...)
		l.renameInChecks(s)
		l.out.ServicesChanged = true
	}
}
