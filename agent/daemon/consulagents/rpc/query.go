package rpc

import (
	"errors"
	"fmt"
	"strconv"

	"concord/agent/daemon/consulagents/rpc/codec"
	"concord/catalog"
	"concord/catalog/userevent"
)

func init() {
	serves(map[string]method{
		"PreparedQuery.Apply":   with(writeQuery),
		"PreparedQuery.Get":     with(readQuery),
		"PreparedQuery.List":    lists("GET /v1/query", "Queries"),
		"PreparedQuery.Execute": runs("GET /v1/query/{query}/execute"),
		"PreparedQuery.Explain": runs("GET /v1/query/{query}/explain"),

		"Internal.EventFire": with(fireEvent),
	})
}

func writeQuery(c *call, w *struct {
	Op    string
	Query catalog.PreparedQuery
}) (any, error) {
	var err error
	switch w.Op {
	case "create":
		var made any
		if made, err = c.Endpoint("POST /v1/query", "", nil, w.Query); err == nil {
			w.Query.ID = made.(struct{ ID string }).ID
		}
	case "update":
		_, err = c.Endpoint("PUT /v1/query/{query}", w.Query.ID, nil, w.Query)
	case "delete":
		_, err = c.Endpoint("DELETE /v1/query/{query}", w.Query.ID, nil, nil)
	default:
		err = fmt.Errorf("Unknown prepared query operation: %.64s", w.Op)
	}
	return w.Query.ID, err
}

func readQuery(c *call, q *struct{ QueryID string }) (any, error) {
	v, err := c.Endpoint("GET /v1/query/{query}", q.QueryID, nil, nil)
	return c.indexed("Queries", v, err)
}

// runs is a method that runs a prepared query. The answers of these endpoints have the index and its kin.
func runs(route string) method {
	return with(func(c *call, q *struct {
		QueryIDOrName string
		Limit         int
		Connect       bool
		Source, Agent source
	}) (any, error) {
		c.From(q.Agent.Node, q.Source.Ip)
		return c.Endpoint(route, q.QueryIDOrName, c.params("near", q.Source.Node, "limit", strconv.Itoa(q.Limit),
			"connect", strconv.FormatBool(q.Connect)), nil)
	})
}

// fireEvent keeps the ID that the agent has given to the event, because its client knows that one.
func fireEvent(c *call, f *struct {
	Name    string
	Payload []byte
}) (any, error) {
	var fields map[string]any
	if err := codec.Decode(f.Payload, &fields); err != nil {
		return nil, badArguments(err)
	}
	text := func(name string) string {
		s, _ := fields[name].(string) // empty ones are missing
		return s
	}
	version, _ := fields["v"].(int64)
	e := userevent.Event{ID: text("ID"), Name: text("n"), NodeFilter: text("nf"), ServiceFilter: text("sf"),
		TagFilter: text("tf"), Version: int(version)}
	if e.Name != f.Name {
		return nil, errors.New("the event's name differs from the name in its payload")
	}
	if payload := text("p"); payload != "" {
		e.Payload = []byte(payload)
	}
	return done, c.Fire(e)
}
