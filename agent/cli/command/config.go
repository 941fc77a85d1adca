package command

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"concord/catalog/entry"
	"concord/catalog/entry/entrytext"
)

// configVerbs: https://developer.hashicorp.com/consul/commands/config
var configVerbs = []verb{
	{name: "config write", usage: "[options] FILE", synopsis: "Creates or updates a config entry", checks: true,
		about:   "Writes a config entry from a file in HCL or JSON, or from standard input with -.",
		example: "config write web.hcl", setup: writeConfig},
	{name: "config read", usage: "[options]", synopsis: "Shows a config entry", lenient: true,
		about:   "Prints a config entry as JSON, in the format that config write accepts.",
		example: "config read -kind=service-defaults -name=web", setup: readConfig},
	{name: "config list", usage: "[options]", synopsis: "Lists the config entries of a kind", lenient: true,
		about:   "Prints the names of the config entries of a kind.",
		example: "config list -kind=service-defaults", setup: listConfig},
	{name: "config delete", usage: "[options]", synopsis: "Deletes a config entry", lenient: true,
		about:   "Deletes a config entry. This fails if other entries depend on it.",
		example: "config delete -kind=service-defaults -name=web", setup: deleteConfig},
}

// condition are the flags of a write that only takes place if nothing else has changed the entry.
type condition struct {
	cas   bool
	index uint64
}

func (f *condition) flags(fs *flag.FlagSet, indexHelp string) {
	fs.BoolVar(&f.cas, "cas", false, "Check-and-set: apply only if the entry's ModifyIndex equals -modify-index.")
	fs.Uint64Var(&f.index, "modify-index", 0, indexHelp)
}

func (f *condition) query() url.Values {
	if !f.cas {
		return nil
	}
	return url.Values{"cas": {strconv.FormatUint(f.index, 10)}}
}

func writeConfig(fs *flag.FlagSet) func(*call) error {
	var f condition
	f.flags(fs, "With -cas: the expected ModifyIndex.")
	return func(c *call) error {
		if len(c.args) != 1 {
			return errors.New("Must provide exactly one positional argument to specify the config entry to write")
		}
		if err := c.needs("modify-index", "cas"); err != nil {
			return err
		}
		e, err := readEntry(c, c.args[0])
		if err != nil {
			return err
		}
		name := e.ID().Kind + "/" + entry.Name(e)
		reportHistory := c.watchEntry(e.ID().Kind)
		done, err := c.api.Do(http.MethodPut, "/v1/config", f.query(), e)
		if err != nil {
			return fmt.Errorf("Error writing config entry %s: %w%s", name, err, c.obstacles(e, err))
		}
		if strings.TrimSpace(string(done)) != "true" {
			return fmt.Errorf("Config entry not updated: %s", name)
		}
		c.ui.Output("Config entry written: " + name)
		for _, warning := range entry.Warnings(e) {
			c.ui.Warn("Warning: " + warning)
		}
		reportHistory()
		c.warnOfRecordedSecrets(e)
		return nil
	}
}

// readEntry reads an entry from a file, or from standard input.
func readEntry(c *call, file string) (entry.Entry, error) {
	text, err := c.document(file)
	if err != nil {
		return nil, fmt.Errorf("Failed to load data: %w", err)
	}
	e, err := entrytext.HCL(text)
	if err != nil {
		return nil, fmt.Errorf("Failed to decode config entry input: %w", in(file, err))
	}
	return e, nil
}

// entryFlags name an entry.
type entryFlags struct{ kind, name string }

func (f *entryFlags) flags(fs *flag.FlagSet, named bool) {
	fs.StringVar(&f.kind, "kind", "", "The kind of the config entry.")
	if named {
		fs.StringVar(&f.name, "name", "", "The name of the config entry.")
	}
}

func (f *entryFlags) check(named bool) error {
	if f.kind == "" {
		return errors.New("Must specify the -kind parameter")
	}
	if named && f.name == "" {
		return errors.New("Must specify the -name parameter")
	}
	return nil
}

func (f *entryFlags) path() string { return "/v1/config/" + f.kind + "/" + f.name }

func readConfig(fs *flag.FlagSet) func(*call) error {
	var f entryFlags
	f.flags(fs, true)
	return func(c *call) error {
		if err := f.check(true); err != nil {
			return err
		}
		var e map[string]json.RawMessage
		if err := c.api.Get(f.path(), nil, &e); err != nil {
			return fmt.Errorf("Error reading config entry %s/%s: %w", f.kind, f.name, err)
		}
		delete(e, "Hash") // which config write does not need, and other programs cannot read
		return (&output{format: "json"}).print(c, e, "")
	}
}

func listConfig(fs *flag.FlagSet) func(*call) error {
	var f entryFlags
	f.flags(fs, false)
	filter := fs.String("filter", "", "List only entries that match this filter expression.")
	return func(c *call) error {
		if err := f.check(false); err != nil {
			return err
		}
		var query url.Values
		if *filter != "" {
			query = url.Values{"filter": {*filter}}
		}
		var all []entry.Head
		if err := c.api.Get("/v1/config/"+f.kind, query, &all); err != nil {
			return fmt.Errorf("Error listing config entries for kind %q: %w", f.kind, err)
		}
		if k, err := entry.Find(f.kind); err == nil && k.Read != "" {
			c.warnOfHidden("config entries", scope{kind: k.Read})
		}
		for _, e := range all {
			c.ui.Output(line(entry.Name(&e)))
		}
		return nil
	}
}

func deleteConfig(fs *flag.FlagSet) func(*call) error {
	var f entryFlags
	var only condition
	f.flags(fs, true)
	only.flags(fs, "The expected ModifyIndex. It implies -cas, unless it is 0.")
	file := fs.String("filename", "", "File with the config entry, instead of -kind and -name.")
	return func(c *call) error {
		if *file != "" && (f.kind != "" || f.name != "") {
			return errors.New("-filename cannot be combined with -kind or -name")
		} else if *file != "" {
			e, err := readEntry(c, *file)
			if err != nil {
				return err
			}
			f = entryFlags{e.ID().Kind, entry.Name(e)}
		}
		if err := f.check(true); err != nil {
			return err
		}
		if only.cas && only.index == 0 {
			return errors.New("Must specify a -modify-index greater than 0 with -cas")
		}
		if only.cas = only.cas || only.index > 0; !only.cas {
			c.warnOfIgnored("when it is 0", "modify-index")
		}
		reportHistory := c.watchEntry(f.kind)
		done, err := c.api.Do(http.MethodDelete, f.path(), only.query(), nil)
		if err != nil {
			return fmt.Errorf("Error deleting config entry %s/%s: %w", f.kind, f.name, err)
		}
		if strings.TrimSpace(string(done)) == "false" {
			return fmt.Errorf("Config entry not deleted: %s/%s", f.kind, f.name)
		}
		c.ui.Output(fmt.Sprintf("Config entry deleted: %s/%s", f.kind, f.name))
		reportHistory()
		return nil
	}
}
