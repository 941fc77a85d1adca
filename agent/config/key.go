// Package config reads an agent's flags and configuration files, with Consul's names and meanings
// (https://developer.hashicorp.com/consul/docs/agent/config). Each key is declared once, in the list of its topic. The
// declaration also gives its default, flag and help, what /v1/agent/self shows, and docs/configuration.md.
package config

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"

	"concord/internal/text/decode"
)

// key is a configuration key. The lists of keys are no structs with tags, because help texts are too long for tags, and
// no compiler would check the defaults.
type key struct {
	name string // its path in a file, such as ports.http
	// to points to the place for the key's value, usually in the configuration of the package that uses it. The key takes
	// values of that type.
	to any
	// def is the value if the key is not written; nil: the value that is there already.
	def      any
	flag     string // empty: there is none
	shown    string // its name in /v1/agent/self; empty: it is a secret
	reloads  bool   // a reload applies it
	exact    bool   // it takes no list of one value, which only the files of Consul need
	zero     zero
	help     string
	standing standing
	// why tells users of a key that is refused or pointless what to do about it, or why it has no effect.
	why       string
	successor string // the key that has taken the place of a deprecated one
	// renamed are values of a deprecated key that its successor writes in another way.
	renamed map[string]string
}

// standing says what happens to a key.
type standing uint8

const (
	served     standing = iota
	pointless           // accepted silently, because its effect is there anyhow, or there is nothing that it could change
	unserved            // Consul knows it and Concord does not serve it yet: a warning
	enterprise          // of Consul Enterprise, without effect in Consul either: a warning
	deprecated          // without effect, and to be removed from files: a warning that says so
	refused             // it closes something, so without it an agent would be more open than its file says: an error
)

// topic is a group of keys, with a function that checks them and derives values that depend on several keys. Topics are
// read in order, so defaults may depend on earlier topics.
type topic struct {
	title  string
	keys   func(*builder) []key
	finish func(*builder)
}

var topics = []topic{
	{"The agent", (*builder).agentKeys, (*builder).agent},
	{"Forming and leaving a cluster", (*builder).clusterKeys, (*builder).cluster},
	{"Addresses and ports", (*builder).addressKeys, (*builder).addresses},
	{"WAN federation and advertised addresses", (*builder).wanKeys, (*builder).wan},
	{"Joining", (*builder).joinKeys, (*builder).join},
	{"Gossip encryption", (*builder).encryptionKeys, (*builder).encryption},
	{"Gossip timing", (*builder).presetKeys, (*builder).presets},
	{"", (*builder).poolKeys, (*builder).pools},
	{"Servers", (*builder).serverKeys, (*builder).servers},
	{"ACLs", (*builder).aclKeys, (*builder).acl},
	{"Config entries", (*builder).entryKeys, (*builder).configEntries},
	{"History", (*builder).historyKeys, (*builder).history},
	{"Network coordinates", (*builder).coordinateKeys, (*builder).coordinates},
	{"HTTP", (*builder).httpKeys, nil},
	{"", (*builder).webKeys, (*builder).http},
	{"", (*builder).timeoutKeys, (*builder).checkTimeouts},
	{"DNS", (*builder).dnsKeys, (*builder).dns},
	{"TLS", (*builder).tlsDefaultKeys, nil},
	{"", (*builder).tlsKeys, (*builder).finishTLS},
	{"Auto-config", (*builder).introductionKeys, (*builder).introduction},
	{"Service mesh and peering", (*builder).connectKeys, (*builder).connect},
	{"Federation through mesh gateways", (*builder).federationKeys, (*builder).federation},
	{"Secure mode", (*builder).secureKeys, (*builder).secure},
	{"Services and checks", (*builder).definitionKeys, (*builder).definitions},
	{"Audit log", (*builder).auditKeys, (*builder).audit},
	{"Logs", (*builder).logKeys, (*builder).logs},
	{"Metrics", (*builder).telemetryKeys, (*builder).telemetry},
	{"", (*builder).otherKeys, (*builder).rules},
}

// keys are all keys by name, with the defaults of a client agent. Sections, such as ports, have an entry without a
// name.
var keys = func() map[string]key {
	out := map[string]key{}
	b := newBuilder(false)
	for _, t := range topics {
		for _, k := range t.keys(b) {
			k.setDefault()
			out[k.name] = k
			for i, c := range k.name {
				if c == '.' {
					out[k.name[:i]] = key{}
				}
			}
		}
	}
	return out
}()

// names are those of all keys and sections, sorted.
var names = slices.Sorted(maps.Keys(keys))

func (k key) setDefault() {
	if k.def != nil {
		to := reflect.ValueOf(k.to).Elem()
		to.Set(reflect.ValueOf(k.def).Convert(to.Type()))
	}
}

// isDefault tells whether the key has the value that it would have if it were not written.
func (k key) isDefault() bool {
	v := reflect.ValueOf(k.to).Elem()
	return k.def != nil && reflect.DeepEqual(v.Interface(), reflect.ValueOf(k.def).Convert(v.Type()).Interface())
}

