package endpoint

import (
	"cmp"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"

	"concord/agent/api/audit"
	"concord/agent/api/call"
	"concord/agent/node/local"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/entry"
)

// Trail collects the subjects and the outcome of a write for its audit record. It takes names from what the handler has
// parsed, and never parses a body itself: two parsers could disagree. It copies only the fields that are named here, so
// no secret or value can reach the log. A nil trail collects nothing.
type Trail struct {
	subjects []audit.Subject // never empty; the first has the kind of the route
	txn      bool            // the subjects are the operations of a transaction
	failed   []catalog.TxnError
	refused  bool        // the condition of the last command did not hold
	inDoubt  atomic.Bool // a request to the servers may still take effect
}

// NewTrail begins with what the URL of a request says. It returns nil for a request that changes nothing.
func (a *API) NewTrail(in *Input, logged audit.Request, accessor string) *Trail {
	r := in.Route
	if r == nil || r.subject == "" {
		return nil
	}
	arg := strings.TrimSuffix(strings.TrimPrefix(logged.Endpoint, r.Resource.Prefix), r.Resource.Suffix) // it has no secret
	s := audit.Subject{Kind: r.subject, Name: arg}
	if r.Is(byID) {
		s.Name, s.ID = "", arg
	}
	switch {
	case r.Is(ofAgent) && s.Kind == "node":
		s.Name = cmp.Or(s.Name, a.cfg.NodeName)
	case r.Is(ofAgent):
		s.Node = a.cfg.NodeName
	case s.Kind == "server":
		s.Name, s.ID = in.Params.Get("address"), in.Params.Get("id")
	case r.Is(byPair):
		s.Name = intentionName(in.Params.Get("source"), in.Params.Get("destination"))
	case r.Is(byOwnToken):
		s.ID = accessor
	}
	return &Trail{subjects: []audit.Subject{s}}
}

func intentionName(source, destination string) string { return source + " => " + destination }

// name completes the first subject. What is known already stays, so a body cannot disguise the URL.
func (t *Trail) name(name, id string) {
	s := &t.subjects[0]
	s.Name, s.ID = cmp.Or(s.Name, name), cmp.Or(s.ID, id)
}

// noteBody takes the names in a parsed body.
func (t *Trail) noteBody(body any) {
	if t == nil {
		return
	}
	switch b := body.(type) {
	case *policyBody:
		t.name(b.Name, "")
	case *roleBody:
		t.name(b.Name, "")
	case *catalog.AuthMethod:
		t.name(b.Name, "")
	case *catalog.BindingRule:
		t.name(b.BindName, "")
	case *catalog.PreparedQuery:
		t.name(b.Name, "")
	case *ACLLoginParams:
		t.name(b.AuthMethod, "")
	case *browserBody:
		t.name(b.AuthMethod, "")
	case *peeringTokenBody:
		t.name(b.PeerName, "")
	case *establishBody:
		t.name(b.PeerName, "")
	case *revert:
		s := audit.Subject{Kind: "key", Name: b.Key, Verb: "revert"}
		if b.Prefix != nil {
			s.Name, s.Verb = *b.Prefix, "revert-tree"
		}
		if b.DryRun {
			s.Verb += "-dry-run"
		}
		t.subjects[0] = s
	case *undo:
		t.subjects[0] = audit.Subject{Kind: "history", ID: strconv.FormatUint(b.Index, 10), Verb: "undo"}
		if b.DryRun {
			t.subjects[0].Verb += "-dry-run"
		}
	case *coordinateUpdate:
		t.name(b.Node, "")
	case *addressesBody:
		t.name(b.Service, "")
	case *intentionBody:
		t.noteBody(&b.intention)
	case *intention:
		t.name(intentionName(b.SourceName, b.DestinationName), "")
	case entry.Entry:
		t.name(b.ID().Kind+"/"+entry.Name(b), "")
	case local.ServiceDefinition:
		if t.name(b.Name, b.Key()); b.Sidecar != nil {
			t.subjects = append(t.subjects, audit.Subject{Kind: "service", Name: b.SidecarName(), ID: b.Sidecar.ID,
				Node: t.subjects[0].Node})
		}
	case local.CheckDefinition:
		t.name(b.Name, b.Key())
		t.subjects[0].Service = b.ServiceID
	case []catalog.TxnOp:
		t.noteTxn(b)
	}
}

func (t *Trail) noteTxn(ops []catalog.TxnOp) {
	if t.txn = len(ops) > 0; t.txn {
		t.subjects = make([]audit.Subject, len(ops))
	}
	for i, op := range ops {
		s := &t.subjects[i]
		switch {
		case op.KV != nil:
			*s = audit.Subject{Kind: "key", Name: op.KV.Key}
		case op.Node != nil:
			*s = audit.Subject{Kind: "node", Name: op.Node.Node, ID: op.Node.ID}
		case op.Service != nil:
			*s = serviceSubject(op.ServiceNode, op.Service)
		case op.Check != nil:
			*s = checkSubject("", op.Check)
		}
		s.Verb = string(op.Verb)
	}
}

func serviceSubject(node string, s *catalog.NodeService) audit.Subject {
	return audit.Subject{Kind: "service", Name: s.Service, ID: cmp.Or(s.ID, s.Service), Node: node}
}

func checkSubject(node string, c *catalog.HealthCheck) audit.Subject {
	return audit.Subject{Kind: "check", Name: c.Name, ID: cmp.Or(c.CheckID, c.Name), Node: cmp.Or(c.Node, node),
		Service: c.ServiceID}
}

