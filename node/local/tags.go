package local

import (
	"reflect"
	"slices"
	"time"
)

// With EnableTagOverride, others change a service's tags in the catalog. The catalog forgets them when the agent
// leaves, so the agent keeps them on its disk, also for the services of its configuration.

// SavedTags are the tags that the catalog last had for such a service.
type SavedTags struct {
	ServiceID, ServiceName string
	Current                []string
	// Defined are those of the definition at that time. If it has others now, they replace Current.
	Defined []string
}

// adoptTags takes the catalog's tags, if others may change them. Their client need not repeat the flag.
func (l *State) adoptTags(s *service, tags []string) {
	if !s.record.EnableTagOverride || s.retagged && !slices.Equal(s.record.Tags, tags) {
		return
	}
	if !slices.Equal(s.record.Tags, tags) {
		s.record.Tags = append([]string{}, tags...)
		l.renameInChecks(s)
		l.out.ServicesChanged = true
	}
	l.saveTags(s)
}

// saveTags brings the disk up to date, once the catalog has a service's tags or the service is deleted.
func (l *State) saveTags(s *service) {
	var tags *SavedTags
	if s.record.EnableTagOverride && !s.deleted {
		tags = &SavedTags{ServiceID: s.def.ID, ServiceName: s.def.Name, Current: s.record.Tags, Defined: s.def.Tags}
	}
	if !reflect.DeepEqual(tags, s.savedTags) {
		l.persist(persistKey{PersistTags, keyOf(s.def.ID)})
	}
	s.savedTags, s.retagged = tags, false
}

// restoreTags gives a service the tags that it had before a restart. If the catalog still has it, those there win.
func (l *State) restoreTags(saved SavedTags) {
	s := l.service(keyOf(saved.ServiceID))
	if s == nil || !s.def.EnableTagOverride || s.def.ID != saved.ServiceID {
		l.persist(persistKey{PersistTags, keyOf(saved.ServiceID)})
		return
	}
	s.savedTags, s.retagged = &saved, s.def.retags(saved.ServiceName, saved.Defined)
	if !s.retagged {
		l.adoptTags(s, saved.Current)
	}
}

// retags tells whether a definition ends the overrides of an earlier one, which had this name and these tags.
func (d *ServiceDefinition) retags(name string, tags []string) bool {
	return d.Name != name || !slices.Equal(d.Tags, tags)
}

// FetchTags asks the catalog for the tags that others may have changed, and calls done when that has succeeded or
// failed. An agent does so before it leaves, because it otherwise learns of a change only after some seconds.
func (l *State) FetchTags(now time.Duration, done func()) {
	l.now = now
	if !slices.ContainsFunc(l.Services(), func(s Service) bool { return s.Service.EnableTagOverride }) {
		done()
		return
	}
	l.sync.wantFull, l.sync.afterFull = true, append(l.sync.afterFull, done)
	l.timers.clear(timerKey{kind: timerRetry})
	l.settle()
}
