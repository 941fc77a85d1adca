package envoy

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	cluster "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpoint "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	route "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	filelog "github.com/envoyproxy/go-control-plane/envoy/extensions/access_loggers/file/v3"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/anypb"

	"concord/catalog"
)

const overrideExtension = "builtin/property-override"

// service names one in arguments.
type service struct {
	Name string
	tenancy
}

// patch sets or removes one field of some resources.
type patch struct {
	ResourceFilter struct {
		ResourceType, TrafficDirection string
		Services                       []service
	}
	Op, Path string
	Value    any
}

// patchable are the resources that patches name.
var patchable = map[string]proto.Message{"cluster": &cluster.Cluster{}, "listener": &listener.Listener{},
	"cluster-load-assignment": &endpoint.ClusterLoadAssignment{}, "route": &route.RouteConfiguration{}}

// patchableListener are the fields of listeners that patches may change. The others decide who gets in, and whether the
// Envoy can have the listener at all. It cannot bind an address that its machine lacks, for example. Then it keeps the
// last listener with the old intentions.
var patchableListener = []string{"stat_prefix", "per_connection_buffer_limit_bytes", "metadata", "access_log",
	"listener_filters_timeout", "continue_on_listener_filters_timeout", "connection_balance_config", "tcp_backlog_size",
	"tcp_fast_open_queue_length", "max_connections_to_accept_per_socket_event", "ignore_global_conn_limit",
	"bypass_overload_manager", "drain_type"}

// override sets fields of resources to what an operator wants.
func (b *builder) override(x *extension) error {
	var a struct {
		common
		Debug   bool // in Consul, errors then list the fields that there are. Here they always do
		Patches []*patch
	}
	if err := b.arguments(x, &a); err != nil {
		return err
	}
	var errs []error
	for _, p := range a.Patches {
		if err := b.patchAll(p); err != nil {
			errs, x.failedPatches = append(errs, err), x.failedPatches|p.direction()
		}
	}
	return errors.Join(errs...)
}

// direction is that of the resources which a patch changes. Unlike extensions, patches are outbound by default.
func (p *patch) direction() directions {
	if strings.EqualFold(p.ResourceFilter.TrafficDirection, "inbound") {
		return inward
	}
	return outward
}

