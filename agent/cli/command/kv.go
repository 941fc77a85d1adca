package command

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"

	"concord/agent/cli/client"
	"concord/agent/internal/keyname"
	"concord/catalog/acl"
	"concord/internal/text/escape"
	"concord/internal/text/usertext"
)

// kvVerbs: https://developer.hashicorp.com/consul/commands/kv
var kvVerbs = []verb{
	{name: "kv get", usage: "[options] [KEY_OR_PREFIX]",
		synopsis: "Reads a key, or lists keys", about: "Prints the value of a key, or lists keys below a prefix.",
		example: "kv get -recurse config/", setup: kvGet},
	{name: "kv put", usage: "[options] KEY [DATA]", synopsis: "Writes a key",
		about: "Writes a value: DATA, the content of a file with @FILE, or standard input with -.", example: "kv put -flags=42 config/db @db.json", setup: kvPut},
	{name: "kv delete", usage: "[options] KEY_OR_PREFIX", synopsis: "Deletes keys",
		about:   "Deletes a key, or with -recurse all keys with a prefix. That prints the command that undoes it.",
		example: "kv delete -recurse config/", setup: kvDelete},
	{name: "kv export", usage: "[options] [PREFIX]", synopsis: "Exports data as JSON",
		about: "Prints all keys below a prefix as JSON, for kv import. It fails if ACLs hide some of them. With " +
			"-snapshot it takes them from a backup.",
		example: "kv export config/ >config.json", setup: kvExport},
	{name: "kv import", usage: "[options] [DATA]", synopsis: "Imports data from JSON",
		about: "Imports the JSON of kv export from DATA, from a file with @FILE, or from standard input with - or without " +
			"DATA.", example: "kv import @config.json", setup: kvImport},
}

// pair is a key as the API shows it.
type pair struct {
	Key                                        string
	CreateIndex, ModifyIndex, LockIndex, Flags uint64
	Value                                      []byte
	Session, TTL                               string
}

func kvPath(key string) string { return "/v1/kv/" + key }

// listedName returns a key's name in the response to a read with ?escaped.
func (c *call) listedName(name string) string {
	if exact, err := url.PathUnescape(name); err == nil && c.api.Escaped() {
		return exact
	}
	return name
}

func notFound(err error) bool {
	var s *client.StatusError
	return errors.As(err, &s) && s.Code == http.StatusNotFound
}

// getKeys reads a key, or what begins so, and returns its name. People write a slash before names that have none, and
// Consul's command line leaves it out, so it only counts if some key has it.
func (c *call) getKeys(name string, query url.Values, out any) (string, error) {
	err := c.api.Get(kvPath(name), query, out)
	if short, slash := strings.CutPrefix(name, "/"); slash && notFound(err) {
		return short, c.api.Get(kvPath(short), query, out)
	}
	return name, err
}

// keyToWrite leaves out the slash before a name if stored keys show that it is not meant. A key with the slash would
// hide those from getKeys.
func (c *call) keyToWrite(name string) (string, error) {
	shorten := func(name string) string { return strings.TrimPrefix(name, "/") }
	if shorten(name) == name || shorten(name) == "" {
		return name, nil
	}
	choice, err := keyname.Spelling{Name: name, Shorten: shorten, Stored: c.isStored}.Choose()
	if choice == keyname.Short {
		name = shorten(name)
	}
	return name, err
}

// isStored tells whether the token can see a key that has a name, or begins with it.
func (c *call) isStored(name string, prefix bool) (bool, error) {
	var query url.Values
	if prefix {
		query = url.Values{"keys": {""}, "separator": {"/"}}
	}
	var found []json.RawMessage
	err := c.api.Get(kvPath(name), query, &found)
	if notFound(err) || isStatus(err, http.StatusForbidden) {
		return false, nil
	}
	return len(found) > 0, err
}

func kvGet(fs *flag.FlagSet) func(*call) error {
	recurse := fs.Bool("recurse", false, "List all keys with the prefix, and their values.")
	keys := fs.Bool("keys", false, "List only the names of keys with the prefix.")
	separator := fs.String("separator", "/",
		"With -keys: cut each name after the first separator that follows the prefix.")
	detailed := fs.Bool("detailed", false, "Also show indexes, flags, the session and the TTL.")
	encode := fs.Bool("base64", false, "Print values in base64.")
	consistent := fs.Bool("consistent", false,
		"Use the consistency mode consistent: the leader first confirms its leadership.")
	var at moment
	fs.Var(&at, "at", atUsage)
	return func(c *call) error {
		key, query := "", url.Values{}
		switch len(c.args) {
		case 0:
			if !*keys && !*recurse {
				return badUsage("Error! Missing KEY argument")
			}
		case 1:
			key = c.args[0]
		default:
			return badUsage("Too many arguments (expected 1, got %d)", len(c.args))
		}
		if *consistent {
			query.Set("consistent", "")
		}
		gaps, err := c.readAt(at, key, *keys || *recurse, query)
		if err != nil {
			return err
		}
		for _, gap := range gaps {
			c.ui.Warn(gap)
		}
		if *keys || *recurse || *detailed {
			query.Set("escaped", "")
		}
		if *keys && *recurse {
			*separator = "" // all of them, and no folders
		}
		if *keys {
			return c.kvKeys(key, *separator, query)
		}
		if *recurse {
			query.Set("recurse", "")
		}
		var found []pair
		_, err = c.getKeys(key, query, &found)
		if notFound(err) && !*recurse {
			return fmt.Errorf("Error! No key exists at: %s", key)
		}
		if err != nil && !notFound(err) {
			return fmt.Errorf("Error querying Consul agent: %w", err)
		}
		if *recurse {
			c.warnOfHidden("keys", keysBelow(key))
		}
		for i := range found {
			c.printPair(&found[i], *detailed, *encode, *recurse)
		}
		return nil
	}
}

