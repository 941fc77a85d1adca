package endpoint

import (
	"errors"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"concord/internal/text/usertext"

	"github.com/google/uuid"

	"concord/agent/api/call"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
)

var errNoACLs = call.NewError(http.StatusUnauthorized, "ACL support disabled")

// needACLs makes an endpoint refuse requests while ACLs are switched off.
func needACLs(do func(*request) (any, error)) func(*request) (any, error) {
	return func(q *request) (any, error) {
		if !q.api.cfg.ACLs {
			return nil, errNoACLs
		}
		return do(q)
	}
}

// writeRecord applies a command that writes a record, and returns what was written.
func writeRecord[T any](q *request, c catalog.Command) (*T, error) {
	r, err := q.write(c)
	if err != nil {
		return nil, err
	}
	return r.Record.Value.([]*T)[0], nil
}

// removeRecord applies a command that removes a record of some kind.
func (q *request) removeRecord(c catalog.Command, kind string) (any, error) {
	if err := catalog.Prepare(c); err != nil { // only clients that may delete others learn that this one stays
		if denied := q.needACL(acl.Write); denied != nil {
			return nil, denied
		}
		return nil, &userError{err.Error()}
	}
	r, err := q.write(c)
	if err != nil {
		return nil, err
	}
	if !r.OK {
		return nil, notFound("Cannot find %s to delete", kind)
	}
	return true, nil
}

// checkID refuses an identifier that no record of a kind can have.
func checkID(kind, id string) error {
	if len(id) == len(uuid.Nil.String()) {
		return nil
	}
	return &userError{"failed acl " + kind + " lookup: index error: UUID must be 36 characters"}
}

// lookupError is the error of a request for something that could not be looked up.
func (q *request) lookupError(err error) error {
	q.call.Meta.NoteFailedRead()
	return err
}

// lookup reads one record of the ACL system.
func lookup[T any](read func(catalog.Query) (any, error), query catalog.Query, kind string) (*T, error) {
	list, err := read(query)
	if err != nil {
		return nil, err
	}
	if found := list.([]*T); len(found) > 0 {
		return found[0], nil
	}
	return nil, notFound("Requested %s does not exist: ACL not found", kind)
}

// bootstrapACL makes the first token that may do everything.
func bootstrapACL(q *request) (any, error) {
	type BootstrapRequest struct{ BootstrapSecret string } // errors show this name, which is Consul's
	var body BootstrapRequest
	if !q.Body.Empty() {
		if err := q.decodeAs("Request decoding failed", MaxBody, &body); err != nil {
			return nil, err
		}
	}
	if body.BootstrapSecret == "" {
		body.BootstrapSecret = uuid.NewString()
		q.call.IgnoreKey() // the client has no token, so whoever guessed the key would get the secret
	}
	c := &catalog.BootstrapACL{Reset: q.resetIndex(), Token: catalog.Token{AccessorID: uuid.NewString(),
		SecretID: body.BootstrapSecret, CreateTime: time.Now().UTC(),
		Description: catalog.BootstrapDescription}}
	t, err := writeRecord[catalog.Token](q, c)
	if err != nil {
		return nil, err
	}
	if c.Reset != 0 {
		if err := os.Remove(q.api.cfg.ResetFile); err != nil {
			q.api.log.Warn("http: cannot remove the ACL bootstrap reset file", "error", err)
		}
	}
	return struct {
		ID string // what old clients look for
		*catalog.Token
	}{t.SecretID, t}, nil
}

// resetIndex is the index that an operator has written to bootstrap ACLs again; 0: there is none.
func (q *request) resetIndex() uint64 {
	if q.api.cfg.ResetFile == "" {
		return 0
	}
	text, err := usertext.ReadFile(q.api.cfg.ResetFile)
	if errors.Is(err, os.ErrNotExist) {
		return 0
	}
	index, bad := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
	if err = errors.Join(err, bad); err != nil {
		q.api.log.Warn("http: cannot read the ACL bootstrap reset index", "file", q.api.cfg.ResetFile, "error", err)
	}
	return index
}

// replicationStatus is wire.Replication in Consul's form.
type replicationStatus struct {
	Enabled, Running                                           bool
	SourceDatacenter, ReplicationType                          string
	ReplicatedIndex, ReplicatedRoleIndex, ReplicatedTokenIndex uint64
	LastSuccess, LastError                                     time.Time
	LastErrorMessage                                           string
}

// readReplication tells how this datacenter copies the ACLs of the primary one.
func readReplication(q *request) (any, error) {
	resp := q.call.Send(&wire.Request{Procedure: &wire.ReplicationStatus{}})
	if err := call.ErrorOf(resp); err != nil {
		return nil, err
	}
	r := resp.Reply.Replication
	if r == nil {
		return replicationStatus{}, nil
	}
	out := replicationStatus{Enabled: true, Running: r.Running, SourceDatacenter: r.Source, ReplicationType: "policies",
		ReplicatedIndex: r.Index, ReplicatedRoleIndex: r.Index, LastErrorMessage: r.Error}
	if r.Tokens {
		out.ReplicationType, out.ReplicatedTokenIndex = "tokens", r.Index
	}
	out.LastSuccess, out.LastError = secondOf(r.Succeeded), secondOf(r.Failed)
	return out, nil
}

// secondOf converts a time of wire.Replication.
func secondOf(ns int64) time.Time {
	if ns == 0 {
		return time.Time{}
	}
	return time.Unix(0, ns).UTC().Truncate(time.Second)
}
