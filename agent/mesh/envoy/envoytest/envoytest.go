// Package envoytest compares what an Envoy is sent with what Consul sent it in recorded scenarios
// (agent/test/conformance/recorded/xds).
package envoytest

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

// Scenario is a recorded file.
type Scenario struct {
	About    string    `json:"about"`
	Requests []Request `json:"requests"`        // what was registered and written before
	Flags    []string  `json:"flags,omitempty"` // further ones of connect envoy
	// Bootstrap is the first configuration of the Envoy, Dump what it had after a while.
	Bootstrap map[string]any `json:"bootstrap"`
	Dump      Dump           `json:"xds"`
}

// Dump is what an Envoy shows of its configuration.
type Dump struct {
	Active    []cluster `json:"dynamic_active_clusters,omitempty"`
	Warming   []cluster `json:"dynamic_warming_clusters,omitempty"`
	Endpoints []struct {
		Config map[string]any `json:"endpoint_config"`
	} `json:"dynamic_endpoint_configs,omitempty"`
	Listeners []struct {
		Active  listener `json:"active_state,omitzero"`
		Warming listener `json:"warming_state,omitzero"`
		Failed  struct {
			Listener map[string]any `json:"failed_configuration"`
		} `json:"error_state,omitzero"`
	} `json:"dynamic_listeners,omitempty"`
	Routes []struct {
		Config map[string]any `json:"route_config"`
	} `json:"dynamic_route_configs,omitempty"`
}

type cluster struct {
	Cluster map[string]any `json:"cluster"`
}

type listener struct {
	Listener map[string]any `json:"listener"`
}

// Resources are those of one proxy by type and name, as JSON that can be compared.
type Resources map[string]map[string]any

// Request is one to an agent.
type Request struct {
	Request string          `json:"request"` // the method and path
	Body    json.RawMessage `json:"body,omitempty"`
}

// Load reads a file.
func Load(path string) (*Scenario, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	s := &Scenario{}
	return s, json.Unmarshal(text, s)
}

var certificate = regexp.MustCompile(`"-----BEGIN CERTIFICATE[^"]*"`)

// Save writes the scenario with what an Envoy has got in it, but without certificates and IDs.
func (s *Scenario) Save(path string, bootstrap map[string]any, d *Dump) error {
	s.Bootstrap, s.Dump = withTagNames(bootstrap), *d
	text, err := json.MarshalIndent(s, "", " ")
	if err != nil {
		return err
	}
	text = uuid.ReplaceAllLiteral(certificate.ReplaceAllLiteral(text, []byte(`"$pem:CERTIFICATE"`)), []byte("$uuid1"))
	return os.WriteFile(path, append(text, '\n'), 0o644)
}

// Resources are those that Envoy has.
func (d *Dump) Resources() Resources {
	out := Resources{}
	add := func(kind, name string, m map[string]any) {
		if m == nil {
			return
		}
		if out[kind] == nil {
			out[kind] = map[string]any{}
		}
		delete(m, "@type")
		title, _ := m[name].(string)
		out[kind][plain(title)] = tidy(m)
	}
	discovered := map[any]bool{}
	for _, c := range slices.Concat(d.Active, d.Warming) {
		add("Cluster", "name", c.Cluster)
		discovered[c.Cluster["name"]] = c.Cluster["type"] == "EDS"
	}
	for _, e := range d.Endpoints {
		if discovered[e.Config["cluster_name"]] { // the others are those of the clusters themselves
			add("ClusterLoadAssignment", "cluster_name", e.Config)
		}
	}
	for _, l := range d.Listeners {
		add("Listener", "name", l.Failed.Listener)
		add("Listener", "name", l.Active.Listener)
		add("Listener", "name", l.Warming.Listener)
	}
	for _, r := range d.Routes {
		add("RouteConfiguration", "name", r.Config)
	}
	return out
}

// Sent are resources that an Envoy would be sent.
func Sent(all map[string]map[string]proto.Message) (out Resources, err error) {
	out = Resources{}
	for url, byName := range all {
		kind := url[strings.LastIndexByte(url, '.')+1:]
		out[kind] = map[string]any{}
		for name, m := range byName {
			if out[kind][plain(name)], err = fieldsOf(m); err != nil {
				return nil, err
			}
		}
	}
	return out, nil
}

// Difference is a resource that is another one now, or that is only there on one side.
type Difference struct {
	Type, Name string
	Lines      []string // each has the place in the resource, the recorded value and the present one
}

// Compare returns what differs, and how many resources there are on either side.
func Compare(then, now Resources) (list []Difference, all int) {
	kinds := maps.Clone(now)
	maps.Copy(kinds, then)
	for _, kind := range slices.Sorted(maps.Keys(kinds)) {
		names := map[string]any{}
		maps.Copy(names, then[kind])
		maps.Copy(names, now[kind])
		all += len(names)
		for _, name := range slices.Sorted(maps.Keys(names)) {
			d := Difference{Type: kind, Name: name}
			d.compare("", then[kind][name], now[kind][name])
			if len(d.Lines) > 0 {
				list = append(list, d)
			}
		}
	}
	return list, all
}

func fieldsOf(m proto.Message) (any, error) {
	text, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(m)
	if err != nil {
		return nil, err
	}
	var fields map[string]any
	err = json.Unmarshal(text, &fields)
	return tidy(fields), err
}

