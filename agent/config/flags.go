package config

import (
	"flag"
	"fmt"
	"io"
	"strconv"
	"strings"
)

// options are the flags that are no configuration keys.
type options struct {
	dev    bool
	files  []string
	format string
	hcl    []string
}

// list is a flag that may be given more than once.
type list []string

func (l *list) String() string     { return strings.Join(*l, ",") }
func (l *list) Set(v string) error { *l = append(*l, v); return nil }

// number is a flag with a whole number.
type number string

func (n *number) String() string { return string(*n) }
func (n *number) Set(v string) error {
	_, err := strconv.Atoi(v)
	*n = number(v)
	return err
}

// flagSet returns the flags of the agent. Their values go to the returned source once they are parsed.
func flagSet(o *options) (*flag.FlagSet, func() source) {
	fs := flag.NewFlagSet("agent", flag.ContinueOnError)
	fs.SetOutput(io.Discard)
	fs.BoolVar(&o.dev, "dev", false, "Run an in-memory server for development. Nothing is persisted.")
	fs.Var((*list)(&o.files), "config-file", "Configuration file, in JSON or HCL. Can be repeated.")
	fs.Var((*list)(&o.files), "config-dir", "Directory whose .json and .hcl files are read. Can be repeated.")
	fs.StringVar(&o.format, "config-format", "",
		"Format of all configuration files, whatever their extension: json or hcl.")
	fs.Var((*list)(&o.hcl), "hcl", "Configuration fragment in HCL. Can be repeated.")
	repeated := map[string]*list{}
	for _, name := range names {
		k := keys[name]
		if k.flag == "" {
			continue
		}
		switch k.written().(type) {
		case *bool:
			fs.Bool(k.flag, false, k.help)
		case *int:
			fs.Var(new(number), k.flag, k.help)
		case *[]string, *map[string]string:
			repeated[name] = new(list)
			fs.Var(repeated[name], k.flag, k.help+" Can be repeated.")
		default:
			fs.String(k.flag, "", k.help)
		}
	}
	return fs, func() source { return collect(fs, repeated) }
}

// collect makes a source of the given flags.
func collect(fs *flag.FlagSet, repeated map[string]*list) source {
	out := source{name: "flags", values: map[string]any{}}
	given := map[string]string{}
	fs.Visit(func(f *flag.Flag) { given[f.Name] = f.Value.String() })
	for _, name := range names {
		k := keys[name]
		text, ok := given[k.flag]
		if !ok {
			continue
		}
		var v any = text
		switch k.written().(type) {
		case *bool:
			v = text == "true"
		case *int:
			v, _ = strconv.Atoi(text) // the flag was parsed as a number
		case *[]string:
			var all []any
			for _, text := range *repeated[name] {
				all = append(all, text)
			}
			v = all
		case *map[string]string:
			pairs := map[string]any{}
			for _, pair := range *repeated[name] {
				k, v, _ := strings.Cut(pair, ":")
				pairs[k] = v
			}
			v = pairs
		}
		put(out.values, name, v)
	}
	return out
}

// split puts the lists of a source into one of their own.
func (s source) split() (lists, rest source) {
	lists, rest = source{name: s.name, values: map[string]any{}}, source{name: s.name, values: map[string]any{}}
	for _, name := range names {
		v := find(s.values, name)
		if _, isList := v.([]any); isList {
			put(lists.values, name, v)
		} else if v != nil && keys[name].to != nil {
			put(rest.values, name, v)
		}
	}
	return flagSource(lists.values), flagSource(rest.values)
}

// remove takes out the value under a path.
func remove(values map[string]any, path string) {
	if outer, inner, nested := strings.Cut(path, "."); nested {
		m, _ := values[outer].(map[string]any)
		remove(m, inner)
		return
	}
	delete(values, path)
}

// put sets a value under a path.
func put(values map[string]any, path string, v any) {
	if outer, inner, nested := strings.Cut(path, "."); nested {
		m, _ := values[outer].(map[string]any)
		if m == nil {
			m = map[string]any{}
			values[outer] = m
		}
		put(m, inner, v)
		return
	}
	values[path] = v
}

// Flags are the agent's flags, for completion.
func Flags() *flag.FlagSet {
	fs, _ := flagSet(new(options))
	return fs
}

// FlagHelp describes the agent's flags.
func FlagHelp() string {
	more := map[string]string{}
	for _, k := range keys {
		switch {
		case k.flag == "":
		case k.standing == unserved || k.standing == refused:
			more[k.flag] = " Not supported."
		case k.defaults() != "":
			more[k.flag] = " (default " + k.defaults() + ")"
		}
	}
	var b strings.Builder
	Flags().VisitAll(func(f *flag.Flag) { fmt.Fprintf(&b, "  -%s\n     %s%s\n", f.Name, f.Usage, more[f.Name]) })
	return b.String()
}