// patchAll changes the resources that a patch is for.
func (b *builder) patchAll(p *patch) error {
	kind := patchable[p.ResourceFilter.ResourceType]
	if kind == nil {
		return fmt.Errorf("there is no ResourceType %q", p.ResourceFilter.ResourceType)
	}
	// Nothing may have to be changed now, but a wrong path is always worth a note.
	only := proto.Clone(kind)
	if err := cmp.Or(p.apply(only), b.closed(p, only)); err != nil {
		return err
	}
	var errs []error
	var called []catalog.UpstreamKey
	for _, s := range p.ResourceFilter.Services {
		called = append(called, b.called(s.Name)...)
	}
	of := b.out[TypeURL(kind)]
	for _, name := range slices.Sorted(maps.Keys(of)) {
		if b.patches(p, called, of[name]) {
			m, err := b.patched(p, of[name])
			if err == nil {
				of[name] = m
			}
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// closed refuses to write a patch of what is not for patches. Those that are stored stay, because a running
// Envoy may have the listener that way, and could not change it back. only has nothing but the value of the patch.
func (b *builder) closed(p *patch, only proto.Message) error {
	l, ok := only.(*listener.Listener)
	field := strings.Split(strings.TrimPrefix(p.Path, "/"), "/")[0]
	f := (&listener.Listener{}).ProtoReflect().Descriptor().Fields().ByJSONName(field)
	if f != nil {
		field = f.TextName()
	}
	file := outsideOf(only)
	switch {
	case !b.strict:
		return nil
	case file != "":
		return fmt.Errorf("%s: an Envoy whose host lacks %s would reject the update and keep its old intentions. "+
			"Use an inline value",
			p.Path, file)
	case field == "vhds" || field == "eds_cluster_config":
		return fmt.Errorf("%s: only the agent may set this field", p.Path)
	case !ok || slices.Contains(patchableListener, field) || field == "socket_options" && keepsAlive(l.SocketOptions):
		return nil
	}
	return fmt.Errorf("%s: only Envoy can validate this listener patch, and it would keep its old intentions if it "+
		"rejected it. Listener patches are limited to keepalive socket_options, %s", p.Path,
		strings.Join(patchableListener, ", "))
}

// outsideOf names a file or a variable that a resource needs, and that only the machine of the Envoy has; empty: none.
func outsideOf(m proto.Message) (name string) {
	eachPart(m, func(part proto.Message) {
		switch part := part.(type) {
		case *anypb.Any:
			if inner, err := part.UnmarshalNew(); err == nil {
				name = cmp.Or(name, outsideOf(inner))
			}
		case *core.DataSource:
			name = cmp.Or(name, part.GetFilename(), part.GetEnvironmentVariable())
		case *core.ConfigSource:
			//lint:ignore SA1019 Envoy still reads it
			name = cmp.Or(name, part.GetPath(), part.GetPathConfigSource().GetPath())
		case *core.WatchedDirectory:
			name = cmp.Or(name, part.Path)
		case *filelog.FileAccessLog:
			if !strings.HasPrefix(part.Path, "/dev/std") && part.Path != "/dev/null" {
				name = cmp.Or(name, part.Path)
			}
		}
	})
	return name
}

// keepsAlive tells whether options of a socket are only for keepalive, with values that Linux takes.
func keepsAlive(all []*core.SocketOption) bool {
	const socket, keepalive, tcp, idle, interval, count = 1, 9, 6, 4, 5, 6
	most := map[[2]int64]int64{{socket, keepalive}: 1, {tcp, idle}: 32767, {tcp, interval}: 32767, {tcp, count}: 127}
	return !slices.ContainsFunc(all, func(o *core.SocketOption) bool {
		return o.Type != nil || o.GetIntValue() < 1 || o.GetIntValue() > most[[2]int64{o.Level, o.Name}]
	})
}

// patched is a changed copy of a resource. It fails if the Envoy would refuse the change.
func (b *builder) patched(p *patch, old proto.Message) (proto.Message, error) {
	m := proto.Clone(old)
	err := p.apply(m)
	if err != nil {
		return nil, err
	}
	if nameOf(m) != nameOf(old) {
		return nil, errors.New("a patch cannot change a name, because others refer to it")
	}
	eachPart(m, func(part proto.Message) {
		if h, is := part.(*core.HeaderValue); is {
			value, wrong := formatted(h.Value, inExtension)
			if h.Value = value; wrong != nil && b.strict {
				err = cmp.Or(err, wrong)
			}
		}
	})
	known := refusals(old)
	for _, fault := range refusals(m) {
		if !slices.Contains(known, fault) {
			err = cmp.Or(err, errors.New(fault))
		}
	}
	return m, err
}

// patches tells whether a patch is for a resource. called are the upstreams that its services stand for.
func (b *builder) patches(p *patch, called []catalog.UpstreamKey, m proto.Message) bool {
	switch role := b.origins[idOf(m)].role; {
	case p.direction() == inward:
		return role == publicRole
	case role == publicRole || role == exposedRole:
		return false
	}
	return len(p.ResourceFilter.Services) == 0 ||
		slices.ContainsFunc(b.upstreamsOf(m), func(k catalog.UpstreamKey) bool { return slices.Contains(called, k) })
}

// apply changes a resource.
func (p *patch) apply(m proto.Message) error {
	keys := strings.Split(strings.TrimPrefix(p.Path, "/"), "/")
	at := m.ProtoReflect()
	for i, key := range keys {
		fields := at.Descriptor().Fields()
		f := cmp.Or(fields.ByTextName(key), fields.ByJSONName(key))
		if f == nil {
			return fmt.Errorf("%s has no field %q. It has %s", at.Descriptor().Name(), key, namesOf(fields))
		}
		if i == len(keys)-1 {
			return p.set(at, f)
		}
		if f.Message() == nil || f.IsList() || f.IsMap() {
			return fmt.Errorf("%s has no fields of its own", key)
		}
		if p.Op == "remove" && !at.Has(f) {
			return nil
		}
		at = at.Mutable(f).Message()
	}
	return nil
}

// set changes one field of a message.
func (p *patch) set(m protoreflect.Message, f protoreflect.FieldDescriptor) error {
	switch p.Op {
	case "remove":
		m.Clear(f)
		return nil
	case "add":
		text, err := json.Marshal(map[string]any{f.TextName(): p.Value})
		if err != nil {
			return err
		}
		one := m.New()
		if m.Descriptor().ParentFile().Package() == "google.protobuf" { // JSON writes durations and numbers as one value
			value, _ := json.Marshal(p.Value) // as above
			err = prototext.Unmarshal([]byte(string(f.Name())+": "+string(value)), one.Interface())
		} else {
			err = protojson.Unmarshal(text, one.Interface())
		}
		if err != nil {
			return fmt.Errorf("%s: %w", p.Path, err)
		}
		if one.Has(f) {
			m.Set(f, one.Get(f))
		} else { // the value is that of a field which is not there
			m.Clear(f)
		}
		return nil
	}
	return fmt.Errorf("there is no Op %q", p.Op)
}

func namesOf(fields protoreflect.FieldDescriptors) string {
	var names []string
	for i := range fields.Len() {
		names = append(names, fields.Get(i).TextName())
	}
	return strings.Join(names, ", ")
}