// Known are the differences that are there on purpose, with the reason of each.
type Known []known

type known struct{ file, kind, name, reason string }

// LoadKnown reads a list of them. Each line has the file of the scenario, the type, the name and the reason.
func LoadKnown(path string) (list Known, err error) {
	text, err := os.ReadFile(path)
	for line := range strings.Lines(string(text)) {
		if part := strings.SplitN(strings.TrimSpace(line), " ", 4); len(part) == 4 && part[0][0] != '#' {
			list = append(list, known{part[0], part[1], part[2], part[3]})
		}
	}
	return list, err
}

// Reason tells why a resource differs; empty: nobody knows.
func (k Known) Reason(file string, d *Difference) string {
	fits := func(want, is string) bool { return want == "*" || want == is }
	for _, l := range k {
		name, fields, _ := strings.Cut(l.name, "@")
		inField := regexp.MustCompile(`^[^ ]*(` + fields + `):`).MatchString
		if l.file == file && fits(l.kind, d.Type) && fits(name, d.Name) &&
			(fields == "" || !slices.ContainsFunc(d.Lines, func(line string) bool { return !inField(line) })) {
			return l.reason
		}
	}
	return ""
}

// noise is what Envoy adds to endpoints when it shows them.
var noise = map[string]any{"locality": map[string]any{}, "health_check_config": map[string]any{},
	"policy": map[string]any{"overprovisioning_factor": 140.0}}

var uuid = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}`)

// anyService is what only Concord asks of callers: Consul also lets in agents, and other trust domains.
var anyService = regexp.MustCompile(`\^spiffe://\(\?i:[^)]+\)` + regexp.QuoteMeta("/ns/default/dc/[^/]+/svc/[^/]+$"))

var anyCase = regexp.MustCompile(`/svc/\(\?i:([^)]*)\)\$`)

// plain replaces what is another one in each run.
func plain(text string) string {
	if strings.HasPrefix(text, "-----BEGIN") {
		return "$pem:CERTIFICATE"
	}
	text = uuid.ReplaceAllString(text, "$$uuid1")
	// The patterns of the recorded Consul did not escape the trust domain yet, and take capitals for other letters.
	text = strings.ReplaceAll(text, `$uuid1\.`, "$uuid1.")
	text = strings.ReplaceAll(text, "spiffe://(?i:$uuid1.consul)", "spiffe://$uuid1.consul")
	return anyCase.ReplaceAllString(text, "/svc/$1$$")
}

// tidy makes values comparable.
func tidy(v any) any {
	switch v := v.(type) {
	case map[string]any:
		out := map[string]any{}
		for key, value := range v {
			switch {
			case noise[key] != nil && reflect.DeepEqual(value, noise[key]):
			case key == "load_balancing_weight" && value == 0.0:
			case key == "match_typed_subject_alt_names" && anyService.MatchString(fmt.Sprint(value)):
			case key == "forward_client_cert_details" && value == "APPEND_FORWARD": // Consul lets callers add to it
				out[key] = "SANITIZE_SET"
			case key == "request_headers_to_remove" && fmt.Sprint(value) == "[x-forwarded-client-cert]": // and then drops it
			case key == "routes":
				routes, _ := value.([]any)
				out[key] = tidy(slices.DeleteFunc(slices.Clone(routes), confines))
			case key == "filter_chains": // in any order
				chains, _ := tidy(value).([]any)
				match := func(chain any) string { return fmt.Sprint(chain.(map[string]any)["filter_chain_match"]) }
				slices.SortStableFunc(chains, func(a, b any) int { return strings.Compare(match(a), match(b)) })
				out[key] = chains
			case key == "private_key":
				out[key] = "[redacted]"
			case key == "domains": // in any order
				out[key] = sorted(value)
			default:
				out[key] = tidy(value)
			}
		}
		return out
	case []any:
		out := make([]any, len(v))
		for i, value := range v {
			out[i] = tidy(value)
		}
		return out
	case string:
		return plain(v)
	}
	return v
}

// confines tells whether a route refuses the paths that would leave a rewritten prefix. Consul has no such routes.
func confines(route any) bool {
	fields, _ := route.(map[string]any)
	response, _ := fields["direct_response"].(map[string]any)
	return response["status"] == 400.0
}

func sorted(v any) any {
	list, _ := v.([]any)
	list = slices.Clone(list)
	slices.SortFunc(list, func(a, b any) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
	return list
}

func (d *Difference) compare(at string, then, now any) {
	a, isMap := then.(map[string]any)
	b, both := now.(map[string]any)
	if isMap && both {
		keys := maps.Clone(a)
		maps.Copy(keys, b)
		for _, key := range slices.Sorted(maps.Keys(keys)) {
			d.compare(at+"."+key, a[key], b[key])
		}
		return
	}
	x, isList := then.([]any)
	y, both := now.([]any)
	if isList && both && len(x) == len(y) {
		for i := range x {
			d.compare(fmt.Sprintf("%s[%d]", at, i), x[i], y[i])
		}
		return
	}
	if !reflect.DeepEqual(then, now) {
		d.Lines = append(d.Lines, fmt.Sprintf("%s: %s, now %s", at, short(then), short(now)))
	}
}

func short(v any) string {
	if v == nil {
		return "nothing"
	}
	text, _ := json.Marshal(v) // it was JSON before
	if len(text) > 200 {
		return string(text[:200]) + "..."
	}
	return string(text)
}
