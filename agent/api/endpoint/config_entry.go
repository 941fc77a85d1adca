package endpoint

import (
	"encoding/json"
	"net/http"
	"net/url"
	"reflect"
	"strings"

	"github.com/hashicorp/go-hclog"

	"concord/agent/api/call"
	"concord/agent/mesh/envoy/bootstrap"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/entry"
	"concord/catalog/entry/entrytext"
)

// readConfig returns one entry if the path has a name, and a list otherwise.
func readConfig(q *request) (any, error) {
	kind, name, one := strings.Cut(q.Arg, "/")
	if _, err := entry.Find(kind); err != nil && kind != "" {
		return nil, &userError{err.Error()}
	}
	if !one && q.has("filter") && kind != filteredKind {
		return nil, &userError{"filtering not supported for config entry kind=" + kind}
	}
	v, err := q.call.Read(&catalog.ConfigEntriesQuery{Kind: kind, Name: name, One: one})
	if err != nil {
		return nil, err
	}
	list := v.([]*catalog.ConfigEntry)
	switch {
	case one && len(list) == 0:
		return nil, notFound("Config entry not found for %q / %q", kind, name)
	case one:
		return list[0], nil
	case q.has("filter"):
		return q.filteredEntries(list)
	}
	return list, nil
}

// filteredKind is the kind whose lists can be filtered, as in Consul.
const filteredKind = "service-defaults"

// filteredEntries applies the parameter filter to the fields of entries.
func (q *request) filteredEntries(all []*catalog.ConfigEntry) (any, error) {
	wanted, err := q.filter(reflect.TypeFor[*entry.ServiceDefaults]())
	if err != nil {
		return nil, err
	}
	kept := []*catalog.ConfigEntry{}
	for _, e := range all {
		fields, ok := e.Entry().(*entry.ServiceDefaults)
		if ok && len(wanted.Apply([]*entry.ServiceDefaults{fields}).([]*entry.ServiceDefaults)) > 0 {
			kept = append(kept, e)
		}
	}
	return kept, nil
}

func writeConfig(q *request) (any, error) {
	p, err := q.jsonBody(MaxBody)
	if err != nil {
		return nil, err
	}
	fields, err := entrytext.JSON(p)
	if err != nil {
		return nil, BadRequest("Request decoding failed: %v", err)
	}
	q.Trail.noteBody(fields)
	if err := writable(fields.ID().Kind); err != nil {
		return nil, err
	}
	if err := q.checkNames(append(entry.Services(fields), entry.Name(fields))...); err != nil {
		return nil, err
	}
	if err := entry.Finish(fields); err != nil { // fills in the name, too
		return nil, &userError{err.Error()}
	}
	e, err := storable(fields)
	if err != nil {
		return nil, err
	}
	if err := q.checkForProxies(fields); err != nil {
		return nil, BadRequest("%v", err)
	}
	if err := q.checkExclusions(fields); err != nil {
		return nil, err
	}
	var seen catalog.RaftIndex
	_ = json.Unmarshal(p, &seen) // only the servers set these fields, so they need not be numbers
	written, err := q.writeEntry(e, seen)
	if written == true {
		q.logWarnings(fields)
	}
	return written, err
}

// logWarnings tells the operator, because a program's response has no place for warnings.
func (q *request) logWarnings(e entry.Entry) {
	for _, warning := range entry.IdleFields(e) {
		q.api.limited.Hint(hclog.Warn, "idle fields", "agent.http: A field of a config entry has no effect",
			"kind", e.ID().Kind, "name", Truncate(entry.Name(e)), "warning", Truncate(warning))
	}
}

// checkExclusions refuses a prefix that looks like a pattern or a list, unless a key begins with exactly its characters.
// The history would keep the secrets that its author wants out of it.
func (q *request) checkExclusions(e entry.Entry) error {
	h, ok := e.(*entry.History)
	if !ok || h.Enabled != nil && !*h.Enabled {
		return nil
	}
	for _, prefix := range h.ExcludePrefixes {
		why := entry.PrefixMistake(prefix)
		if why == "" {
			continue
		}
		if found, err := q.isStored(url.PathEscape(prefix), true); err != nil {
			return err
		} else if !found {
			return BadRequest("ExcludePrefixes has %q, and no key that the token may list begins with these characters. %s",
				Truncate(prefix), why)
		}
	}
	return nil
}

// storable folds an entry, unless it is too large. That is much cheaper to find out than whether proxies can use it.
func storable(fields entry.Entry) (*catalog.ConfigEntry, error) {
	e, err := catalog.NewConfigEntry(fields)
	if err != nil {
		return nil, err
	}
	if err := e.CheckSize(); err != nil {
		return nil, &userError{err.Error()}
	}
	return e, nil
}