// keysBelow is about a prefix without its leading slash, which getKeys leaves out as a rule.
func keysBelow(prefix string) scope { return scope{acl.Key, strings.TrimPrefix(prefix, "/")} }

func (c *call) kvKeys(prefix, separator string, query url.Values) error {
	query.Set("keys", "")
	query.Set("separator", separator)
	var names []string
	if _, err := c.getKeys(prefix, query, &names); err != nil && !notFound(err) {
		return fmt.Errorf("Error querying Consul agent: %w", err)
	}
	c.warnOfHidden("keys", keysBelow(prefix))
	for _, n := range names {
		c.value(escape.Name(c.listedName(n)))
	}
	return nil
}

func (c *call) printPair(p *pair, detailed, encode, withKey bool) {
	name, value := escape.Name(c.listedName(p.Key)), string(p.Value)
	if encode {
		value = base64.StdEncoding.EncodeToString(p.Value)
	}
	switch {
	case detailed:
		session := line(p.Session)
		if session == "" {
			session = "-"
		}
		u := func(v uint64) string { return strconv.FormatUint(v, 10) }
		for _, row := range [][2]string{{"CreateIndex", u(p.CreateIndex)}, {"Flags", u(p.Flags)}, {"Key", name}, {"LockIndex", u(p.LockIndex)},
			{"ModifyIndex", u(p.ModifyIndex)}, {"Session", session}, {"TTL", line(p.TTL)}, {"Value", value}} {
			if row != [2]string{"TTL", ""} {
				c.value(fmt.Sprintf("%-17s%s", row[0], row[1]))
			}
		}
		if withKey {
			c.ui.Output("")
		}
	case withKey:
		c.value(name + ":" + value)
	default:
		c.value(value)
	}
}

// data is an argument, the content of a file (@FILE), or standard input (-).
func (c *call) data(arg string) ([]byte, error) {
	switch {
	case arg == "-":
		p, err := io.ReadAll(c.stdin)
		if err != nil {
			return nil, fmt.Errorf("Failed to read standard input: %w", err)
		}
		return p, nil
	case strings.HasPrefix(arg, "@"):
		p, err := os.ReadFile(arg[1:])
		if err != nil {
			return nil, fmt.Errorf("Error! Failed to read file: %w", err)
		}
		return p, nil
	}
	return []byte(arg), nil
}

func kvPut(fs *flag.FlagSet) func(*call) error {
	cas := fs.Bool("cas", false,
		"Check-and-set: write only if the key's ModifyIndex equals -modify-index. With 0, the key must not exist.")
	modifyIndex := fs.Uint64("modify-index", 0, "With -cas: the expected ModifyIndex.")
	flags := fs.Uint64("flags", 0, "Opaque number to store with the value.")
	ttl := fs.Duration("ttl", 0, "Delete the key unless it is written again within this time. Without it, the key stays.")
	encoded := fs.Bool("base64", false, "DATA is in base64.")
	acquire := fs.Bool("acquire", false, "Acquire the lock on the key for -session, and write only if that succeeds.")
	release := fs.Bool("release", false, "Write, and release the lock that -session holds.")
	session := fs.String("session", "", "ID of the session that acquires or releases the lock.")
	return func(c *call) error {
		if len(c.args) == 0 {
			return badUsage("Error! Missing KEY argument")
		}
		if len(c.args) > 2 {
			return badUsage("Error! Too many arguments (expected 1 or 2, got %d)", len(c.args))
		}
		if (*acquire || *release) && *session == "" {
			return badUsage("Error! Missing -session (required with -acquire and -release)")
		}
		if err := cmp.Or(c.needs("modify-index", "cas"), c.needs("session", "acquire", "release")); err != nil {
			return err
		}
		value, err := c.valueToPut(*encoded)
		if err != nil {
			return err
		}
		query := url.Values{}
		if *flags != 0 {
			query.Set("flags", strconv.FormatUint(*flags, 10))
		}
		if *ttl != 0 {
			if query.Set("ttl", ttl.String()); c.isConsul() {
				return errors.New("Error! Keys never expire in Consul: leave out -ttl")
			}
		}
		if *cas {
			query.Set("cas", strconv.FormatUint(*modifyIndex, 10))
		}
		for name, given := range map[string]bool{"acquire": *acquire, "release": *release} {
			if given {
				query.Set(name, *session)
			}
		}
		key, err := c.keyToWrite(c.args[0])
		var out []byte
		if err == nil {
			out, err = c.api.Do(http.MethodPut, kvPath(key), query, value)
		}
		if err != nil {
			return fmt.Errorf("Error! Failed writing data: %w", err)
		}
		done := string(bytes.TrimSpace(out)) == "true"
		if *acquire || *release {
			return c.lockChanged(key, *acquire, done)
		}
		if !done {
			if *modifyIndex == 0 {
				return fmt.Errorf("Error! Did not write to %s: CAS performed with index=0 and key already exists.", key)
			}
			return fmt.Errorf("Error! Did not write to %s: CAS failed", key)
		}
		c.ui.Output("Success! Data written to: " + line(key))
		return nil
	}
}

