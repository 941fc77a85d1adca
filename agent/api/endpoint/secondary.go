package endpoint

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"time"

	"concord/agent/api/call"
	"concord/agent/wire"
	"concord/catalog"
)

// A secondary datacenter forwards the writes of shared records to the primary, but serves reads from replicas, which
// may be old and have indexes of their own. This file keeps a write from building on such a replica.

// statusWait is how long a request that needs no leader waits for the status of replication, which only a leader has.
const statusWait = time.Second

// knownPrimary is empty at a client agent that has no other primary_datacenter than its own, as by default. Its servers
// may have one all the same.
func (q *request) knownPrimary() string {
	cfg := &q.api.cfg
	if isServer := cfg.Tally != nil; !isServer && cfg.PrimaryDatacenter == cfg.Datacenter {
		return ""
	}
	return cmp.Or(cfg.PrimaryDatacenter, cfg.Datacenter)
}

// replication returns the status of the request's datacenter, which is empty in a primary.
func (q *request) replication(timeout time.Duration) (*wire.Reply, error) {
	if q.knownPrimary() == q.call.Datacenter() {
		return &wire.Reply{}, nil
	}
	resp := q.call.Send(&wire.Request{Procedure: &wire.ReplicationStatus{}, Timeout: timeout})
	if resp.Reply == nil {
		return &wire.Reply{}, call.ErrorOf(resp)
	}
	return resp.Reply, nil
}

// primary names the datacenter in which shared records are written.
func (q *request) primary() string {
	if primary := q.knownPrimary(); primary != "" {
		return primary
	}
	if status, _ := q.replication(statusWait); status.ConfigReplication != nil {
		return status.ConfigReplication.Source
	}
	return q.call.Datacenter()
}

// usePrimary sends the next requests to the primary of this agent's datacenter, whichever the client has named.
func (q *request) usePrimary() {
	q.call.RemoteDC = ""
	q.call.InDatacenter(q.primary())
}

// enter sends the next requests to a datacenter, until leave is called.
func (q *request) enter(datacenter string) (leave func()) {
	asked := q.call.RemoteDC
	q.call.InDatacenter(datacenter)
	return func() { q.call.RemoteDC = asked }
}

// recordIn reads one record in a datacenter, whatever options the client has set; nil: it is not there.
func recordIn[T any](q *request, datacenter string, read *wire.Read) (*T, error) {
	defer q.enter(datacenter)()
	resp := q.call.Send(&wire.Request{Read: read})
	if err := call.ErrorOf(resp); err != nil {
		return nil, err
	}
	if list := resp.Answer.Value.([]*T); len(list) > 0 {
		return list[0], nil
	}
	return nil, nil
}

// failedIn names the primary in an error, because the client has asked another datacenter.
func failedIn(primary string, err error) error {
	if e, ok := errors.AsType[*call.Error](err); ok {
		return call.NewError(e.Status, fmt.Sprintf("the request to the primary datacenter %s failed: %s", primary, e.Text))
	}
	return err
}

// namePrimary is failedIn for a write that has found no path to a datacenter which its client has not named.
func (q *request) namePrimary(err error) error {
	if !errors.Is(err, call.ErrNoPath) || q.Params.Get("dc")+q.Params.Get("datacenter") != "" {
		return err
	}
	primary := q.primary()
	if primary == q.api.cfg.Datacenter || q.call.RemoteDC != "" && q.call.RemoteDC != primary {
		return err
	}
	return failedIn(primary, err)
}

func isDenial(err error) bool {
	e, ok := errors.AsType[*call.Error](err)
	return ok && e.Status == http.StatusForbidden
}

// firstResult is what an earlier request with the same idempotency key did here or in the primary; nil: there is none.
func (q *request) firstResult() *catalog.Result {
	first, _ := q.call.FirstResult()
	if first != nil || !q.call.HasKey() {
		return first
	}
	if primary := q.primary(); primary != q.call.Datacenter() {
		defer q.enter(primary)()
		first, _ = q.call.FirstResult()
	}
	return first
}

func (q *request) errOldReplica(primary string) error {
	return call.NewError(http.StatusConflict, fmt.Sprintf("the record was read from a replica in %s, and the primary "+
		"datacenter has a newer version: read it again and write it with ?dc=%s, or -datacenter=%[2]s",
		q.call.Datacenter(), primary))
}

// refuseOldCopy fails an update that writes back a replica, which the indexes in its body show, if the primary has
// changed the record since. Clients can guard a config entry with a check-and-set, and may put a saved one back on
// purpose. So an entry is only refused while the replica is behind.
func refuseOldCopy[T any](q *request, seen catalog.RaftIndex, query catalog.Query) error {
	if seen.ModifyIndex == 0 {
		return nil
	}
	primary := q.primary()
	if primary == q.call.Datacenter() {
		return nil
	}
	replica, _ := recordIn[T](q, "", &wire.Read{Query: query, Consistency: wire.Stale})
	copied, at := contentOf(replica)
	_, isEntry := query.(*catalog.ConfigEntriesQuery)
	if replica == nil || at.CreateIndex != seen.CreateIndex || isEntry && at != seen {
		return nil
	}
	original, err := recordIn[T](q, primary, &wire.Read{Query: query})
	if err != nil && !isDenial(err) { // the write names the permission that it lacks
		return failedIn(primary, err)
	}
	current, now := contentOf(original)
	if original == nil || now == seen || at == seen && reflect.DeepEqual(copied, current) || q.firstResult() != nil {
		return nil
	}
	return q.errOldReplica(primary)
}

// contentOf splits a record into the fields that are equal in all datacenters, and its indexes.
func contentOf(record any) (fields map[string]any, at catalog.RaftIndex) {
	text, _ := json.Marshal(record) // the API shows each of these records
	_, _ = json.Unmarshal(text, &fields), json.Unmarshal(text, &at)
	for _, own := range words("CreateIndex ModifyIndex Hash Status") {
		delete(fields, own)
	}
	return fields, at
}