// keyVerbs name the writes of a key as a transaction does.
var keyVerbs = map[catalog.KVOp]catalog.TxnVerb{catalog.KVSet: catalog.TxnSet, catalog.KVCAS: catalog.TxnCAS,
	catalog.KVDelete: catalog.TxnDelete, catalog.KVDeleteCAS: catalog.TxnDeleteCAS,
	catalog.KVDeleteTree: catalog.TxnDeleteTree, catalog.KVLock: catalog.TxnLock, catalog.KVUnlock: catalog.TxnUnlock}

// NoteCommand takes the names in a command.
func (t *Trail) NoteCommand(command catalog.Command) {
	switch c := command.(type) {
	case *catalog.KVWrite:
		t.subjects[0].Verb = string(keyVerbs[c.Op])
	case *catalog.WriteWithTTL:
		t.NoteCommand(&c.Write)
	case *catalog.PurgeHistory:
		t.subjects[0] = audit.Subject{Kind: c.Kind, Name: c.Names.Key, Verb: "purge"}
		if c.Names.Prefix {
			t.subjects[0].Verb = "purge-tree"
		}
	case *catalog.WriteToken:
		if id := t.subjects[0].ID; id == "" || id == c.Token.AccessorID { // otherwise it is a clone
			t.name(c.Token.Name, "")
		}
	case *catalog.CreateSession:
		t.name(c.Session.Name, "")
		t.subjects[0].Node = c.Session.Node
	case *catalog.Register:
		t.name(c.Node, c.ID)
		if c.Service != nil {
			t.subjects = append(t.subjects, serviceSubject(c.Node, c.Service))
		}
		for _, check := range append([]*catalog.HealthCheck{c.Check}, c.Checks...) {
			if check != nil {
				t.subjects = append(t.subjects, checkSubject(c.Node, check))
			}
		}
	case *catalog.Deregister:
		switch {
		case c.ServiceID != "":
			t.subjects[0] = audit.Subject{Kind: "service", ID: c.ServiceID, Node: c.Node}
		case c.CheckID != "":
			t.subjects[0] = audit.Subject{Kind: "check", ID: c.CheckID, Node: c.Node}
		default:
			t.name(c.Node, "")
		}
	}
}

// NoteResponse sees each response of the servers. It is safe for concurrent use.
func (t *Trail) NoteResponse(req *wire.Request, resp *wire.Response) {
	if req.Read == nil && resp.Code == wire.Unknown {
		t.inDoubt.Store(true)
	}
}

// NoteResult takes the result of a command, if there is one, with the names of the ACL object that it wrote.
func (t *Trail) NoteResult(r *catalog.Result) {
	if r == nil {
		return
	}
	if t.refused = !r.OK; r.Record == nil {
		return
	}
	switch written := r.Record.Value.(type) {
	case []*catalog.Token:
		token := audit.Subject{Kind: "token", Name: written[0].Name, ID: written[0].AccessorID}
		if first := t.subjects[0]; first.Kind == token.Kind && cmp.Or(first.ID, token.ID) == token.ID {
			t.subjects[0] = token
		} else { // a login or a clone
			t.subjects = append(t.subjects, token)
		}
	case []*catalog.Policy:
		t.name("", written[0].ID)
	case []*catalog.Role:
		t.name("", written[0].ID)
	case []*catalog.BindingRule:
		t.name("", written[0].ID)
	case *catalog.Undone:
		if written.Error == nil {
			t.subjects = append(t.subjects,
				audit.Subject{Kind: strings.Replace(written.Kind, "entry", "config-entry", 1),
					Name: written.Name, ID: written.ID, Verb: written.Op})
		}
	}
}

// noteOutput takes what a handler returns without an error.
func (t *Trail) noteOutput(body any) {
	if t == nil {
		return
	}
	switch b := body.(type) {
	case bool:
		t.refused = !b
	case struct{ ID string }:
		t.name("", b.ID)
	case intentionID:
		t.name("", b.ID)
	case *catalog.TxnAnswer:
		t.failed = b.Errors
	case *txnReadAnswer:
		t.failed = b.Errors
	}
}

// outcome is that of a request that ended with a status. If its client has gone, the agent may not have waited for it.
func (t *Trail) outcome(status int, aborted, gone bool) audit.Outcome {
	switch {
	case aborted, status >= http.StatusInternalServerError && (gone || t.inDoubt.Load()):
		return audit.Unknown
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		return audit.Denied
	case len(t.failed) > 0:
		return audit.RolledBack
	case status >= http.StatusMultipleChoices:
		return audit.Failed
	case t.refused:
		return audit.Refused
	}
	return audit.Success
}

// Response describes the end of a request for its audit record. aborted tells that a panic has ended it.
func (t *Trail) Response(c *call.Call, status int, aborted bool) audit.Response {
	if t == nil {
		return audit.Response{Status: status}
	}
	outcome := t.outcome(status, aborted, c.Context().Err() != nil)
	if t.txn {
		for i := range t.subjects {
			t.subjects[i].Outcome = outcome
		}
		for _, e := range t.failed {
			if e.OpIndex >= 0 && e.OpIndex < len(t.subjects) {
				t.subjects[e.OpIndex].Outcome = audit.Refused
			}
		}
	}
	return audit.Response{Status: status, Outcome: outcome, Subjects: t.subjects, Datacenter: c.RemoteDC,
		Replayed: c.Meta.Key == call.KeyReplayed}
}
