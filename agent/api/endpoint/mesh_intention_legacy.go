package endpoint

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"concord/catalog"
	"concord/catalog/entry"
)

// This is the older API, which knows intentions by ID.

type intentionID struct{ ID string }

// legacyIntention reads the body of a write, and tells what is wrong with it.
func (q *request) legacyIntention() (*intention, error) {
	p, err := q.jsonBody(MaxBody)
	if err != nil {
		return nil, err
	}
	body := &intentionBody{}
	if err := unmarshalStrictly(p, body); err != nil {
		return nil, &userError{"Failed to decode request body: " + err.Error()}
	}
	q.Trail.noteBody(body)
	return &body.intention, body.checkLocal()
}

func (i *intention) check() error {
	var f entry.Faults
	f.Add(i.SourceName == "", "SourceName must be set")
	f.Add(i.Action != "allow" && i.Action != "deny", "Action must be set to 'allow' or 'deny'")
	f.Add(len(i.Permissions) > 0, "Permissions must not be set when using the legacy APIs")
	if len(f) > 0 {
		return &userError{f.Error()}
	}
	return nil
}

func (i *intention) source(id string, created *time.Time) *entry.Source {
	now := time.Now().UTC()
	if created == nil {
		created = &now
	}
	return &entry.Source{Name: i.SourceName, Type: i.SourceType, Action: i.Action, Description: i.Description,
		LegacyID: id, LegacyMeta: i.Meta, LegacyCreateTime: created, LegacyUpdateTime: &now}
}

func createIntention(q *request) (any, error) {
	body, err := q.legacyIntention()
	switch {
	case err != nil:
		return nil, err
	case body.ID != "":
		return nil, &userError{"ID must be empty when creating a new intention"}
	case body.DestinationName == "":
		return nil, errForbidden
	}
	if err := cmp.Or(q.checkNames(body.SourceName, body.DestinationName), body.check()); err != nil {
		return nil, err
	}
	id := q.call.NewID()
	err = q.editIntentions(body.DestinationName, func(all *entry.ServiceIntentions) error {
		all.Sources = append(all.Sources, body.source(id, nil))
		return body.checkJWT(all)
	})
	return intentionID{q.call.CreatedID(id)}, err
}

// wrongIntentionID tells why something cannot be the ID of an intention; "" if it can.
func wrongIntentionID(id string) string {
	return strings.Replace(wrongID(id), "prepared query", "config entry", 1)
}

func readIntention(q *request) (any, error) {
	if wrong := wrongIntentionID(q.Arg); wrong != "" {
		return nil, BadRequest("%s", wrong)
	}
	return q.oneIntention(&catalog.IntentionsQuery{ID: q.Arg})
}

// editByID changes the intention with an ID; verb says what the client wants to do.
func (q *request) editByID(verb string, change func(all *entry.ServiceIntentions, i int) error) error {
	if q.Arg == "" {
		return errForbidden
	}
	if wrong := wrongIntentionID(q.Arg); wrong != "" {
		return &userError{"Intention lookup failed: " + wrong}
	}
	if done, err := q.editedBefore(); done || err != nil {
		return err
	}
	gone := &userError{fmt.Sprintf("Cannot %s non-existent intention: '%s'", verb, q.Arg)}
	q.usePrimary()
	stored, err := recordToChange[catalog.Intention](q, &catalog.IntentionsQuery{ID: q.Arg})
	if stored == nil {
		return cmp.Or[error](q.namePrimary(err), gone)
	}
	found := shownIntention(stored)
	q.Trail.noteBody(found)
	return q.editIntentions(found.DestinationName, func(all *entry.ServiceIntentions) error {
		i := slices.IndexFunc(all.Sources, func(s *entry.Source) bool { return s.LegacyID == q.Arg })
		if i < 0 {
			return gone
		}
		return change(all, i)
	})
}

func updateIntention(q *request) (any, error) {
	body, err := q.legacyIntention()
	if err != nil {
		return nil, err
	}
	return intentionID{q.Arg}, q.editByID("modify", func(all *entry.ServiceIntentions, i int) error {
		if body.DestinationName != all.Name {
			return &userError{"Cannot modify Destination partition/namespace/name for an intention once it exists."}
		}
		if err := cmp.Or(body.check(), body.checkJWT(all)); err != nil {
			return err
		}
		all.Sources[i] = body.source(q.Arg, all.Sources[i].LegacyCreateTime)
		return nil
	})
}

func deleteIntentionByID(q *request) (any, error) {
	return true, q.editByID("delete", func(all *entry.ServiceIntentions, i int) error {
		all.Sources = slices.Delete(all.Sources, i, i+1)
		return nil
	})
}
