package differential

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"concord/agent/test/conformance/normal"
)

// An errorText is compared only by the phrases in it that clients look for.
type errorText string

var parsedPhrases = regexp.MustCompile(`ACL not found|Permission denied|No path to datacenter|No cluster leader|` +
	`invalid session|Query not found|Intention not found|Unknown (check|service)|index is stale|lock is already held`)

func (e errorText) phrases() string {
	found := parsedPhrases.FindAllString(string(e), -1)
	slices.Sort(found)
	return strings.Join(slices.Compact(found), ", ")
}

// unordered matches the operations whose lists come in a random order, or in that of random IDs.
var unordered = regexp.MustCompile(`^\w+ /v1/(session|query|acl|catalog/services|agent/(members|health)|` +
	`connect/intentions|peerings)|^CLI acl`)

var (
	portPattern      = regexp.MustCompile(`\b[23]\d{4}\b`)
	versionPattern   = regexp.MustCompile(`(consul-version=)[\w.+]+`)
	virtualIPPattern = regexp.MustCompile(`\b240\.0\.\d+\.\d+\b`) // each side has its own history of assignments
)

// lastUse is the line in which commands print a token's LastUsedTime (normal.Added).
var lastUse = regexp.MustCompile(`(?m)^Last Used Time:.*\n`)

// withoutAdded removes the fields that Concord's commands print even if responses are strict.
func withoutAdded(value any) any {
	switch v := value.(type) {
	case object:
		maps.DeleteFunc(v, func(key string, _ any) bool { return normal.Added(key) })
		for _, e := range v {
			withoutAdded(e)
		}
	case []any:
		for _, e := range v {
			withoutAdded(e)
		}
	}
	return value
}

// normalise replaces the values that differ between two runs of one program.
func (s *side) normalise(key string, value any, sorted bool) any {
	if key == "LastHeartbeat" { // a peering has none in its first seconds
		return "$any"
	}
	if placeholder, ok := normal.Volatile[key]; ok && value != "" && value != 0.0 && value != nil &&
		normal.Fits(placeholder, value) {
		return masked{placeholder, value}
	}
	switch v := value.(type) {
	case map[string]any:
		out := map[string]any{}
		for k, e := range v {
			out[k] = s.normalise(k, e, sorted)
		}
		if v["Key"] != nil && v["CreateIndex"] == v["ModifyIndex"] && v["CreateIndex"] != nil {
			out["ModifyIndex"] = "$unmodified"
		}
		return out
	case []any:
		out := make([]any, len(v))
		for i, e := range v {
			out[i] = s.normalise(key, e, sorted)
		}
		if sorted {
			slices.SortStableFunc(out, func(a, b any) int { return strings.Compare(identity(a), identity(b)) })
		}
		return out
	case float64:
		if placeholder, ok := s.ports[strconv.FormatFloat(v, 'f', -1, 64)]; ok {
			return placeholder
		}
	case string:
		switch key {
		case "What": // of a transaction
			return errorText(v)
		case "PeerServerAddresses":
			return portPattern.ReplaceAllString(v, "$$port")
		case "version", "consul-version", "grpc_tls_port":
			return "$" + key
		}
		return s.normaliseText(v)
	}
	return value
}

func (s *side) normaliseText(text string) string {
	replace := func(pattern *regexp.Regexp, by map[string]string) {
		text = pattern.ReplaceAllStringFunc(text, func(found string) string {
			if placeholder, ok := by[found]; ok {
				return placeholder
			}
			return found
		})
	}
	replace(normal.UUID, s.names)
	replace(portPattern, s.ports)
	text = versionPattern.ReplaceAllString(text, "$1$$version")
	return normal.Text(virtualIPPattern.ReplaceAllString(text, "$$virtual"))
}