// written returns a pointer to a value of the type that the key has in a file.
func (k key) written() any {
	switch k.to.(type) {
	case *time.Duration, *netip.Addr, *[]netip.Addr:
		return new(string)
	case *map[string]time.Duration:
		return new(map[string]string)
	}
	t := reflect.TypeOf(k.to).Elem()
	if zero := reflect.Zero(t); zero.CanInt() || zero.CanUint() && t.Kind() != reflect.Uint {
		return new(int)
	}
	return reflect.New(t).Interface()
}

// unset tells whether a value is an empty text where a number, a duration or the like belongs. Templates write it if a
// variable is empty, and then the default counts. An address to bind is too important for that.
func (k key) unset(v any) bool {
	switch k.to.(type) {
	case *string, *[]netip.Addr:
		return false
	}
	return v == "" && k.name != "bind_addr"
}

// unlisted takes a list of one value for that value, where the key has no list, as Consul does:
// client_addr = ["127.0.0.1"].
func (k key) unlisted(v any) any {
	if k.exact {
		return v
	}
	only := func(v any) any {
		if list, _ := v.([]any); len(list) == 1 {
			return list[0]
		}
		return v
	}
	switch k.written().(type) {
	case *string, *bool, *int, *uint, *float64:
		return only(v)
	case *[]string:
		list, _ := v.([]any)
		for i := range list {
			list[i] = only(list[i])
		}
	}
	return v
}

// convert reads a value of another type, if its meaning is clear: "8500" for a number, or one text for a list of it.
func (k key) convert(v any) (any, error) {
	to := k.written()
	clear := func(from, to reflect.Type, v any) (any, error) {
		n, _ := v.(float64)
		if from.Kind() == reflect.Bool && to.Kind() != reflect.Bool || n < 0 && to.Kind() == reflect.Uint {
			return nil, errors.New("the meaning is not clear")
		}
		return v, nil
	}
	_, err := decode.Options{Weak: true, Hooks: []decode.Hook{clear}}.Into(to, v)
	return reflect.ValueOf(to).Elem().Interface(), err
}

// decode reads a value from a file.
func (k key) decode(v any) (any, []string) {
	to := k.written()
	if _, err := (decode.Options{}).Into(to, v); err != nil {
		if converted, failed := k.convert(v); failed == nil {
			return converted, nil
		}
		texts := decode.Problems{err.Error()}
		errors.As(err, &texts)
		for i, text := range texts {
			nested := strings.Contains(text, "unconvertible type 'map") || strings.Contains(text, "unconvertible type '[]")
			if k.shown == "" || nested { // there may be a secret in it
				text, _, _ = strings.Cut(text, ", value: ")
			}
			texts[i] = strings.Replace(text, "'", "'"+k.name, 1)
		}
		return nil, texts
	}
	return reflect.ValueOf(to).Elem().Interface(), nil
}

// set puts a value of decode into its place.
func (b *builder) set(k key, v any) {
	switch to := k.to.(type) {
	case *time.Duration:
		*to = b.duration(k.name, v.(string), *to)
	case *netip.Addr:
		*to = b.ip(k.name, v.(string))
	case *[]netip.Addr:
		*to = b.ips(k.name, v.(string))
	case *map[string]time.Duration:
		*to = map[string]time.Duration{}
		for name, text := range v.(map[string]string) {
			(*to)[name] = b.duration(fmt.Sprintf("%s[%q]", k.name, name), text, 0)
		}
	default:
		field := reflect.ValueOf(k.to).Elem()
		if n, ok := v.(int); ok && field.CanUint() {
			b.notNegative(k.name, n)
		}
		field.Set(reflect.ValueOf(v).Convert(field.Type()))
	}
}

// plain is a value as the API and the documentation show it.
func (k key) plain() any {
	switch v := reflect.ValueOf(k.to).Elem().Interface().(type) {
	case time.Duration, netip.Addr:
		return fmt.Sprint(v)
	case map[string]time.Duration:
		out := make(map[string]string, len(v))
		for name, d := range v {
			out[name] = d.String()
		}
		return out
	default:
		if r := reflect.ValueOf(v); r.Kind() == reflect.Slice && r.IsNil() {
			return reflect.MakeSlice(r.Type(), 0, 0).Interface()
		} else if r.Kind() == reflect.Map && r.IsNil() {
			return reflect.MakeMap(r.Type()).Interface()
		}
		return v
	}
}

// defaults describes the default. Empty: there is none, or it depends on other things.
func (k key) defaults() string {
	if v := reflect.ValueOf(k.to).Elem(); v.IsZero() {
		return ""
	} else if v.CanFloat() && v.Float() == unlimited {
		return "no limit"
	}
	return strings.Trim(fmt.Sprint(k.plain()), "[]")
}

// when is one of two defaults.
func when[T any](is bool, yes, no T) T {
	if is {
		return yes
	}
	return no
}
