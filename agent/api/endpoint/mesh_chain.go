package endpoint

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"concord/catalog"
	"concord/catalog/entry"
	"concord/internal/text/spelling"
)

// readChain reports how connections to a service find an instance.
func readChain(q *request) (any, error) { return q.chain(&catalog.ChainQuery{}) }

// tryChain does the same for a client that says what it wants in place of what the entries say.
func tryChain(q *request) (any, error) {
	what := &catalog.ChainQuery{}
	if err := q.overrides(what); err != nil {
		return nil, err
	}
	return q.chain(what)
}

func (q *request) chain(what *catalog.ChainQuery) (any, error) {
	if q.Arg == "" {
		return nil, BadRequest("Missing service name")
	}
	what.Service, what.Datacenter = q.Arg, cmp.Or(q.Params.Get("compile-dc"), q.call.Datacenter())
	q.call.Cacheable = true
	v, err := q.call.Read(what)
	if err != nil {
		return nil, err
	}
	chain := v.(*catalog.CompiledChain)
	if chain.Err != "" {
		return nil, &userError{chain.Err}
	}
	return struct{ Chain json.RawMessage }{json.RawMessage(entry.Shown(chain.Text))}, nil
}

// overrides reads the body. As in Consul, names may be in any case, and unknown ones say nothing.
func (q *request) overrides(what *catalog.ChainQuery) error {
	p, err := q.jsonBody(MaxBody)
	if err != nil {
		return err
	}
	var all map[string]any
	if err := json.NewDecoder(bytes.NewReader(p)).Decode(&all); err != nil {
		return BadRequest("Request decoding failed: %v", err)
	}
	for name, value := range all {
		err = nil
		switch spelling.Key(name) {
		case "overrideprotocol":
			what.Protocol, err = parseText(value)
		case "overrideconnecttimeout":
			what.ConnectTimeout, err = parseDuration(value)
		case "overridemeshgateway":
			fields, _ := value.(map[string]any)
			for name, mode := range fields {
				if strings.EqualFold(name, "mode") {
					what.MeshGateway, err = parseText(mode)
				}
			}
			if !slices.Contains([]string{"", "none", "local", "remote"}, what.MeshGateway) {
				return BadRequest("Invalid OverrideMeshGateway.Mode parameter")
			}
		}
		if err != nil {
			return BadRequest("Request decoding failed: '%s' %v", name, err)
		}
	}
	return nil
}

func parseText(v any) (string, error) {
	s, ok := v.(string)
	if !ok && v != nil {
		return "", errors.New("must be a string")
	}
	return s, nil
}

// parseDuration reads a duration: "5s", or a number of nanoseconds.
func parseDuration(v any) (time.Duration, error) {
	switch v := v.(type) {
	case nil:
		return 0, nil
	case float64:
		return time.Duration(v), nil
	case string:
		return time.ParseDuration(v)
	}
	return 0, errors.New(`must be a duration such as "5s"`)
}
