package endpoint

import (
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"concord/agent/api/admission"
	"concord/agent/api/call"
	"concord/agent/internal/telemetry"
	"concord/agent/node/prepared"
	"concord/agent/wire"
	"concord/catalog"
)

// serverError is an error that Consul's clients know as a failure of the server.
func serverError(text string) error { return call.NewError(http.StatusInternalServerError, text) }

func createQuery(q *request) (any, error) {
	var c catalog.WriteQuery
	if err := q.decode(&c.Query); err != nil {
		return nil, err
	}
	if c.Query.ID != "" {
		return nil, serverError("ID must be empty when creating a new prepared query")
	}
	c.Query.ID = q.call.NewID()
	err := q.sessionWrite(&c)
	return struct{ ID string }{q.call.CreatedID(c.Query.ID)}, err
}

func updateQuery(q *request) (any, error) {
	c := catalog.WriteQuery{Update: true}
	if err := q.decode(&c.Query); err != nil {
		return nil, err
	}
	if wrong := wrongID(q.Arg); wrong != "" {
		return nil, serverError("Prepared Query lookup failed: " + wrong)
	}
	c.Query.ID = q.Arg
	return nil, q.sessionWrite(&c)
}

func deleteQuery(q *request) (any, error) {
	if wrong := wrongID(q.Arg); wrong != "" {
		return nil, serverError("Prepared Query lookup failed: " + wrong)
	}
	return nil, q.sessionWrite(&catalog.DeleteQuery{ID: q.Arg})
}

// wrongID tells why something cannot be the ID of a query; "" if it can.
func wrongID(id string) string {
	const failed = "failed prepared query lookup: index error: "
	digits := strings.ReplaceAll(id, "-", "")
	_, err := hex.DecodeString(digits)
	switch {
	case len(id) != len(uuid.Nil.String()):
		return failed + "UUID must be 36 characters"
	case len(id)-len(digits) > 4:
		return failed + fmt.Sprintf(`UUID should have maximum of 4 "-"; got %d`, len(id)-len(digits))
	case len(digits)%2 != 0:
		return failed + "Input (without hyphens) must be even length"
	case err != nil:
		return failed + "Invalid UUID: " + err.Error()
	}
	return ""
}

func listQueries(q *request) (any, error) {
	v, err := q.call.Read(&catalog.PreparedQueries{})
	return v, q.failedQuery(err)
}

func readQuery(q *request) (any, error) {
	if wrong := wrongID(q.Arg); wrong != "" {
		return nil, q.failedQuery(serverError(wrong))
	}
	v, err := q.call.Read(&catalog.PreparedQueries{ID: q.Arg})
	if err == nil && len(v.([]*catalog.PreparedQuery)) == 0 {
		err = notFound("%s", prepared.ErrNotFound.Error())
	}
	return v, q.failedQuery(err)
}

// failedQuery sets the metadata of a read that has no response.
func (q *request) failedQuery(err error) error {
	if err != nil {
		q.call.NoteRead(&wire.Response{Answer: &catalog.Answer{}})
	}
	return err
}

// ask makes the requests of a query that runs. Those for other datacenters do not change which one responses the
// client.
func (q *request) ask(datacenter string, req *wire.Request) *wire.Response {
	home := q.call.RemoteDC
	defer func() { q.call.RemoteDC, q.call.Cacheable = home, false }()
	q.call.InDatacenter(datacenter)
	if req.Read != nil {
		switch req.Read.Query.(type) {
		case *catalog.FindQuery, *catalog.HealthServiceQuery: // others cannot be followed, or differ each time
			q.call.Cacheable = true
		}
	}
	return q.call.SendRead(req)
}

// outcome tells what became of a query, and sets the metadata of the response.
func (q *request) outcome(resp *wire.Response, err error) error {
	switch {
	case resp.Code != wire.OK:
		return q.failedQuery(call.ErrorOf(resp))
	case errors.Is(err, prepared.ErrNotFound):
		return q.failedQuery(notFound("%s", err.Error()))
	case err != nil:
		return q.failedQuery(serverError(err.Error()))
	}
	q.call.NoteRead(resp)
	return nil
}

// queryMeta repeats the metadata in the body.
type queryMeta struct {
	Index                 uint64
	LastContact           int64
	KnownLeader           bool
	ConsistencyLevel      string
	NotModified           bool
	Backend               int
	ResultsFilteredByACLs bool
}

// metaOf gives the age of a cached response in whole seconds, as the header Age does. So the body of a current one
// stays the same from hit to hit.
func (q *request) metaOf(resp *wire.Response) queryMeta {
	age := resp.LastContact
	if q.call.Meta.Cache == call.CacheHit {
		age = age.Truncate(time.Second)
	}
	return queryMeta{Index: max(1, resp.Answer.Index), LastContact: int64(age),
		KnownLeader: resp.KnownLeader, ConsistencyLevel: resp.Consistency.String(),
		ResultsFilteredByACLs: resp.Answer.Filtered}
}

// explanation is what a template becomes for a name.
type explanation = struct {
	Query *catalog.PreparedQuery
	queryMeta
}

func explainQuery(q *request) (any, error) {
	found, resp, err := prepared.Explain(q.ask, q.Arg, q.call.Consistency)
	if err := q.outcome(resp, err); err != nil {
		return nil, err
	}
	return explanation{found, q.metaOf(resp)}, nil
}

func executeQuery(q *request) (any, error) {
	defer queryRuns.Since(telemetry.Now())
	c := prepared.Client{Datacenter: q.call.Datacenter(), Node: q.Node, Address: q.source(),
		Near: q.Params.Get("near"), Consistency: q.call.Consistency, Seed: rand.Uint64()}
	var err error
	if limit := q.Params.Get("limit"); limit != "" {
		if c.Limit, err = strconv.Atoi(limit); err != nil {
			return nil, serverError("Bad limit: " + err.Error())
		}
	}
	if connect := q.Params.Get("connect"); connect != "" {
		if c.Connect, err = strconv.ParseBool(connect); err != nil {
			return nil, serverError("Error parsing 'connect' value: " + err.Error())
		}
	}
	found, resp, err := prepared.Execute(q.ask, q.Arg, c)
	if err := q.outcome(resp, err); err != nil {
		return nil, err
	}
	if !q.call.Hold(found.Nodes, len(found.Nodes)*admission.EntrySize) {
		return nil, call.ErrNoMemory
	}
	// After a failover, the instances are not in the datacenter that the client asked.
	nodes := q.translateWAN(found.Datacenter, found.Nodes).([]*catalog.CheckServiceNode)
	return queryAnswer{found.Query.Service.Service, nodes, found.Query.DNS, found.Datacenter,
		found.PeerName, found.Failovers, q.metaOf(resp)}, nil
}

// queryAnswer has the instances that a query found.
type queryAnswer struct {
	Service    string
	Nodes      []*catalog.CheckServiceNode
	DNS        catalog.QueryDNSOptions
	Datacenter string
	PeerName   string
	Failovers  int
	queryMeta
}

// source is the address of the client, as the first proxy on the way saw it.
func (q *request) source() string {
	if q.Source != "" {
		return q.Source
	}
	host, _, _ := net.SplitHostPort(q.call.Caller.Address)
	return host
}
