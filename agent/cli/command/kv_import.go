package command

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/term"

	"concord/catalog"
	"concord/catalog/entry/entrytext"
	"concord/internal/text/usertext"
)

// importEntry is an entry of a file that has been checked.
type importEntry struct {
	key   string
	value []byte // nil: the entry has none
	flags uint64
	ttl   string     // empty: the key does not expire
	place url.Values // the namespace and the partition

	unknown []string // the names of the fields that are ignored
}

func kvImport(fs *flag.FlagSet) func(*call) error {
	prefix := fs.String("prefix", "", "Prefix to add to each key.")
	return func(c *call) error { return c.kvImport(strings.Trim(*prefix, "/")) }
}

func (c *call) kvImport(prefix string) error {
	if len(c.args) > 1 {
		return badUsage("Error! Too many arguments (expected 1, got %d)", len(c.args))
	}
	data, err := c.importData()
	if err != nil {
		return err
	}
	entries, err := readImport(data, prefix)
	if err != nil {
		if name, isFile := strings.CutPrefix(strings.Join(c.args, ""), "@"); isFile {
			err = in(name, err)
		}
		return fmt.Errorf("Cannot unmarshal data: %w", err)
	}
	if err := c.checkImport(entries); err != nil {
		return fmt.Errorf("Error! Nothing was imported: %w", err)
	}
	c.warnOfUnknownFields(entries)
	var refused error
	imported := 0
	for _, e := range entries {
		switch err := c.importKey(e); {
		case err == nil:
			imported++
		case isStatus(err, http.StatusBadRequest): // it is about this key alone
			c.ui.Error(err.Error())
			refused = exit(1)
		case imported > 0: // The agent's limit of values cannot be checked before, because reading it needs agent:read.
			return fmt.Errorf("%w\nThe import stopped there, after it had written %d of %d keys. Remove the cause, and "+
				"import the data again", err, imported, len(entries))
		default:
			return err
		}
	}
	return refused
}

// warnOfUnknownFields names each field once, because a file that has a comment may have one in every entry.
func (c *call) warnOfUnknownFields(entries []importEntry) {
	named := map[string]bool{}
	for i, e := range entries {
		for _, field := range e.unknown {
			if !named[field] {
				named[field] = true
				c.ui.Warn(fmt.Sprintf("Warning: the unknown field %q is ignored, first in %s. An entry has %s.", field,
					e.name(i), importFields))
			}
		}
	}
}

// importData is the argument, or what another program writes.
func (c *call) importData() ([]byte, error) {
	if len(c.args) > 0 {
		return c.data(c.args[0])
	}
	if f, ok := c.stdin.(*os.File); !ok || !term.IsTerminal(int(f.Fd())) {
		if text, err := c.data("-"); err != nil || len(text) > 0 {
			return text, err
		}
	}
	return nil, badUsage("Error! Missing DATA argument")
}

// readImport reads and checks a whole file.
func readImport(data []byte, prefix string) ([]importEntry, error) {
	text, err := usertext.Decode(data)
	if err == nil && len(bytes.TrimSpace(text)) == 0 {
		err = errors.New("it is empty, as a failed export leaves it. An export without keys has []")
	}
	var list []json.RawMessage
	if err == nil {
		err = entrytext.Unmarshal(string(text), &list)
	}
	if wrong := new(json.UnmarshalTypeError); errors.As(err, &wrong) {
		err = fmt.Errorf("found %s, but expected a list of objects with %s", wrong.Value, importFields)
	}
	if err != nil {
		return nil, err
	}
	entries := make([]importEntry, len(list))
	for i := range list {
		e := &entries[i]
		if err := e.read(list[i]); err != nil {
			return nil, fmt.Errorf("%s: %w", e.name(i), err)
		}
		if prefix != "" {
			e.key = prefix + "/" + strings.TrimPrefix(e.key, "/")
		}
		if e.key == "" {
			return nil, fmt.Errorf(`%s: it has no "key"`, e.name(i))
		}
	}
	return entries, nil
}

const importFields = "key, flags (a number) and value (in base64)"

// name lets the user find the entry with an index in the file.
func (e *importEntry) name(index int) string {
	if e.key == "" {
		return fmt.Sprintf("entry %d", index+1)
	}
	return fmt.Sprintf("entry %d (key %q)", index+1, e.key)
}

// givenEntry has the fields that an entry in a file may have.
type givenEntry struct {
	exported
	Value json.RawMessage `json:"value"` // which tells null from a missing value
	// A response of GET /v1/kv can be imported, too. Its other fields cannot be written.
	CreateIndex, ModifyIndex, LockIndex, Session, ModifyTime json.RawMessage
}

func (g *givenEntry) decodeStrictly(text []byte) error {
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	return d.Decode(g)
}

// unknownFields returns the names in an object that a givenEntry lacks. The decoder would tell only the first.
func unknownFields(text []byte) []string {
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(text, &fields) // The caller reports what is no object.
	return slices.DeleteFunc(slices.Sorted(maps.Keys(fields)), func(name string) bool {
		alone, _ := json.Marshal(map[string]any{name: nil})
		return new(givenEntry).decodeStrictly(alone) == nil
	})
}