// valueToPut is the DATA of kv put, which is empty if there is none.
func (c *call) valueToPut(encoded bool) ([]byte, error) {
	value, err := c.data(strings.Join(c.args[1:], ""))
	if err != nil || !encoded {
		return value, err
	}
	if value, err = usertext.Decode(value); err == nil {
		value, err = base64.StdEncoding.DecodeString(strings.TrimSpace(string(value)))
	}
	if err != nil {
		return nil, fmt.Errorf("Error! Cannot base 64 decode data: %w", err)
	}
	return value, nil
}

// lockChanged tells what has become of a key's lock.
func (c *call) lockChanged(key string, acquire, done bool) error {
	switch {
	case acquire && done:
		c.ui.Output("Success! Lock acquired on: " + line(key))
	case done:
		c.ui.Output("Success! Lock released on: " + line(key))
	case acquire:
		return errors.New("Error! Did not acquire lock")
	default:
		return errors.New("Error! Did not release lock")
	}
	return nil
}

func kvDelete(fs *flag.FlagSet) func(*call) error {
	recurse := fs.Bool("recurse", false, "Delete all keys below the prefix.")
	cas := fs.Bool("cas", false, "Check-and-set: delete only if the key's ModifyIndex equals -modify-index.")
	modifyIndex := fs.Uint64("modify-index", 0, "With -cas: the expected ModifyIndex.")
	return func(c *call) error {
		switch {
		case len(c.args) == 0 || c.args[0] == "" && !*recurse:
			return badUsage("Error! Missing KEY argument")
		case len(c.args) > 1:
			return badUsage("Too many arguments (expected 1, got %d)", len(c.args))
		case *cas && *modifyIndex == 0:
			return badUsage("Cannot delete a key that does not exist. Provide a -modify-index greater than than 0.")
		case *cas && *recurse:
			return badUsage("Cannot specify both -cas and -recurse!")
		case *modifyIndex > 0 && !*cas:
			return badUsage("Cannot specify -modify-index without -cas!")
		case !*cas:
			c.warnOfIgnored("when it is 0", "modify-index")
		}
		key, query := c.args[0], url.Values{}
		if short, slash := strings.CutPrefix(key, "/"); slash {
			stored, err := c.isStored(key, *recurse)
			if err != nil {
				return fmt.Errorf("Error deleting key %s: %w", key, err)
			}
			if !stored { // as in getKeys
				key = short
			}
		}
		if *recurse {
			return c.deleteTree(key)
		}
		if *cas {
			query.Set("cas", strconv.FormatUint(*modifyIndex, 10))
		}
		out, err := c.api.Do(http.MethodDelete, kvPath(key), query, nil)
		if err != nil {
			return fmt.Errorf("Error deleting key %s: %w", key, err)
		}
		if string(bytes.TrimSpace(out)) != "true" {
			return fmt.Errorf("Error! Did not delete key %s: CAS failed", key)
		}
		c.ui.Output("Success! Deleted key: " + line(key))
		return nil
	}
}

// exported is a key in the format of kv export. Its value is in base64.
type exported struct {
	Key   string `json:"key"`
	Flags uint64 `json:"flags"`
	Value string `json:"value"`
	// ExactKey is a name that is not UTF-8, which JSON cannot hold. Key then has it percent-encoded, for Consul.
	ExactKey []byte `json:"key_base64,omitempty"`
	TTL      string `json:"ttl,omitempty"`
	// Consul Enterprise writes these. The agent decides about them.
	Namespace string `json:"namespace,omitempty"`
	Partition string `json:"partition,omitempty"`
}