// writeEntry stores an entry. seen are the indexes in the request's body.
func (q *request) writeEntry(e *catalog.ConfigEntry, seen catalog.RaftIndex) (_ any, err error) {
	w := &catalog.WriteConfigEntry{Entry: *e, CAS: q.Params.Get("cas") != ""}
	if w.CAS {
		if w.Entry.ModifyIndex, err = q.casIndex(); err != nil {
			return nil, err
		}
		e.RaftIndex = seen
		return q.changeConfigAt(w, &w.Entry.ModifyIndex, e)
	}
	if catalog.HomeOf(w) == catalog.HomePrimary {
		query := &catalog.ConfigEntriesQuery{Kind: e.Kind, Name: e.Name, One: true}
		if err := refuseOldCopy[catalog.ConfigEntry](q, seen, query); err != nil {
			return nil, err
		}
	}
	return q.changeConfig(w)
}

// checkForProxies refuses an entry that proxies cannot use, unless the stored one has the same faults.
func (q *request) checkForProxies(e entry.Entry) error {
	wrong := bootstrap.Check(e)
	if wrong == nil {
		return nil
	}
	query := &catalog.ConfigEntriesQuery{Kind: e.ID().Kind, Name: entry.Name(e), One: true}
	resp := q.call.Send(&wire.Request{Read: &wire.Read{Query: query}})
	if call.ErrorOf(resp) != nil {
		return wrong
	}
	for _, found := range resp.Answer.Value.([]*catalog.ConfigEntry) {
		if stored, err := entry.Read(found.Kind, found.Text); err == nil {
			return bootstrap.CheckUpdate(stored, e)
		}
	}
	return wrong
}

// changeConfigIf applies a command with a condition. If that does not hold, it is no failure as long as the entry is
// already as the client wants it. So clients can try again. No text: the client wants no entry.
func (q *request) changeConfigIf(c catalog.Command, want *catalog.ConfigEntry) (any, error) {
	ok, err := q.changeConfig(c)
	if err != nil || ok == true {
		return ok, err
	}
	if catalog.HomeOf(c) == catalog.HomePrimary {
		q.usePrimary() // a replica may be older than the refusal
	}
	resp := q.call.Send(&wire.Request{Read: &wire.Read{Query: &catalog.ConfigEntriesQuery{Kind: want.Kind,
		Name: want.Name, One: true}}})
	if resp.Code == wire.Denied { // mesh:write changes a gateway's entry, but does not read it
		return false, nil
	}
	if err := call.ErrorOf(resp); err != nil {
		return nil, err
	}
	there := ""
	if found := resp.Answer.Value.([]*catalog.ConfigEntry); len(found) > 0 {
		there = found[0].Text
	}
	return there == want.Text, nil
}

// writable refuses kinds that only the servers write.
func writable(kind string) error {
	k, err := entry.Find(kind)
	if err == nil && k.System != "" {
		return call.NewError(http.StatusForbidden, "Permission denied: "+k.System)
	}
	return err
}

func deleteConfig(q *request) (any, error) {
	kind, name, found := strings.Cut(q.Arg, "/")
	if !found {
		return nil, notFound("Must provide both a kind and name to delete")
	}
	if _, err := entry.Find(kind); err != nil {
		return nil, BadRequest("%v", err)
	}
	if err := writable(kind); err != nil {
		return nil, err
	}
	d := &catalog.DeleteConfigEntry{Kind: kind, Name: name, CAS: q.Params.Get("cas") != ""}
	if !d.CAS {
		_, err := q.changeConfig(d)
		return struct{}{}, err
	}
	var err error
	if d.Index, err = q.casIndex(); err != nil {
		return nil, err
	}
	return q.changeConfigAt(d, &d.Index, &catalog.ConfigEntry{Kind: kind, Name: name})
}

// changeConfig applies a command, and reports whether its condition held. A replicated entry is written in the primary
// datacenter, whichever the client names.
func (q *request) changeConfig(c catalog.Command) (any, error) {
	if catalog.HomeOf(c) == catalog.HomePrimary {
		q.call.RemoteDC = ""
	}
	result, err := q.write(c)
	if err != nil && entry.RefusedBehindTCP(err.Error()) && allowBehindTCP(c) {
		q.call.NextKeyStep()
		result, err = q.write(c)
	}
	if err != nil {
		return nil, err
	}
	return result.OK, nil
}

// allowBehindTCP sets AnyBehindTCP, and reports whether that can help. The field waits for the upgrade of all servers,
// and prevents their downgrade, so the first attempt does without it.
func allowBehindTCP(c catalog.Command) bool {
	switch c := c.(type) {
	case *catalog.WriteConfigEntry:
		c.AnyBehindTCP = c.Entry.Kind != catalog.KindIngressGateway
		return c.AnyBehindTCP
	case *catalog.DeleteConfigEntry:
		c.AnyBehindTCP = true
	}
	return true
}
