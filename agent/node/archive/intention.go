package archive

import (
	"maps"
	"slices"
	"time"

	"concord/catalog"
	"concord/catalog/entry"
)

// intention is a record of Consul 1.8 and earlier. Later releases have configuration entries in its place, one for each
// destination.
type intention struct {
	ID, Description, Action          string
	SourceNS, SourceName, SourceType string
	DestinationNS, DestinationName   string
	DefaultAddr                      string
	DefaultPort, Precedence          int
	Meta                             map[string]string
	CreatedAt, UpdatedAt             time.Time
	Hash                             []byte
	catalog.RaftIndex
}

// keep remembers an intention until all of its destination are known.
func (l *load) keep(r Record) {
	i := &intention{}
	if err := decode(r.Value, i); err != nil {
		l.miss(r.Type, r.title(), err)
		return
	}
	l.newest = max(l.newest, i.ModifyIndex)
	if l.intentions == nil {
		l.intentions = map[string][]*intention{}
	}
	l.intentions[i.DestinationName] = append(l.intentions[i.DestinationName], i)
}

// addIntentions makes entries of the intentions.
func (l *load) addIntentions() error {
	for _, to := range slices.Sorted(maps.Keys(l.intentions)) {
		record, err := entryOf(to, l.intentions[to])
		if err == nil {
			err = l.restore(record, kindIntention, func() string { return titleOf("to "+to, "") })
			if err != nil {
				return err
			}
			continue
		}
		for _, i := range l.intentions[to] {
			l.miss(kindIntention, titleOf(i.SourceName+" to "+to, i.ID), err)
		}
	}
	return nil
}

func entryOf(destination string, all []*intention) (*catalog.ConfigEntry, error) {
	e := &entry.ServiceIntentions{Head: entry.Head{Kind: "service-intentions", Name: destination}}
	at := all[0].RaftIndex
	for _, i := range all {
		at.CreateIndex, at.ModifyIndex = min(at.CreateIndex, i.CreateIndex), max(at.ModifyIndex, i.ModifyIndex)
		e.Sources = append(e.Sources, &entry.Source{Name: i.SourceName, Action: i.Action, Type: i.SourceType,
			Description: i.Description, LegacyID: i.ID, LegacyMeta: i.Meta, LegacyCreateTime: &i.CreatedAt,
			LegacyUpdateTime: &i.UpdatedAt})
	}
	if err := entry.Finish(e); err != nil {
		return nil, err
	}
	record, err := catalog.NewConfigEntry(e)
	if err == nil {
		record.RaftIndex = at
	}
	return record, err
}
