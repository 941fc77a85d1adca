package command

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"concord/catalog"
)

// aclVerb is a verb of the ACL system. arguments are those of its example.
func aclVerb(name, synopsis, about, arguments string, setup func(*flag.FlagSet) func(*call) error) verb {
	name = "acl " + name
	return verb{name: name, usage: "[options]", synopsis: synopsis, about: about, lenient: true, setup: setup,
		example: strings.TrimSpace(name + " " + arguments)}
}

// resource is a kind of records of the ACL system, with all that its verbs do not have in common.
type resource[T any] struct {
	kind, all string                                          // in paths of the API: one record, and the list
	print     func(*output, *call, *T) error                  // shows one record
	row       func(*output, *T) string                        // one of a list, for people
	between   string                                          // two rows
	order     func(a, b *T) int                               // of a list; nil: that of the servers
	pick      func(*flag.FlagSet) func(*call) (string, error) // chooses the record to delete, by flags
}

func (r *resource[T]) noun() string { return strings.ReplaceAll(r.kind, "-", " ") }

// title is the noun at the beginning of a sentence.
func (r *resource[T]) title() string { return strings.ToUpper(r.kind[:1]) + r.noun()[1:] }

func (r *resource[T]) path(id string) string { return "/v1/acl/" + r.kind + "/" + id }

// create writes a new record, and shows it.
func (r *resource[T]) create(c *call, o *output, in any) error {
	written, err := send[T](c, "/v1/acl/"+r.kind, in)
	if err != nil {
		return fmt.Errorf("Failed to create new %s: %w", r.noun(), err)
	}
	if err := o.check(); err != nil {
		return err
	}
	return r.print(o, c, written)
}

// update writes a record that there is, and shows it.
func (r *resource[T]) update(c *call, o *output, id string, in any) error {
	written, err := send[T](c, r.path(id), in)
	if err != nil {
		return fmt.Errorf("Error updating %s %q: %w", r.noun(), id, err)
	}
	return r.print(o, c, written)
}

// current reads the record that an update changes.
func (r *resource[T]) current(c *call, id string) (*T, error) {
	t := new(T)
	if err := c.api.Get(r.path(id), nil, t); err != nil {
		return nil, fmt.Errorf("Error when retrieving current %s: %w", r.noun(), err)
	}
	return t, nil
}

// find reads the record at a path by its ID or name. doing begins the error if that is not possible.
func (r *resource[T]) find(c *call, doing, path, by, value string) (*T, error) {
	t := new(T)
	err := c.api.Get(r.path(path), nil, t)
	if notFound(err) {
		return nil, fmt.Errorf("%s not found with %s %q", r.title(), by, value)
	}
	if err != nil {
		return nil, fmt.Errorf("Error %s %s %q: %w", doing, r.noun(), value, err)
	}
	return t, nil
}

// list is the setup of a verb that shows all records.
func (r *resource[T]) list(fs *flag.FlagSet) func(*call) error { return r.listBy(fs, nil) }

// listBy shows those that a query selects.
func (r *resource[T]) listBy(fs *flag.FlagSet, query url.Values) func(*call) error {
	var o output
	o.flags(fs)
	return func(c *call) error {
		if err := o.check(); err != nil {
			return err
		}
		all := []*T{}
		if err := c.api.Get("/v1/acl/"+r.all, query, &all); err != nil {
			return fmt.Errorf("Failed to retrieve the %s list: %w", r.noun(), err)
		}
		return r.printAll(c, &o, all)
	}
}

func (r *resource[T]) printAll(c *call, o *output, all []*T) error {
	if c.api.Filtered() {
		c.ui.Warn("ACLs hide some of the primary datacenter's records: use a global token to list them.")
	}
	if r.order != nil {
		slices.SortFunc(all, r.order)
	}
	rows := make([]string, len(all))
	for i, t := range all {
		rows[i] = r.row(o, t)
	}
	return o.print(c, all, strings.Join(rows, r.between))
}

// remove is the setup of a verb that deletes a record.
func (r *resource[T]) remove(fs *flag.FlagSet) func(*call) error {
	pick := r.pick(fs)
	return func(c *call) error {
		c.readCurrent()
		id, err := pick(c)
		if err != nil {
			return err
		}
		if _, err := c.api.Do(http.MethodDelete, r.path(id), nil, nil); err != nil {
			return fmt.Errorf("Error deleting %s %q: %w", r.noun(), id, err)
		}
		c.ui.Output(fmt.Sprintf("%s %q deleted successfully", r.title(), id))
		return nil
	}
}

// output says how to print records of the ACL system.
type output struct {
	format string
	meta   bool
}

func (o *output) flags(fs *flag.FlagSet) {
	fs.StringVar(&o.format, "format", "pretty", "Output format: pretty or json.")
	fs.BoolVar(&o.meta, "meta", false, "Also show the create and modify indexes.")
}

func (o *output) check() error {
	if o.format != "pretty" && o.format != "json" {
		return fmt.Errorf("Unknown format: %s", o.format)
	}
	return nil
}

// print shows a value as JSON, or the text for people.
func (o *output) print(c *call, v any, pretty string) error {
	if o.format != "json" {
		if pretty != "" {
			c.ui.Output(pretty)
		}
		return nil
	}
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	e.SetIndent("", "    ")
	if err := e.Encode(v); err != nil {
		return err
	}
	c.outputJSON(strings.TrimSuffix(b.String(), "\n"))
	return nil
}

// lines are rows of a name and a value, by turns. A question mark before the name leaves out a row without a value.
func lines(indent string, width int, cells ...string) string {
	var b strings.Builder
	for row := range slices.Chunk(cells, 2) {
		name, optional := strings.CutPrefix(row[0], "?")
		if !optional || row[1] != "" {
			fmt.Fprintf(&b, "%s%-*s%s\n", indent, width, line(name)+":", line(row[1]))
		}
	}
	return b.String()
}

// indexes are the rows about changes.
func (o *output) indexes(indent string, width int, i catalog.RaftIndex) string {
	if !o.meta {
		return ""
	}
	return lines(indent, width, "Create Index", fmt.Sprint(i.CreateIndex), "Modify Index", fmt.Sprint(i.ModifyIndex))
}

// unset is the error of a verb without a flag that it needs.
func unset(text string) error { return &usageError{text: text, help: true} }

// replace puts texts into their places, without those that are empty.
func replace(texts map[*string]string) {
	for to, text := range texts {
		if text != "" {
			*to = text
		}
	}
}
