package endpoint

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"concord/agent/api/call"
	"concord/agent/mesh/envoy"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/entry"
)

// intention is a source of a service-intentions entry in the form that the API had before there were such entries.
type intention struct {
	ID              string `json:",omitempty"`
	Description     string `json:",omitempty"`
	SourcePeer      string `json:",omitempty"`
	SourceNS        string
	SourceName      string
	DestinationNS   string
	DestinationName string
	SourceType      string
	Action          string                `json:",omitempty"`
	Permissions     []*entry.Permission   `json:",omitempty" bexpr:"-"`
	JWT             *entry.JWTRequirement `json:",omitempty" bexpr:"-"`
	Meta            map[string]string     `json:",omitempty"`
	Precedence      int
	CreatedAt       time.Time `json:",omitzero" bexpr:"-"`
	UpdatedAt       time.Time `json:",omitzero" bexpr:"-"`
	Hash            []byte    `json:",omitempty" bexpr:"-"`

	SourcePartition      string `json:",omitempty"`
	DestinationPartition string `json:",omitempty"`
	SourceSamenessGroup  string `json:",omitempty" bexpr:"-"`
	catalog.RaftIndex

	DefaultAddr string `json:",omitempty" bexpr:"-"` // ignored; old clients always send it
	DefaultPort int    `json:",omitempty" bexpr:"-"` // ignored; old clients always send it
}

// intentionBody is an intention as clients write it.
type intentionBody struct {
	intention
	CreatedAt, UpdatedAt, Hash readOnly
}

const defaultNamespace = "default"

func shownIntention(i *catalog.Intention) *intention {
	s, jwt := i.Unfold()
	out := &intention{ID: s.LegacyID, Description: s.Description, SourcePeer: s.Peer, SourceNS: defaultNamespace,
		SourceName: s.Name, DestinationNS: defaultNamespace, DestinationName: i.Destination, SourceType: s.Type,
		Action: s.Action, Permissions: s.Permissions, JWT: jwt, Meta: s.LegacyMeta, Precedence: s.Precedence,
		RaftIndex: i.RaftIndex}
	if s.LegacyCreateTime != nil {
		out.CreatedAt = *s.LegacyCreateTime
	}
	if s.LegacyUpdateTime != nil {
		out.UpdatedAt = *s.LegacyUpdateTime
	}
	if s.LegacyID != "" {
		sum := sha256.Sum256([]byte(i.Text))
		out.Hash = sum[:]
	}
	return out
}

func (q *request) intentions(query *catalog.IntentionsQuery) ([]*intention, error) {
	v, err := q.call.Read(query)
	if err != nil {
		return nil, err
	}
	list := []*intention{}
	for _, i := range v.([]*catalog.Intention) {
		if !i.Hidden {
			list = append(list, shownIntention(i))
		}
	}
	return list, nil
}

func listIntentions(q *request) (any, error) {
	list, err := q.intentions(&catalog.IntentionsQuery{})
	if err != nil {
		return nil, err
	}
	return q.filtered(list)
}

// required is the error of a request that lacks a parameter.
func required(name string) error {
	return &userError{fmt.Sprintf("required query parameter '%s' not set", name)}
}

