package local

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"

	"concord/catalog"
	"concord/catalog/entry"
	"concord/internal/text/spelling"
)

// DecodeService reads the definition of a service from parsed JSON or HCL, as the HTTP API and configuration files have
// it. Keys may have the forms that Consul takes (CheckID, check_id). The error names the first key that is unknown or
// has a value of a wrong type. Validate checks what the values mean.
func DecodeService(m map[string]any) (ServiceDefinition, error) {
	var d decoder
	def := d.service("", m)
	return def, d.err()
}

// DecodeCheck reads the definition of a check, as DecodeService does.
func DecodeCheck(m map[string]any) (CheckDefinition, error) {
	var d decoder
	def := d.check("", m, false)
	return def, d.err()
}

// DecodeServiceInFile is DecodeService for files, where Consul takes no number for a duration: 10 would be nanoseconds.
// path is where the definition is in the file; errors begin with it, and there is one for each wrong key.
func DecodeServiceInFile(path string, m map[string]any) (ServiceDefinition, error) {
	d := decoder{inFile: true}
	def := d.service(path, m)
	return def, d.err()
}

// DecodeCheckInFile is DecodeCheck for files.
func DecodeCheckInFile(path string, m map[string]any) (CheckDefinition, error) {
	d := decoder{inFile: true}
	def := d.check(path, m, false)
	return def, d.err()
}

// decoder collects the errors.
type decoder struct {
	inFile bool // durations are text
	errs   []error
}

// err is the first problem; all of them in a file.
func (d *decoder) err() error {
	if !d.inFile && len(d.errs) > 0 {
		return d.errs[0]
	}
	return errors.Join(d.errs...)
}

// unknown refuses a key in Consul's words. In a file its place helps.
func (d *decoder) unknown(path string) {
	name, why := path[strings.LastIndexByte(path, '.')+1:], ""
	if strings.EqualFold(name, "AI") {
		why = catalog.NoAI
	}
	if d.inFile {
		d.problem("invalid config key %s%s", path, why)
		return
	}
	d.problem("unknown field %q%s", name, why)
}

func (d *decoder) fail(path, format string, args ...any) {
	d.problem("%s: %s", path, fmt.Sprintf(format, args...))
}

func (d *decoder) problem(format string, args ...any) {
	if !d.inFile {
		format = "json: " + format
	}
	d.errs = append(d.errs, fmt.Errorf(format, args...))
}

// canonical makes one of EnableTagOverride and enable_tag_override.
func canonical(key string) string { return spelling.Key(key) }

// snakes are the keys that the API also takes with underscores. Files take all keys so, and in the API's form.
var snakes = func() map[string]bool {
	out := map[string]bool{}
	for key := range strings.FieldsSeq(`access_logs deregister_critical_service_after destination_name
		destination_namespace disable_redirects
		destination_partition destination_peer destination_service_id destination_service_name destination_type
		destination_port local_service_ports
		docker_container_id enable_tag_override grpc_use_tls h2ping_use_tls listener_port local_bind_address local_bind_port
		local_bind_socket_mode local_bind_socket_path local_path_port local_service_address local_service_port
		local_service_socket_path mesh_gateway parsed_from_check script_args service_id sidecar_service tagged_addresses
		tcp_use_tls tls_server_name tls_skip_verify transparent_proxy`) {
		out[key] = true
	}
	return out
}()

// members says where the values of an object's keys go, by their canonical names: to a variable, or to a function that
// gets the key's path and value.
type members map[string]any

// member is a value that needs more than its type.
type member = func(path string, v any)

// fields sends the value of each key to the struct's field of that name, apart from those in special. Nil there means
// that the key is unknown.
type fields struct {
	of      any // points at the struct
	special members
}

// fieldNames remembers the canonical names of each struct's fields, because reflection finds them slowly.
var fieldNames sync.Map

// place is where the value of a key goes; nil: nowhere.
func (f fields) place(name string) any {
	if to, ok := f.special[name]; ok || f.of == nil {
		return to
	}
	v := reflect.ValueOf(f.of).Elem()
	names, ok := fieldNames.Load(v.Type())
	if !ok {
		var all []string
		for field := range v.Fields() {
			all = append(all, canonical(field.Name))
		}
		names, _ = fieldNames.LoadOrStore(v.Type(), all)
	}
	if i := slices.Index(names.([]string), name); i >= 0 {
		return v.Field(i).Addr().Interface()
	}
	return nil
}

// pass ignores a key that has no effect in Consul either.
func pass(string, any) {}

// object reads an object.
func (d *decoder) object(path string, m map[string]any, to fields) {
	if !d.inFile {
		m = entry.OneSpelling(m)
	}
	seen := map[string]string{}
	for _, k := range sortedKeys(m) {
		name, at := canonical(k), join(path, k)
		if other, ok := seen[name]; ok {
			d.fail(at, "it is also given as %s: keep one of them", other)
			continue
		}
		seen[name] = k
		switch place := to.place(name); {
		case (name == "namespace" || name == "partition") && zero(m[k]): // clients of both editions send them empty
		case name == "peermeta" && !d.inFile && zero(m[k]): // only the servers set it, in the services of peers
		case place == nil, !d.inFile && strings.Contains(k, "_") && !snakes[strings.ToLower(k)]:
			d.unknown(at)
		case m[k] != nil:
			d.value(place, at, m[k])
		}
	}
}

