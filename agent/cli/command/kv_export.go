package command

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"
	"unicode/utf8"

	"concord/agent/internal/keyname"
	"concord/agent/node/archive"
)

func kvExport(fs *flag.FlagSet) func(*call) error {
	file := fs.String("snapshot", "", "Read the keys from this snapshot file of Concord or Consul, without an agent.")
	incomplete := fs.Bool("incomplete", false,
		"Export what can be read, although ACLs hide keys, the history lacks some, or the agent shows no TTLs.")
	var at moment
	fs.Var(&at, "at", atUsage)
	return func(c *call) error {
		if len(c.args) > 1 {
			return badUsage("Too many arguments (expected 1, got %d)", len(c.args))
		}
		prefix, offline, others := strings.Join(c.args, ""), false, []string(nil)
		fs.Visit(func(f *flag.Flag) {
			if f.Name == "snapshot" { // even an empty one: the live keys must not pass for those of a backup
				offline = true
			} else {
				others = append(others, "-"+f.Name)
			}
		})
		if !offline {
			return c.exportLive(prefix, at, *incomplete)
		}
		if at.given {
			return badUsage("Cannot specify both -at and -snapshot: a snapshot has no history")
		}
		if len(others) > 0 {
			c.ui.Warn("-snapshot asks no agent: ignoring " + strings.Join(others, ", "))
		}
		return c.exportSnapshot(*file, prefix)
	}
}

func (c *call) exportLive(prefix string, at moment, incomplete bool) error {
	all := url.Values{"recurse": {""}, "escaped": {""}}
	if !incomplete {
		all.Set("exact", "")
	}
	gaps, err := c.readAt(at, prefix, true, all)
	if err != nil {
		return err
	}
	p := c.progress("Reading the keys")
	defer p.end()
	body, err := c.followKeys(prefix, all)
	switch {
	case err == nil:
		defer body.Close()
		if !c.api.Escaped() && !c.isConsul() {
			gaps = append(gaps, "The agent runs an earlier release, which shows no TTLs. Upgrade it, or export from a "+
				"snapshot with -snapshot.")
		}
	case strings.Contains(err.Error(), "runs an earlier release"): // the API has only this text for it
		return fmt.Errorf("Error! Nothing was exported: %w\nTo export without TTLs, add -incomplete.", err)
	case !notFound(err):
		return fmt.Errorf("Error querying Consul agent: %w", err)
	}
	if text := c.hidden("keys", keysBelow(prefix)); text != "" {
		gaps = append(gaps, text)
	}
	if text := strings.Join(gaps, "\n"); text != "" && !incomplete {
		return fmt.Errorf("Error! Nothing was exported. %s\nTo export the rest, add -incomplete.", text)
	} else if text != "" {
		c.ui.Warn(text)
	}
	if notFound(err) {
		c.ui.Output("[]")
		return nil
	}
	if err := c.exportKeys(json.NewDecoder(io.TeeReader(body, p)), incomplete); err != nil {
		return fmt.Errorf("Error exporting KV data: the output is not complete: %w", err)
	}
	return nil
}

// isConsul tells whether the agent is one of Consul, whose keys have no TTLs. The route needs no permission.
func (c *call) isConsul() bool {
	_, err := c.api.Do(http.MethodGet, "/v1/agent/ready", nil, nil)
	return notFound(err)
}

// followKeys does the same as getKeys with all keys below a prefix, of which there may be many.
func (c *call) followKeys(prefix string, all url.Values) (io.ReadCloser, error) {
	body, err := c.api.Follow(context.Background(), kvPath(prefix), all)
	if short, slash := strings.CutPrefix(prefix, "/"); slash && notFound(err) {
		return c.api.Follow(context.Background(), kvPath(short), all)
	}
	return body, err
}

// exportKeys prints a list of keys while it reads it.
func (c *call) exportKeys(list *json.Decoder, incomplete bool) error {
	if _, err := list.Token(); err != nil {
		return err
	}
	out := export{c: c}
	for list.More() {
		var found struct { // a pair whose value stays in base64
			Key, Value, TTL string
			Flags           uint64
		}
		if err := list.Decode(&found); err != nil {
			return err
		}
		if !c.api.Escaped() && !incomplete && strings.ContainsRune(found.Key, utf8.RuneError) {
			return fmt.Errorf("the agent may have replaced bytes that are not UTF-8 in the name %q. Export from a "+
				"snapshot with -snapshot, or add -incomplete", found.Key)
		}
		e := exported{Key: c.listedName(found.Key), Flags: found.Flags, Value: found.Value, TTL: found.TTL}
		if err := out.add(e); err != nil {
			return err
		}
	}
	if _, err := list.Token(); err != nil {
		return err
	}
	out.end()
	return nil
}

// exportSnapshot prints the keys below a prefix in a file. As with an agent, /a means a if no key begins with /a.
func (c *call) exportSnapshot(path, prefix string) error {
	out := export{c: c}
	err := out.addSnapshot(path, prefix)
	if short, slash := strings.CutPrefix(prefix, "/"); slash && err == nil && out.keys == 0 {
		err = out.addSnapshot(path, short)
	}
	if err != nil {
		return err
	}
	if out.end(); out.keys == 0 {
		c.ui.Warn(fmt.Sprintf("The snapshot has no key that begins with %q", prefix))
	}
	return nil
}

// export prints the JSON of kv export in little memory. The last bracket tells that nothing is missing, and kv import
// writes nothing without it.
type export struct {
	c    *call
	text []byte // that is not printed yet
	keys int
}

// exportAtOnce is how much kv export prints at once, in bytes.
const exportAtOnce = 64 << 10

func (x *export) add(e exported) error {
	if !utf8.ValidString(e.Key) {
		e.ExactKey, e.Key = []byte(e.Key), keyname.Escape(e.Key)
	}
	p, err := json.MarshalIndent(e, "\t", "\t")
	if err != nil {
		return err
	}
	switch x.keys++; {
	case x.keys == 1:
		x.text = []byte("[\n")
	case len(x.text) > exportAtOnce:
		x.c.outputJSON(string(x.text) + ",")
		x.text = x.text[:0]
	default:
		x.text = append(x.text, ",\n"...)
	}
	x.text = append(append(x.text, '\t'), p...)
	return nil
}

func (x *export) end() {
	if x.keys == 0 {
		x.c.ui.Output("[]")
		return
	}
	x.c.outputJSON(string(x.text) + "\n]")
}

// addSnapshot adds the keys below a prefix in a file, and verifies the whole file.
func (x *export) addSnapshot(path, prefix string) error {
	f, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("Error opening snapshot file: %w", err)
	}
	defer f.Close()
	p := x.c.progress("Reading the snapshot")
	defer p.end()
	_, err = archive.Read(io.TeeReader(f, p), func(r archive.Record) error {
		e, err := r.Entry()
		switch {
		case e == nil || !strings.HasPrefix(e.Key, prefix):
			return nil
		case err != nil:
			return fmt.Errorf("key %q: %w", e.Key, err)
		}
		key := exported{Key: e.Key, Flags: e.Flags, Value: base64.StdEncoding.EncodeToString(e.Value)}
		if e.TTL != 0 {
			key.TTL = time.Duration(e.TTL).String()
		}
		return x.add(key)
	})
	if err != nil {
		return fmt.Errorf("Error reading snapshot: the output is not complete: %w", err)
	}
	return nil
}
