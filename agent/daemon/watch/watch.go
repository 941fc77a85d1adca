// Package watch follows a part of an agent's data and hands each new value to a handler. The agent does that for the
// watches in its configuration, and the command watch for one.
package watch

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// Watch says what to follow, and who hears of it.
type Watch struct {
	Kind string
	// Handler is nil if the parameters name none.
	Handler Handler

	given map[string]any
	path  string
	query url.Values
	token string
	// value makes the value of an answer. before is the index of the answer before, 0 at first.
	value func(body []byte, before uint64) (any, error)
}

// ErrNoType tells that the parameters do not say what to follow.
var ErrNoType = errors.New("Watch type must be specified")

// plans read the parameters of each type of watch (https://developer.hashicorp.com/consul/docs/automate/watch).
var plans = map[string]func(*parameters, *Watch){
	"key": func(p *parameters, w *Watch) {
		w.path, w.value = keyPath(p.needed("key", "Must specify a single key to watch")), onePair
	},
	"keyprefix": func(p *parameters, w *Watch) {
		w.path, w.value = keyPath(p.needed("prefix", "Must specify a single prefix to watch")), pairs
		w.query.Set("recurse", "")
	},
	"services": func(p *parameters, w *Watch) {
		w.path = "/v1/catalog/services"
		p.narrow(w)
	},
	"nodes": func(p *parameters, w *Watch) {
		w.path = "/v1/catalog/nodes"
		p.narrow(w)
	},
	"service": func(p *parameters, w *Watch) {
		w.path, w.value = "/v1/health/service/"+p.needed("service", "Must specify a single service to watch"), entries
		w.query["tag"] = p.texts("tag")
		if p.boolean("passingonly") {
			w.query.Set("passing", "1")
		}
		p.narrow(w)
	},
	"checks": func(p *parameters, w *Watch) {
		service, state := p.text("service"), p.text("state")
		w.path, w.value = "/v1/health/state/"+cmp.Or(state, "any"), checks
		if service != "" {
			w.path = "/v1/health/checks/" + service
		}
		if service != "" && state != "" {
			p.fail("Cannot specify service and state")
		}
		p.narrow(w)
	},
	"event": func(p *parameters, w *Watch) {
		w.path, w.value = "/v1/event/list", newEvents
		if name := p.text("name"); name != "" {
			w.query.Set("name", name)
		}
	},
	"agent_service": func(p *parameters, w *Watch) {
		id := p.text("service_id")
		if w.path = "/v1/agent/service/" + id; id == "" && len(p.rest) == 0 { // a misspelt one is told below
			p.fail("Must specify a single service ID to watch")
		}
	},
}

func keyPath(key string) string { return "/v1/kv/" + strings.TrimPrefix(key, "/") }

// New reads the parameters of a watch, under the names that they have in a configuration file.
func New(given map[string]any) (*Watch, error) {
	p := &parameters{rest: maps.Clone(given)}
	w := &Watch{Kind: p.text("type"), token: p.text("token"), given: given, query: url.Values{}, value: whole}
	if dc := p.text("datacenter"); dc != "" {
		w.query.Set("dc", dc)
	}
	if p.boolean("stale") {
		w.query.Set("stale", "")
	}
	w.Handler = p.handler()
	plan := plans[w.Kind]
	switch {
	case p.err != nil:
		return nil, p.err
	case w.Kind == "":
		return nil, ErrNoType
	case w.Kind == "connect_roots" || w.Kind == "connect_leaf":
		return nil, fmt.Errorf("Concord has no watches of type %s: use blocking queries of /v1/agent/connect/ca", w.Kind)
	case plan == nil:
		return nil, fmt.Errorf("Unsupported watch type: %s", w.Kind)
	}
	plan(p, w)
	if p.err == nil && len(p.rest) > 0 {
		p.fail("Invalid parameters: %v", slices.Sorted(maps.Keys(p.rest)))
	}
	return w, p.err
}

// Equal tells whether two watches have the same parameters.
func (w *Watch) Equal(other *Watch) bool { return reflect.DeepEqual(w.given, other.given) }

// parameters are what is left to read, and the first problem.
type parameters struct {
	rest map[string]any
	err  error
}

func (p *parameters) fail(format string, args ...any) {
	if p.err == nil {
		p.err = fmt.Errorf(format, args...)
	}
}

// take returns a parameter, which need not be there.
func take[T any](p *parameters, name, kind string) (v T) {
	given, ok := p.rest[name]
	if !ok {
		return v
	}
	delete(p.rest, name)
	v, ok = given.(T)
	if !ok {
		p.fail("Expecting %s to be %s", name, kind)
	}
	return v
}

func (p *parameters) text(name string) string { return take[string](p, name, "a string") }

func (p *parameters) needed(name, problem string) string {
	v := p.text(name)
	if v == "" {
		p.fail("%s", problem)
	}
	return v
}

// boolean also reads texts, which Consul accepts here.
func (p *parameters) boolean(name string) bool {
	if text, ok := p.rest[name].(string); ok {
		v, err := strconv.ParseBool(text)
		if err != nil {
			p.fail("Failed to parse %s flag: %w", name, err)
		}
		p.rest[name] = v
	}
	return take[bool](p, name, "a boolean")
}

// texts reads a string, or a list of them.
func (p *parameters) texts(name string) (out []string) {
	switch v := p.rest[name].(type) {
	case string:
		out = []string{v}
	case []string:
		out = v
	case []any:
		for _, one := range v {
			text, ok := one.(string)
			if !ok {
				p.fail("Expecting %s to be a list of strings", name)
			}
			out = append(out, text)
		}
	case nil:
	default:
		p.fail("Expecting %s to be a string or a list of strings", name)
	}
	delete(p.rest, name)
	return out
}

// narrow takes the expression that selects a part of a list.
func (p *parameters) narrow(w *Watch) {
	if filter := p.text("filter"); filter != "" {
		w.query.Set("filter", filter)
	}
}
