package command

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/url"
	"os"
	"strings"
	"unicode/utf8"

	"concord/agent/node/archive"
)

func kvExport(fs *flag.FlagSet) func(*call) error {
	file := fs.String("snapshot", "", "Read the keys from this snapshot file of Concord or Consul, without an agent.")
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
			return c.exportLive(prefix, at)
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

func (c *call) exportLive(prefix string, at moment) error {
	all := url.Values{"recurse": {""}}
	if err := c.readAt(at, prefix, true, all); err != nil {
		return err
	}
	p := c.progress("Reading the keys")
	defer p.end()
	body, err := c.followKeys(prefix, all)
	if err == nil || notFound(err) {
		c.warnOfHiddenKeys(prefix)
	}
	if notFound(err) {
		c.ui.Output("[]")
		return nil
	}
	if err != nil {
		return fmt.Errorf("Error querying Consul agent: %w", err)
	}
	defer body.Close()
	if err := c.exportKeys(json.NewDecoder(io.TeeReader(body, p))); err != nil {
		return fmt.Errorf("Error exporting KV data: the output is not complete: %w", err)
	}
	return nil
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
func (c *call) exportKeys(list *json.Decoder) error {
	if _, err := list.Token(); err != nil {
		return err
	}
	out := export{c: c}
	for list.More() {
		var found struct { // a pair whose value stays in base64
			Key, Value string
			Flags      uint64
		}
		if err := list.Decode(&found); err != nil {
			return err
		}
		if err := out.add(exported{Key: found.Key, Flags: found.Flags, Value: found.Value}); err != nil {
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
		e.ExactKey = []byte(e.Key)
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
		return x.add(exported{Key: e.Key, Flags: e.Flags, Value: base64.StdEncoding.EncodeToString(e.Value)})
	})
	if err != nil {
		return fmt.Errorf("Error reading snapshot: the output is not complete: %w", err)
	}
	return nil
}