func join(path, key string) string {
	if path == "" {
		return key
	}
	return path + "." + key
}

func (d *decoder) service(path string, m map[string]any) ServiceDefinition {
	var def ServiceDefinition
	var one, more []CheckDefinition
	var secret string
	d.object(path, m, fields{&def, members{
		"native": nil, "sidecar": nil, "sidecarof": nil,
		"taggedaddresses": member(func(at string, v any) { d.taggedAddresses(&def.TaggedAddresses, at, v) }),
		"weights":         member(func(at string, v any) { d.weights(&def.Weights, at, v) }),
		"locality":        member(func(at string, v any) { d.locality(&def.Locality, at, v) }),
		"check": member(func(at string, v any) { // clients send an empty one when they mean none
			one = slices.DeleteFunc(d.checks(at, v), func(c CheckDefinition) bool { return zero(c) })
		}),
		"checks": member(func(at string, v any) { more = d.checks(at, v) }),
		"proxy":  member(func(at string, v any) { def.Proxy = d.proxy(at, v) }),
		"connect": fields{nil, members{"native": &def.Native, "sidecarservice": member(func(at string, v any) {
			for _, m := range d.objects(at, "structs.ServiceDefinition", v) { // an empty one has all defaults
				if def.Sidecar != nil {
					d.fail(at, "a service has only one sidecar")
				}
				s := d.service(at, m)
				def.Sidecar = &s
			}
		})}},
		"token": &secret,
	}})
	def.Checks, def.Token = append(one, more...), fingerprint(secret)
	return def
}

func (d *decoder) checks(path string, v any) []CheckDefinition {
	var checks []CheckDefinition
	for i, m := range d.objects(path, "structs.CheckTypes", v) {
		at := path
		if _, single := v.(map[string]any); !single {
			at = fmt.Sprintf("%s[%d]", path, i)
		}
		checks = append(checks, d.check(at, m, true))
	}
	return checks
}

// check reads a check, which may be part of a service. The API then calls its ID CheckID only.
func (d *decoder) check(path string, m map[string]any, inService bool) CheckDefinition {
	var def CheckDefinition
	var checkID, secret string
	var scriptArgs []string
	var secure *bool
	to := members{
		"checkid": &checkID, "scriptargs": &scriptArgs, "token": &secret, "tcpfallback": nil, "sharesheartbeats": nil,
		"h2pingusetls": member(func(at string, v any) {
			secure = new(bool)
			d.value(secure, at, v)
		}),
		"shell": member(pass), // Args run without one
		// Consul fills these in by itself, whatever a client says.
		"proxyhttp": member(pass), "proxygrpc": member(pass),
	}
	if inService && !d.inFile {
		to["id"], to["token"] = nil, nil
	}
	d.object(path, m, fields{&def, to})
	synonym(d, join(path, "CheckID"), &def.ID, checkID)
	synonym(d, join(path, "ScriptArgs"), &def.Args, scriptArgs)
	def.Token = fingerprint(secret)
	def.H2PingUseTLS = def.H2PING != "" && (secure == nil || *secure)
	return def
}

// synonym takes the value that a key has under its other name.
func synonym[T any](d *decoder, path string, to *T, other T) {
	switch {
	case zero(other):
	case zero(*to), reflect.DeepEqual(*to, other):
		*to = other
	default:
		d.fail(path, "it is also given under its other name, with another value: keep one of them")
	}
}

func (d *decoder) locality(to **catalog.Locality, path string, v any) {
	var l catalog.Locality
	d.value(&l, path, v)
	if l != (catalog.Locality{}) {
		*to = &l
	}
}

func (d *decoder) weights(to **catalog.Weights, path string, v any) {
	w := catalog.Weights{Passing: 1, Warning: 1}
	d.value(&w, path, v)
	*to = &w
}

func (d *decoder) taggedAddresses(to *map[string]catalog.ServiceAddress, path string, v any) {
	for _, m := range d.objects(path, "map[string]structs.ServiceAddress", v) {
		for _, tag := range sortedKeys(m) {
			var a catalog.ServiceAddress
			d.value(&a, join(path, tag), m[tag])
			if *to == nil {
				*to = map[string]catalog.ServiceAddress{}
			}
			(*to)[tag] = a
		}
	}
}

// proxy reads the configuration of a sidecar or gateway.
func (d *decoder) proxy(path string, v any) catalog.Proxy {
	var c catalog.ProxyConfig
	d.value(fields{&c, members{"mutualtlsmode": nil}}, path, v)
	return c.Proxy()
}