func matchIntentions(q *request) (any, error) {
	by := q.Params.Get("by")
	switch {
	case !q.has("by"):
		return nil, required("by")
	case by != "source" && by != "destination":
		return nil, &userError{"'by' parameter must be one of 'source' or 'destination'"}
	case !q.has("name"):
		return nil, required("name")
	}
	found, m := map[string][]*intention{}, &matcher{bySource: by == "source", found: map[string][]*intention{}}
	q.call.Cacheable = true
	for _, name := range q.Params["name"] {
		if err := notOfPeer(name); err != nil {
			return nil, err
		}
		var err error
		if found[name], err = q.matchService(m, bareName(name)); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// checkIntention tells whether a service may connect to another one. Those that decide for each request do not count as
// a permission.
func checkIntention(q *request) (any, error) {
	kind := q.Params.Get("source-type")
	switch {
	case !q.has("source"):
		return nil, required("source")
	case !q.has("destination"):
		return nil, required("destination")
	case kind != "" && kind != "consul":
		return nil, &userError{fmt.Sprintf("unsupported SourceType: %q", kind)}
	}
	if err := notOfPeer(q.Params.Get("source"), q.Params.Get("destination")); err != nil {
		return nil, err
	}
	list, err := q.intentions(&catalog.IntentionsQuery{Source: cmp.Or(bareName(q.Params.Get("source")), "*"),
		Destination: cmp.Or(bareName(q.Params.Get("destination")), "*")})
	if err != nil {
		return nil, err
	}
	allowed := q.api.cfg.OpenMesh()
	if i := slices.IndexFunc(list, func(i *intention) bool { return i.SourcePeer == "" }); i >= 0 {
		allowed = list[i].Action == "allow"
	}
	return struct{ Allowed bool }{allowed}, nil
}

var errNoIntention = notFound("Intention not found")

func (q *request) oneIntention(query *catalog.IntentionsQuery) (*intention, error) {
	list, err := q.intentions(query)
	if err != nil {
		return nil, err
	}
	if len(list) == 0 {
		return nil, errNoIntention
	}
	return list[0], nil
}

func readExactIntention(q *request) (any, error) {
	source, destination, err := q.pair()
	if err != nil {
		return nil, err
	}
	list, err := q.intentions(&catalog.IntentionsQuery{Source: source.Name, Destination: destination.Name, Exact: true})
	if err != nil {
		return nil, err
	}
	for _, i := range list { // The query finds the sources of that name in all clusters.
		if i.SourcePeer == source.Peer {
			return i, nil
		}
	}
	return nil, errNoIntention
}

// maxEdits is how often a write of an intention begins again, because another one came first.
const maxEdits = 16

var errForbidden = call.NewError(http.StatusForbidden, "Permission denied")

// editIntentions changes the entry with the intentions for a service. The primary datacenter has it.
func (q *request) editIntentions(destination string, change func(*entry.ServiceIntentions) error) error {
	q.usePrimary()
	for range maxEdits {
		done, err := q.editedBefore()
		if !done && err == nil {
			done, err = q.editOnce(destination, change)
		}
		var denied *call.Error
		if errors.As(err, &denied) && denied.Status == http.StatusForbidden &&
			denied.Text != catalog.ErrNoToken.Error() {
			return errForbidden
		}
		if done || err != nil {
			return err
		}
	}
	return serverError("too many concurrent changes to the intentions for " + destination + ": try again")
}

func (q *request) editOnce(destination string, change func(*entry.ServiceIntentions) error) (done bool, err error) {
	const kind = "service-intentions"
	read := &wire.Read{Query: &catalog.ConfigEntriesQuery{Kind: kind, Name: destination, One: true}}
	resp := q.call.Send(&wire.Request{Read: read})
	if err := call.ErrorOf(resp); err != nil {
		return false, q.namePrimary(err)
	}
	all, index := &entry.ServiceIntentions{Head: entry.Head{Kind: kind, Name: destination}}, uint64(0)
	if found := resp.Answer.Value.([]*catalog.ConfigEntry); len(found) > 0 {
		all, _ = found[0].Entry().(*entry.ServiceIntentions)
		index = found[0].ModifyIndex
	}
	if all == nil {
		return false, serverError("the intentions for " + destination + " were written by a newer release")
	}
	old := sameSource(all)
	if err := change(all); err != nil {
		return false, err
	}
	if same := sameSource(all); same != nil && old == nil && same[0].Name != same[1].Name {
		return false, &userError{fmt.Sprintf("%q is the same service as %q, which has an intention already: change that one",
			same[1].Name, same[0].Name)}
	}
	var write catalog.Command = &catalog.DeleteConfigEntry{Kind: kind, Name: destination, CAS: true, Index: index}
	if len(all.Sources) > 0 {
		if err := entry.Finish(all); err != nil {
			return false, &userError{err.Error()}
		}
		e, err := catalog.NewConfigEntry(all)
		if err != nil {
			return false, err
		}
		e.ModifyIndex = index
		write = &catalog.WriteConfigEntry{Entry: *e, CAS: true}
	}
	nothing := index == 0 && len(all.Sources) == 0
	result, err := q.writeEdit(write, nothing) // even with nothing to delete, because the servers check the permission
	return err == nil && (result.OK || nothing), err
}

// sameSource finds two sources whose names differ in capitals only; nil: there are none.
func sameSource(all *entry.ServiceIntentions) []*entry.Source {
	seen := map[string]*entry.Source{}
	for _, s := range all.Sources {
		id := s.Peer + "/" + strings.ToLower(s.Name)
		if first := seen[id]; first != nil {
			return []*entry.Source{first, s}
		}
		seen[id] = s
	}
	return nil
}

func writeIntention(q *request) (any, error) {
	source, destination, err := q.localPair()
	if err != nil {
		return nil, err
	}
	var body intentionBody
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	if err := body.checkLocal(); err != nil {
		return nil, err
	}
	if len(body.Meta) > 0 {
		return nil, &userError{"Meta must not be specified"}
	}
	written := entry.Source{Name: source, Type: body.SourceType, Action: body.Action, Permissions: body.Permissions,
		Description: body.Description}
	return true, q.editIntentions(destination, func(all *entry.ServiceIntentions) error {
		if err := body.checkJWT(all); err != nil {
			return err
		}
		for _, s := range all.Sources { // from now on this is an entry as any other
			s.LegacyID, s.LegacyMeta, s.LegacyCreateTime, s.LegacyUpdateTime = "", nil, nil, nil
		}
		put := written
		if i := sourceAt(all, source); i >= 0 {
			stored := all.Sources[i]
			all.Sources[i] = &put
			return checkSource(destination, stored, written)
		}
		all.Sources = append(all.Sources, &put)
		return checkSource(destination, nil, written)
	})
}

// checkJWT refuses an intention that would allow calls without the JWT that it asks for. Only the entry can ask for
// one, and a read shows that with each intention.
func (i *intention) checkJWT(all *entry.ServiceIntentions) error {
	given, _ := json.Marshal(i.JWT) // In JSON, an empty list equals a missing one.
	stored, _ := json.Marshal(all.JWT)
	if i.Action != "deny" && i.JWT.Asks() && !slices.Equal(given, stored) {
		return BadRequest("JWT applies to all sources of a destination: set it in the service-intentions entry")
	}
	return nil
}

// checkSource refuses a source that proxies cannot use, unless the stored one has the same faults; nil: there is none.
// The other sources of the entry may be older than a rule, so this one is checked alone.
func checkSource(destination string, stored *entry.Source, written entry.Source) error {
	alone := func(s ...*entry.Source) *entry.ServiceIntentions {
		return &entry.ServiceIntentions{Head: entry.Head{Kind: "service-intentions", Name: destination}, Sources: s}
	}
	before, after := alone(), alone(&written)
	if stored != nil {
		before = alone(stored)
	}
	if entry.Finish(after) != nil { // the reason comes with the whole entry
		return nil
	}
	if err := envoy.CheckUpdate(before, after); err != nil {
		return BadRequest("%v", err)
	}
	return nil
}

// sourceAt finds the source of that name in this cluster.
func sourceAt(all *entry.ServiceIntentions, name string) int {
	return slices.IndexFunc(all.Sources, func(s *entry.Source) bool { return s.Peer == "" && s.Name == name })
}

func deleteIntention(q *request) (any, error) {
	source, destination, err := q.localPair()
	if err != nil {
		return nil, err
	}
	return true, q.editIntentions(destination, func(all *entry.ServiceIntentions) error {
		if i := sourceAt(all, source); i >= 0 {
			all.Sources = slices.Delete(all.Sources, i, i+1)
		}
		return nil
	})
}

// nothingToDelete is the step of an edit of intentions that ends although its condition fails.
const nothingToDelete = -1

// writeEdit is write for an edit of intentions.
func (q *request) writeEdit(c catalog.Command, deletesNothing bool) (*catalog.Result, error) {
	if deletesNothing {
		q.call.SetKeyStep(nothingToDelete)
	}
	return q.write(c)
}

// editedBefore tells whether an earlier request with the same key has edited intentions. Each check-and-set that lost
// against another client was a step of its own. If there was no other, it leaves step at the next one.
func (q *request) editedBefore() (bool, error) {
	if !q.call.HasKey() {
		return false, nil
	}
	defer func(asked string) { q.call.RemoteDC = asked }(q.call.RemoteDC)
	q.usePrimary()
	for step := nothingToDelete; ; step++ {
		q.call.SetKeyStep(step)
		result, err := q.call.FirstResult()
		switch {
		case err != nil || result != nil && (result.OK || step == nothingToDelete):
			return err == nil, err
		case result == nil && step != nothingToDelete:
			return false, nil
		}
	}
}
