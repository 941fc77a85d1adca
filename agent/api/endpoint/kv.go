package endpoint

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"concord/agent/api/call"
	"concord/agent/wire"
	"concord/catalog"
)

// conflict refuses parameters that exclude one another.
func (q *request) conflict(names ...string) error {
	found := 0
	for _, n := range names {
		if q.has(n) {
			found++
		}
	}
	if found > 1 {
		return BadRequest("Conflicting flags: %s\n", q.Params.Encode())
	}
	return nil
}

func (q *request) kvRead() (any, error) {
	if q.has("at") {
		return q.kvPast()
	}
	switch {
	case q.has("keys"):
		return q.kvKeys()
	case q.has("recurse"):
		return q.kvList()
	case q.Arg == "":
		return nil, BadRequest("Missing key name")
	case q.has("since"):
		return nil, BadRequest("Cannot specify ?since for one key: it needs ?recurse or ?keys")
	}
	v, err := q.call.Read(&catalog.KVGetQuery{Key: q.Arg})
	if err != nil {
		return nil, err
	}
	e := v.(*catalog.DirEntry)
	if e == nil {
		return q.noSuchKey()
	}
	if q.has("raw") {
		return rawValue(e), nil
	}
	if q.has("pretty") {
		return []*catalog.DirEntry{e}, nil
	}
	return SingleKey{e}, nil
}

// noSuchKey reports that there is no such key: 404 without a body.
func (q *request) noSuchKey() (any, error) { return q.onlyStatus(http.StatusNotFound) }

// rawValue returns the bare value of a key.
func rawValue(e *catalog.DirEntry) Raw {
	if len(e.Value) == 0 {
		return Raw{Type: TypeJSON} // as Consul's
	}
	return Raw{Type: "text/plain; charset=utf-8", Bytes: e.Value, Untrusted: true}
}

func (q *request) kvList() (any, error) {
	if q.has("since") {
		return q.since(&catalog.KVListQuery{Prefix: q.Arg, Exact: q.has("exact")}, nil)
	}
	v, err := q.kvEntries()
	if list, whole := v.([]*catalog.DirEntry); whole && len(list) == 0 {
		return q.noSuchKey()
	}
	return v, err
}

// kvEntries returns the keys with a prefix, as a list or as *call.Pages.
func (q *request) kvEntries() (any, error) {
	what := catalog.KVListQuery{Prefix: q.Arg, Exact: q.has("exact")}
	if q.call.Paged && q.call.MinIndex == 0 { // many may wait for the same change, and servers read it once for all of them
		what.View = uuid.NewString()
	}
	v, err := q.call.Read(&what)
	if err != nil {
		return nil, err
	}
	list := v.([]*catalog.DirEntry)
	if !q.call.HasMorePages() {
		return list, nil
	}
	return q.call.PagesOf(&what, list), nil
}

func (q *request) keysQuery() *catalog.KVKeysQuery {
	what := &catalog.KVKeysQuery{Prefix: q.Arg, Separator: q.Params.Get("separator")}
	if !q.has("separator") {
		what.Separator = q.Params.Get("seperator")
	}
	return what
}

func (q *request) kvKeys() (any, error) {
	what := q.keysQuery()
	if q.has("since") {
		return q.since(what, nil)
	}
	v, err := q.call.Read(what)
	if err != nil {
		return nil, err
	}
	return q.keyNames(v.([]string))
}

func (q *request) keyNames(keys []string) (any, error) {
	switch {
	case len(keys) > 0:
		return keys, nil
	case q.Arg == "": // the root is always there
		return []string{}, nil
	}
	return q.noSuchKey()
}

// checkNewKey refuses to create a key with the part ".." through a URL, where proxies and people take it for another
// path. A key that is stored under such a name can be written.
func (q *request) checkNewKey(key string) error {
	if q.api.cfg.AnyKeyName || !HasParentPart(key) {
		return nil
	}
	resp := q.call.Send(&wire.Request{Read: &wire.Read{Query: &catalog.KVGetQuery{Key: key}}})
	if err := call.ErrorOf(resp); err != nil || resp.Answer.Value.(*catalog.DirEntry) != nil {
		return err
	}
	return BadRequest("Invalid key name %q: it has the part \"..\". Choose another name, create the key in a "+
		"transaction, or set disable_kv_key_validation in the configuration of this agent", key)
}

