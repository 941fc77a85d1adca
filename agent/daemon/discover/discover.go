// Package discover finds the members that an agent should join. A line of retry_join may name a provider of their
// addresses, with its arguments, as in Consul:
//
//	provider=dns name=_consul._tcp.example.com
package discover

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"concord/transport/network"
)

// maxAddresses bounds what a provider may answer. The first members that an agent reaches tell it of all others.
const maxAddresses = 1024

// provider finds addresses, each a host with an optional port. It checks its arguments without asking anybody.
type provider struct {
	args  []string // the names that it takes
	any   bool     // it takes others, too
	need  string   // the one that must be given
	check func(arguments) error
	find  func(context.Context, network.Network, arguments) ([]string, error)
}

var providers = map[string]provider{
	"dns":  {args: []string{"name", "type", "port", "resolver"}, need: "name", check: checkDNS, find: fromDNS},
	"file": {args: []string{"path"}, need: "path", find: fromFile},
	"k8s": {args: []string{"kubeconfig", "namespace", "label_selector", "field_selector", "host_network"},
		find: fromKubernetes},
}

// Add makes a provider known, which checks its arguments itself. It does not replace one that is there. A program calls
// it before anything else.
func Add(name string, find func(args map[string]string) ([]string, error)) {
	if _, known := providers[name]; !known {
		providers[name] = provider{any: true,
			find: func(_ context.Context, _ network.Network, args arguments) ([]string, error) { return find(args) }}
	}
}

// arguments are those of a provider, by name.
type arguments map[string]string

// Is tells whether a line of retry_join names a provider instead of an address.
func Is(line string) bool { return strings.Contains(line, "provider=") }

// Providers are the names of all providers.
func Providers() []string { return slices.Sorted(maps.Keys(providers)) }

// Check tells what is wrong with a line that names a provider. The error has no argument's value, since there may be
// credentials.
func Check(line string) error {
	_, _, err := parse(line)
	return err
}

// Warning tells what may surprise the writer of a valid line; empty: nothing.
func Warning(line string) string {
	if args, _ := split(line); args["provider"] == "k8s" && args["namespace"] == "" {
		return "provider=k8s without a namespace finds only pods in the namespace default: add namespace=NAME"
	}
	return ""
}

// Addresses returns the addresses that a line stands for now. An error beside addresses tells what is left out.
func Addresses(ctx context.Context, n network.Network, line string) ([]string, error) {
	p, args, err := parse(line)
	if err != nil {
		return nil, err
	}
	found, err := p.find(ctx, n, args)
	if err == nil && len(found) == 0 {
		err = errors.New("no addresses found")
	}
	if err != nil {
		err = fmt.Errorf("provider=%s: %w", args["provider"], err)
	}
	return found[:min(len(found), maxAddresses)], err
}

// parse reads a line such as provider=k8s label_selector="app=consul,component=server".
func parse(line string) (provider, arguments, error) {
	args, err := split(line)
	if err != nil {
		return provider{}, nil, err
	}
	name := args["provider"]
	p, ok := providers[name]
	if !ok {
		return p, nil, fmt.Errorf("unknown provider %s: the providers are %s; for cloud providers, "+
			"build with 'go build -C cmd/concord-cloud'", name, strings.Join(Providers(), ", "))
	}
	for arg := range args {
		if arg != "provider" && !p.any && !slices.Contains(p.args, arg) {
			return p, nil, fmt.Errorf("provider=%s does not take %q: it takes %s", name, arg, strings.Join(p.args, ", "))
		}
	}
	if p.need != "" && args[p.need] == "" {
		return p, nil, fmt.Errorf("provider=%s needs %s", name, p.need)
	}
	if p.check != nil {
		err = p.check(args)
	}
	return p, args, err
}

var errQuote = errors.New("a quotation mark is not closed")

// split reads arguments. A value with blanks is in quotation marks, within which a backslash stands before a mark.
func split(line string) (arguments, error) {
	args := arguments{}
	for line = strings.TrimSpace(line); line != ""; line = strings.TrimSpace(line) {
		name, rest, ok := strings.Cut(line, "=")
		if !ok || name == "" || strings.ContainsAny(name, " \t\"") {
			return nil, errors.New("arguments are written as name=value")
		}
		value := rest
		if strings.HasPrefix(rest, `"`) {
			var err error
			if value, line, err = quoted(rest[1:]); err != nil {
				return nil, err
			}
		} else {
			end := strings.IndexAny(rest, " \t")
			if end < 0 {
				end = len(rest)
			}
			value, line = rest[:end], rest[end:]
		}
		if _, twice := args[name]; twice {
			return nil, fmt.Errorf("%q is given twice", name)
		}
		args[name] = value
	}
	return args, nil
}

// quoted returns the text up to the closing mark, and what follows it.
func quoted(text string) (value, rest string, err error) {
	var b strings.Builder
	for i := 0; i < len(text); i++ {
		switch {
		case text[i] == '"':
			return b.String(), text[i+1:], nil
		case text[i] == '\\' && i+1 < len(text):
			i++
		}
		b.WriteByte(text[i])
	}
	return "", "", errQuote
}