// identity orders the records of a list by the fields that name them, so that other fields may differ.
func identity(value any) string {
	record, ok := value.(map[string]any)
	if !ok {
		return encode(value)
	}
	var id string
	for _, field := range []string{"OpIndex", "Key", "AccessorID", "SecretID", "SourceName", "DestinationName", "Node",
		"Service", "CheckID", "ID", "Name", "ServiceName"} {
		if v := record[field]; v != nil && v != "" {
			id += identity(v)
		}
	}
	return id
}

// A difference is one place in which two responses differ.
type difference struct {
	place           string // such as body/0/Tags
	concord, consul string // JSON, or a gap
}

// String is the line that the rules match.
func (d difference) String() string {
	return fmt.Sprintf("%s: Concord %s, Consul %s", d.place, d.concord, d.consul)
}

var position = regexp.MustCompile(`/\d+\b`)

// kind is equal for differences that probably have one cause.
func (d difference) kind(o operation) string {
	if d.place == "status" {
		return o.route() + " " + d.concord[:min(3, len(d.concord))] + " " + d.consul[:min(3, len(d.consul))]
	}
	return o.route() + " " + position.ReplaceAllString(d.place, "")
}

// compare lists the differences. If the statuses differ, that is the only one, and it quotes the errors.
func compare(concord, consul response) []difference {
	if concord["status"] == consul["status"] {
		return diff("", map[string]any(concord), map[string]any(consul))
	}
	describe := func(r response) string {
		text, _ := r["error"].(errorText)
		return strings.TrimSpace(fmt.Sprint(r["status"], " ", strings.Join(strings.Fields(string(text)), " ")))
	}
	return []difference{{"status", describe(concord), describe(consul)}}
}

// A gap stands for what only the other side has.
type gap string

const (
	missing gap = "missing" // a field
	absent  gap = "absent"  // an element of a list
)

// aligned gives two lists one length, with the same records at the same positions.
func aligned(a, b []any) (left, right []any) {
	if len(a) == len(b) {
		return a, b
	}
	b = slices.Clone(b)
	for _, e := range a {
		var other any = absent
		if i := slices.IndexFunc(b, func(f any) bool { return identity(e) == identity(f) }); i >= 0 {
			other = b[i]
			b = slices.Delete(b, i, i+1)
		}
		left, right = append(left, e), append(right, other)
	}
	return append(left, slices.Repeat([]any{absent}, len(b))...), append(right, b...)
}

func diff(place string, concord, consul any) (found []difference) {
	below := func(key any) string { return strings.TrimPrefix(fmt.Sprint(place, "/", key), "/") }
	switch a := concord.(type) {
	case map[string]any:
		if b, ok := consul.(map[string]any); ok {
			keys := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
			if a["LockIndex"] != b["LockIndex"] { // Consul's reset of it modifies a key that is otherwise unchanged
				keys = slices.DeleteFunc(keys, func(k string) bool { return k == "ModifyIndex" })
			}
			slices.Sort(keys)
			for _, k := range slices.Compact(keys) {
				found = append(found, diff(below(k), field(a, k), field(b, k))...)
			}
			return found
		}
	case []any:
		if b, ok := consul.([]any); ok {
			a, b = aligned(a, b)
			for i := range a {
				found = append(found, diff(below(i), a[i], b[i])...)
			}
			return found
		}
	case masked:
		if b, ok := consul.(masked); ok && a.placeholder == b.placeholder {
			return diffShapes(place, a.value, b.value)
		}
	case errorText:
		if b, ok := consul.(errorText); ok && a.phrases() == b.phrases() {
			return nil
		}
	}
	if a, b := encode(concord), encode(consul); a != b {
		return []difference{{place, a, b}}
	}
	return nil
}

func field(record map[string]any, key string) any {
	if v, ok := record[key]; ok {
		return v
	}
	return missing
}

func encode(value any) string {
	if g, ok := value.(gap); ok {
		return string(g)
	}
	var out bytes.Buffer
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	if err := e.Encode(value); err != nil {
		panic(err) // all values come from JSON or from literals
	}
	return strings.TrimSpace(out.String())
}
