package endpoint

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/google/uuid"

	"concord/agent/api/call"
	"concord/agent/wire"
	"concord/catalog/userevent"
)

// events has the user events of this agent.
type events interface {
	// FireEvent sends a user event to the agents of this datacenter.
	FireEvent(ctx context.Context, e userevent.Event) error
	// Events are the last user events of this agent that the client may see, oldest first. The caller may change the
	// list. The result is true if it knows that there are others. The channel is closed when there is another event.
	Events(ctx context.Context) ([]userevent.Event, bool, <-chan struct{}, error)
}

func fireEvent(q *request) (any, error) {
	if q.Arg == "" {
		return nil, BadRequest("Missing name")
	}
	payload, err := q.Body.ReadAll(MaxBody, "")
	if err != nil {
		return nil, err
	}
	e := userevent.Event{ID: uuid.NewString(), Name: q.Arg, NodeFilter: q.Params.Get("node"),
		ServiceFilter: q.Params.Get("service"),
		TagFilter:     q.Params.Get("tag"), Version: userevent.MaxVersion}
	if len(payload) > 0 {
		e.Payload = payload
	}
	return e, q.fire(e)
}

// fire sends an event to the agents of the request's datacenter.
func (q *request) fire(e userevent.Event) error {
	if err := checkSize(&e); err != nil {
		return err
	}
	if q.call.RemoteDC == "" {
		return q.agent().FireEvent(q.ctx(), e)
	}
	resp := q.call.Send(&wire.Request{Procedure: &wire.FireEvent{Event: &e}})
	if resp.Code == wire.Refused {
		return call.NewError(http.StatusInternalServerError, resp.Err) // as Consul, and as in this datacenter
	}
	return call.ErrorOf(resp)
}

// checkSize refuses what Consul 1 refuses, so that an event for one cluster suits the other. Consul encodes an event
// twice, each time with its name.
func checkSize(e *userevent.Event) error {
	const limit, first, both = 512, 66, 96 // both and first are the bytes that encoding adds to an event
	size := 2*len(e.Name) + len(e.Payload)
	for _, filter := range []string{e.NodeFilter, e.ServiceFilter, e.TagFilter} {
		if filter != "" {
			size += len(filter) + 4
		}
	}
	switch {
	case size+first > limit:
		return call.NewError(http.StatusRequestEntityTooLarge,
			"error broadcasting event: user event exceeds configured limit of 512 bytes before encoding")
	case size+both > limit:
		return call.NewError(http.StatusRequestEntityTooLarge,
			"error broadcasting event: encoded user event exceeds configured limit of 512 bytes after encoding")
	}
	return nil
}

// listEvents lists the events of this agent. It blocks while ?index is the index of the newest one. That index comes
// from the event's ID, so it does not grow.
func listEvents(q *request) (any, error) {
	var timeout <-chan time.Time
	if q.call.MinIndex > 0 {
		timer := time.NewTimer(q.call.Wait)
		defer timer.Stop()
		timeout = timer.C
	}
	name := q.Params.Get("name")
	for {
		events, partial, more, err := q.agent().Events(q.ctx())
		if err != nil {
			return nil, err
		}
		events = slices.DeleteFunc(events, func(e userevent.Event) bool { return name != "" && e.Name != name })
		index := uint64(1) // never 0: with 0 a blocking client would poll in a loop
		if len(events) > 0 {
			index = events[len(events)-1].Index()
		}
		if q.call.MinIndex > 0 && index == q.call.MinIndex {
			select {
			case <-more:
				continue
			case <-timeout:
				q.call.MinIndex = 0 // the client's permissions may have changed while it waited
				continue
			case <-q.ctx().Done():
			}
		}
		q.call.Meta.NoteFiltered(partial)
		q.call.Meta.SetIndex(index)
		return append([]userevent.Event{}, events...), nil // never null
	}
}