// HasParentPart tells whether a path has the part "..", by which it leaves a folder.
func HasParentPart(path string) bool {
	return strings.Contains(path, "..") && slices.Contains(strings.Split(path, "/"), "..")
}

func kvPut(q *request) (any, error) {
	if q.Arg == "" {
		return nil, BadRequest("Missing key name")
	}
	if err := q.conflict("cas", "acquire", "release"); err != nil {
		return nil, err
	}
	c := &catalog.KVWrite{Op: catalog.KVSet, Key: q.Arg}
	var err error
	if q.Params.Get("flags") != "" {
		if c.Flags, err = strconv.ParseUint(q.Params.Get("flags"), 10, 64); err != nil {
			return nil, &userError{err.Error()}
		}
	}
	switch {
	case q.has("cas"):
		c.Op = catalog.KVCAS
		if c.Index, err = q.casIndex(); err != nil {
			return nil, err
		}
	case q.has("acquire"):
		c.Op, c.Session = catalog.KVLock, q.Params.Get("acquire")
	case q.has("release"):
		c.Op, c.Session = catalog.KVUnlock, q.Params.Get("release")
	}
	if locks := c.Op == catalog.KVLock || c.Op == catalog.KVUnlock; locks && c.Session == "" {
		return nil, &userError{"raft apply failed: " + catalog.ErrNoSession.Error()} // Consul finds out that late
	}
	if c.Op != catalog.KVUnlock { // that changes a key which exists
		if err := q.checkNewKey(c.Key); err != nil {
			return nil, err
		}
	}
	if c.Value, err = q.Body.ReadAll(q.api.cfg.MaxValue, "kv_max_value_size"); err != nil {
		return nil, err
	}
	if !q.has("ttl") {
		return q.kvWrite(c)
	}
	ttl, err := time.ParseDuration(q.Params.Get("ttl"))
	if err != nil {
		return nil, BadRequest("Invalid ttl %q: a duration like 30s is expected", q.Params.Get("ttl"))
	}
	write := &catalog.WriteWithTTL{Write: *c, TTL: ttl}
	if err := catalog.Prepare(write); err != nil {
		return nil, BadRequest("%s", err.Error())
	}
	return q.kvWrite(write)
}

func (q *request) casIndex() (uint64, error) {
	index, err := strconv.ParseUint(q.Params.Get("cas"), 10, 64)
	if err != nil {
		return 0, &userError{err.Error()}
	}
	return index, nil
}

func kvDelete(q *request) (any, error) {
	if err := q.conflict("recurse", "cas"); err != nil {
		return nil, err
	}
	c := &catalog.KVWrite{Op: catalog.KVDelete, Key: q.Arg}
	switch {
	case q.has("recurse"):
		c.Op = catalog.KVDeleteTree
	case q.Arg == "":
		return nil, BadRequest("Missing key name")
	case q.has("cas"):
		c.Op = catalog.KVDeleteCAS
		var err error
		if c.Index, err = q.casIndex(); err != nil {
			return nil, err
		}
	}
	return q.kvWrite(c)
}

// kvResponses are encoded once, and are the same with ?pretty.
var kvResponses = map[bool]any{
	true:  Raw{Type: TypeJSON, Bytes: []byte("true")},
	false: Raw{Type: TypeJSON, Bytes: []byte("false")},
}

// kvWrite makes the command and reports whether it took effect.
func (q *request) kvWrite(c catalog.Command) (any, error) {
	result, err := q.write(c)
	if err != nil {
		return nil, err
	}
	if result.LockIndex != 0 {
		q.addHeader("X-Consul-Lock-Index", strconv.FormatUint(result.LockIndex, 10))
	}
	if result.Tree != nil {
		q.setTreeHeaders(result)
	}
	return kvResponses[result.OK], nil
}

// KVPath is where keys are. What follows is the name of a key, whatever it looks like: see MeansShortKey.
const KVPath = "/v1/kv/"
