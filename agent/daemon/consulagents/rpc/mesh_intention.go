package rpc

import (
	"fmt"
	"net/url"
	"reflect"
	"slices"

	"concord/agent/api/endpoint"
	"concord/catalog"
	"concord/catalog/entry"
)

func init() {
	serves(map[string]method{
		"Intention.List":  lists("GET "+intentionsRoute, "Intentions"),
		"Intention.Get":   with(readIntention),
		"Intention.Match": watches("Matches", matchIntentions),
		"Intention.Check": with(checkIntention),
		"Intention.Apply": with(applyIntention),
	})
}

const intentionsRoute = "/v1/connect/intentions"

// pair names the two sides of an intention.
type pair struct {
	SourcePeer, SourcePartition, SourceNS, SourceName    string
	DestinationPartition, DestinationNS, DestinationName string
}

// params keep the qualifiers, so that the endpoint can check them.
func (p *pair) params() url.Values {
	from := endpoint.QualifiedName{Peer: p.SourcePeer, Partition: p.SourcePartition, Namespace: p.SourceNS,
		Name: p.SourceName}
	to := endpoint.QualifiedName{Partition: p.DestinationPartition, Namespace: p.DestinationNS, Name: p.DestinationName}
	return url.Values{"source": {from.String()}, "destination": {to.String()}}
}

func readIntention(c *call, r *struct {
	IntentionID string
	Exact       *pair
}) (any, error) {
	route, params := "/{intention}", url.Values(nil)
	if r.Exact != nil {
		route, params = "/exact", r.Exact.params()
	}
	v, err := c.Endpoint("GET "+intentionsRoute+route, r.IntentionID, params, nil)
	return c.indexed("Intentions", []any{v}, err)
}

// maxMatches bounds the names of one call. Proxies have one.
const maxMatches = 256

type matchRequest struct {
	Match struct {
		Type    string
		Entries []catalog.ServiceName
	}
}

// matchIntentions has a list for each name.
func matchIntentions(c *call, r *matchRequest) (any, error) {
	by, names := r.Match.Type, r.Match.Entries
	if by != "source" && by != "destination" || len(names) == 0 || len(names) > maxMatches ||
		slices.Contains(names, catalog.ServiceName{}) {
		return nil, fmt.Errorf("intentions are matched by 'source' or 'destination', for 1 to %d names", maxMatches)
	}
	query := func(name string) *catalog.IntentionsQuery {
		if by == "source" {
			return &catalog.IntentionsQuery{Source: name}
		}
		return &catalog.IntentionsQuery{Destination: name}
	}
	err := c.Combine(query(names[0].Name)) // all have the same index
	all := make([]any, len(names))
	for i := 0; i < len(all) && err == nil; i++ {
		all[i], err = c.Intentions(query(names[i].Name))
	}
	return all, err
}

func checkIntention(c *call, r *struct {
	Check struct {
		pair
		SourceType string
	}
}) (any, error) {
	params := r.Check.params()
	params.Set("source-type", r.Check.SourceType)
	return c.Endpoint("GET "+intentionsRoute+"/check", "", params, nil)
}

// intentionChange is a write. The intention has the fields that clients can set.
type intentionChange struct {
	Op        string
	Intention struct {
		pair
		ID, Description, Action, SourceType, SourceSamenessGroup string
		Permissions                                              []*entry.Permission
		JWT                                                      *entry.JWTRequirement
		Meta                                                     map[string]string
	}
}

// applyIntention answers with the ID, if the intention is known by one.
func applyIntention(c *call, r *intentionChange) (any, error) {
	i := &r.Intention
	var err error
	switch {
	case r.Op == "create":
		var v any
		if v, err = c.Endpoint("POST "+intentionsRoute, "", nil, i); err == nil {
			i.ID = reflect.ValueOf(v).FieldByName("ID").String()
		}
	case r.Op == "update":
		_, err = c.Endpoint("PUT "+intentionsRoute+"/{intention}", i.ID, nil, i)
	case r.Op == "upsert":
		names := pair{SourceName: i.SourceName, DestinationName: i.DestinationName} // The body has the qualifiers.
		_, err = c.Endpoint("PUT "+intentionsRoute+"/exact", "", names.params(), i)
	case r.Op == "delete" && i.ID != "":
		_, err = c.Endpoint("DELETE "+intentionsRoute+"/{intention}", i.ID, nil, nil)
	case r.Op == "delete":
		_, err = c.Endpoint("DELETE "+intentionsRoute+"/exact", "", i.params(), nil)
	default:
		err = fmt.Errorf("Invalid Intention operation: %.32q", r.Op)
	}
	return i.ID, err
}