func (e *importEntry) read(text []byte) error {
	var given givenEntry
	err := given.decodeStrictly(text)
	if err != nil {
		e.unknown, err = unknownFields(text), json.Unmarshal(text, &given)
	}
	e.key, e.flags, e.place = cmp.Or(string(given.ExactKey), given.Key), given.Flags, url.Values{}
	wrong, _ := errors.AsType[*json.UnmarshalTypeError](err)
	switch {
	case wrong != nil && strings.HasSuffix(wrong.Field, "flags"):
		return fmt.Errorf(`found %s in "flags": write a whole number from 0 on, without quotes`, wrong.Value)
	case wrong != nil && wrong.Field != "":
		return fmt.Errorf("found %s in %q: write a text in quotes", wrong.Value,
			wrong.Field[strings.LastIndex(wrong.Field, ".")+1:])
	case wrong != nil:
		return fmt.Errorf("found %s, but expected an object with %s", wrong.Value, importFields)
	case err != nil:
		return fmt.Errorf("%s: an entry has %s", strings.TrimPrefix(err.Error(), "json: "), importFields)
	case len(e.unknown) > 0 && given.Value == nil && !strings.HasSuffix(e.key, "/"): // A folder needs no value.
		return fmt.Errorf(`unknown field %q, and no "value": an entry has %s`, e.unknown[0], importFields)
	}
	for name, v := range map[string]string{"ns": given.Namespace, "partition": given.Partition} {
		if v != "" {
			e.place.Set(name, v)
		}
	}
	if e.ttl = given.TTL; e.ttl != "" {
		if ttl, err := time.ParseDuration(e.ttl); err != nil || ttl < catalog.MinKeyTTL || ttl > catalog.MaxKeyTTL {
			return fmt.Errorf(`found %q in "ttl": write a duration from %v to %v`, e.ttl, catalog.MinKeyTTL, catalog.MaxKeyTTL)
		}
	}
	if given.Value == nil {
		return nil
	}
	var encoded string
	if err = json.Unmarshal(given.Value, &encoded); err != nil {
		return errors.New(`"value" is no text: write it in base64, in quotes`)
	}
	if e.value, err = base64.StdEncoding.DecodeString(encoded); err != nil {
		return fmt.Errorf(`"value" is not in base64: %w`, err)
	}
	return nil
}

// checkImport asks the agent what the file alone cannot tell: whether it has TTLs and the namespaces, and whether an
// entry without a value would erase one.
func (c *call) checkImport(entries []importEntry) error {
	if i := slices.IndexFunc(entries, func(e importEntry) bool { return e.ttl != "" }); i >= 0 && c.isConsul() {
		return fmt.Errorf(`%s has a "ttl", but keys never expire in Consul. To accept that, use 'consul kv import'`,
			entries[i].name(i))
	}
	asked := map[string]bool{"": true}
	for i, e := range entries {
		if e.value != nil && asked[e.place.Encode()] {
			continue
		}
		asked[e.place.Encode()] = true
		var stored []pair
		if err := c.api.Get(kvPath(e.key), e.place, &stored); err != nil && !notFound(err) {
			return fmt.Errorf("%s: %w", e.name(i), err)
		}
		if e.value == nil && len(stored) > 0 && len(stored[0].Value) > 0 {
			return fmt.Errorf(`%s has no "value", and would erase the stored one: add "value": "" if you mean that`,
				e.name(i))
		}
	}
	return nil
}

func (c *call) importKey(e importEntry) error {
	query := maps.Clone(e.place)
	if e.flags != 0 {
		query.Set("flags", strconv.FormatUint(e.flags, 10))
	}
	if e.ttl != "" {
		query.Set("ttl", e.ttl)
	}
	err := c.api.Put(kvPath(e.key), query, e.value)
	// Only a transaction creates a key with the segment "..", and its JSON holds only UTF-8.
	if isStatus(err, http.StatusBadRequest) && slices.Contains(strings.Split(e.key, "/"), "..") && utf8.ValidString(e.key) {
		err = c.createByTxn(e.key, e.value, e.flags, e.place)
		// Base64 can make a value too large for a transaction. A key that exists takes it through its URL.
		large := isStatus(err, http.StatusRequestEntityTooLarge)
		if large {
			err = c.createByTxn(e.key, nil, e.flags, e.place)
		}
		if err == nil && (large || e.ttl != "") { // a transaction takes no TTL until an upgrade is finished
			err = c.api.Put(kvPath(e.key), query, e.value)
		}
	}
	if err != nil {
		return fmt.Errorf("Error! Failed writing data for key %s: %w", e.key, err)
	}
	c.ui.Output("Imported: " + line(e.key))
	return nil
}

func (c *call) createByTxn(key string, value []byte, flags uint64, place url.Values) error {
	op := map[string]any{"Verb": "set", "Key": key, "Value": value, "Flags": flags}
	return c.api.Put("/v1/txn", place, []any{map[string]any{"KV": op}})
}
