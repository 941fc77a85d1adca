package httpapi

import (
	"encoding/base64"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"concord/catalog"
	"concord/wire"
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
		return badRequest("Conflicting flags: %s\n", q.params.Encode())
	}
	return nil
}

func kvGet(q *request) (any, error) {
	if q.has("at") {
		return q.kvPast()
	}
	switch {
	case q.has("keys"):
		return q.kvKeys()
	case q.has("recurse"):
		return q.kvList()
	case q.arg == "":
		return nil, badRequest("Missing key name")
	case q.has("since"):
		return nil, badRequest("Cannot specify ?since for one key: it needs ?recurse or ?keys")
	}
	v, err := q.read(&catalog.KVGetQuery{Key: q.arg})
	if err != nil {
		return nil, err
	}
	e := v.(*catalog.DirEntry)
	if e == nil {
		return q.noSuchKey()
	}
	if q.has("raw") {
		return q.rawValue(e)
	}
	if q.has("pretty") {
		return []*catalog.DirEntry{e}, nil
	}
	return q.kvEntry(e)
}

// noSuchKey answers that there is no such key: 404 without a body.
func (q *request) noSuchKey() (any, error) {
	q.w.WriteHeader(http.StatusNotFound)
	return alreadyAnswered{}, nil
}

// rawValue answers with the bare value. Its headers keep a browser from taking the value for a page.
func (q *request) rawValue(e *catalog.DirEntry) (any, error) {
	h := q.w.Header()
	if len(e.Value) == 0 {
		h["Content-Type"] = typeJSON // as Consul's
		return alreadyAnswered{}, nil
	}
	h.Set("Content-Type", "text/plain")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Content-Security-Policy", "sandbox")
	setLength(h, len(e.Value))
	q.writeBody(e.Value)
	return alreadyAnswered{}, nil
}

// kvEntry answers with one entry. It is written by hand because this is the most frequent answer.
func (q *request) kvEntry(e *catalog.DirEntry) (any, error) {
	buffer := newBuffer()
	defer freeBuffer(buffer)
	buffer.Grow(160 + len(e.Key) + base64.StdEncoding.EncodedLen(len(e.Value)))
	b := append(visible(q, e).AppendJSON(append(buffer.AvailableBuffer(), '[')), ']')
	h := q.w.Header()
	h["Content-Type"] = typeJSON
	setLength(h, len(b))
	q.writeBody(b)
	return alreadyAnswered{}, nil
}

func (q *request) kvList() (any, error) {
	if q.has("since") {
		return q.since(&catalog.KVListQuery{Prefix: q.arg}, nil)
	}
	v, err := q.kvEntries()
	if list, whole := v.([]*catalog.DirEntry); whole && len(list) == 0 {
		return q.noSuchKey()
	}
	return v, err
}

func (q *request) keysQuery() *catalog.KVKeysQuery {
	what := &catalog.KVKeysQuery{Prefix: q.arg, Separator: q.params.Get("separator")}
	if !q.has("separator") {
		what.Separator = q.params.Get("seperator")
	}
	return what
}

func (q *request) kvKeys() (any, error) {
	what := q.keysQuery()
	if q.has("since") {
		return q.since(what, nil)
	}
	v, err := q.read(what)
	if err != nil {
		return nil, err
	}
	return q.keyNames(v.([]string))
}

func (q *request) keyNames(keys []string) (any, error) {
	switch {
	case len(keys) > 0:
		return keys, nil
	case q.arg == "": // the root is always there
		return []string{}, nil
	}
	return q.noSuchKey()
}

// checkNewKey refuses to create a key with the part ".." through a URL, where proxies and people take it for another
// path. A key that is stored under such a name can be written.
func (q *request) checkNewKey(key string) error {
	if q.s.cfg.AnyKeyName || !hasParentPart(key) {
		return nil
	}
	resp := q.do(&wire.Request{Read: &wire.Read{Query: &catalog.KVGetQuery{Key: key}}})
	if err := responseError(resp); err != nil || resp.Answer.Value.(*catalog.DirEntry) != nil {
		return err
	}
	return badRequest("Invalid key name %q: it has the part \"..\". Choose another name, create the key in a "+
		"transaction, or set disable_kv_key_validation in the configuration of this agent", key)
}

// hasParentPart tells whether a path has the part "..", by which it leaves a folder.
func hasParentPart(path string) bool {
	return strings.Contains(path, "..") && slices.Contains(strings.Split(path, "/"), "..")
}

func kvPut(q *request) (any, error) {
	if q.arg == "" {
		return nil, badRequest("Missing key name")
	}
	if err := q.conflict("cas", "acquire", "release"); err != nil {
		return nil, err
	}
	c := &catalog.KVWrite{Op: catalog.KVSet, Key: q.arg}
	var err error
	if q.params.Get("flags") != "" {
		if c.Flags, err = strconv.ParseUint(q.params.Get("flags"), 10, 64); err != nil {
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
		c.Op, c.Session = catalog.KVLock, q.params.Get("acquire")
	case q.has("release"):
		c.Op, c.Session = catalog.KVUnlock, q.params.Get("release")
	}
	if locks := c.Op == catalog.KVLock || c.Op == catalog.KVUnlock; locks && c.Session == "" {
		return nil, &userError{"raft apply failed: " + catalog.ErrNoSession.Error()} // Consul finds out that late
	}
	if c.Op != catalog.KVUnlock { // that changes a key which exists
		if err := q.checkNewKey(c.Key); err != nil {
			return nil, err
		}
	}
	if c.Value, err = q.bodyWithin(q.s.cfg.MaxValue, "kv_max_value_size"); err != nil {
		return nil, err
	}
	if !q.has("ttl") {
		return q.kvWrite(c)
	}
	ttl, err := time.ParseDuration(q.params.Get("ttl"))
	if err != nil {
		return nil, badRequest("Invalid ttl %q: a duration like 30s is expected", q.params.Get("ttl"))
	}
	write := &catalog.WriteWithTTL{Write: *c, TTL: ttl}
	if err := catalog.Prepare(write); err != nil {
		return nil, badRequest("%s", err.Error())
	}
	return q.kvWrite(write)
}

func (q *request) casIndex() (uint64, error) {
	index, err := strconv.ParseUint(q.params.Get("cas"), 10, 64)
	if err != nil {
		return 0, &userError{err.Error()}
	}
	return index, nil
}

func kvDelete(q *request) (any, error) {
	if err := q.conflict("recurse", "cas"); err != nil {
		return nil, err
	}
	c := &catalog.KVWrite{Op: catalog.KVDelete, Key: q.arg}
	switch {
	case q.has("recurse"):
		c.Op = catalog.KVDeleteTree
	case q.arg == "":
		return nil, badRequest("Missing key name")
	case q.has("cas"):
		c.Op = catalog.KVDeleteCAS
		var err error
		if c.Index, err = q.casIndex(); err != nil {
			return nil, err
		}
	}
	return q.kvWrite(c)
}

var kvAnswers = map[bool][]byte{true: []byte("true"), false: []byte("false")}

// kvWrite makes the command and answers whether it took effect.
func (q *request) kvWrite(c catalog.Command) (any, error) {
	result, err := q.write(c)
	if err != nil {
		return nil, err
	}
	q.w.Header()["Content-Type"] = typeJSON
	if result.LockIndex != 0 {
		q.w.Header().Set("X-Consul-Lock-Index", strconv.FormatUint(result.LockIndex, 10))
	}
	if result.Tree != nil {
		q.setTreeHeaders(result)
	}
	q.w.Write(kvAnswers[result.OK])
	return alreadyAnswered{}, nil
}
