package envoy

import (
	"encoding/json"
	"errors"
	"slices"

	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	hcm "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	// Types that operators write into their own listeners and clusters. JSON names them, so they have to be known.
	_ "github.com/envoyproxy/go-control-plane/envoy/config/trace/v3"
	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
)

// parse reads a resource that an operator wrote as JSON, and tells whether there is one.
func (b *builder) parse(text, what string, to proto.Message) bool {
	if text == "" {
		return false
	}
	// Some wrap the resource in an Any, as the xDS protocol does.
	var wrapped map[string]json.RawMessage
	err := json.Unmarshal([]byte(text), &wrapped)
	if err == nil {
		if url := string(wrapped["@type"]); url != "" && url != `"`+TypeURL(to)+`"` {
			err = errors.New("it is a " + url + ", not a " + TypeURL(to))
		}
		delete(wrapped, "@type")
	}
	if err == nil {
		text, _ := json.Marshal(wrapped) // it was JSON before
		err = protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(text, to)
	}
	return !b.note(err, "%s", what)
}

// custom adds a resource that an operator wrote, after a last change, and tells whether there is one.
func (b *builder) custom(text, what string, to proto.Message, change func()) bool {
	if !b.parse(text, what, to) {
		return false
	}
	if change != nil {
		change()
	}
	b.add(to)
	return true
}

// tracing is how an operator wants requests to be traced; nil: as usual.
func (b *builder) tracing() *hcm.HttpConnectionManager_Tracing {
	t := &hcm.HttpConnectionManager_Tracing{}
	if !b.parse(b.settings.ListenerTracingJSON, "envoy_listener_tracing_json", t) {
		return nil
	}
	return t
}

// guard has a listener that an operator wrote ask for certificates and for the intentions, wherever it takes
// connections. What is left open gets noticed at the end (checkGuards).
func (b *builder) guard(l *listener.Listener, http bool) {
	for _, c := range chainsOf(l) {
		if len(c.Filters) == 0 {
			continue
		}
		c.TransportSocket = b.lock(b.Leaf, b.settings.protocol(), &b.Access)
		found := false
		for _, f := range c.Filters {
			m := &hcm.HttpConnectionManager{}
			if http && f.GetTypedConfig().MessageIs(m) && f.GetTypedConfig().UnmarshalTo(m) == nil {
				for _, filters := range filtersOf(m) {
					*filters = slices.Concat(b.requestRules(), *filters)
				}
				b.normalize(m)
				f.ConfigType, found = &listener.Filter_TypedConfig{TypedConfig: b.pack(m)}, true
			}
		}
		if !found { // connections are all that can be decided about
			c.Filters = slices.Insert(c.Filters, 0, b.connections(b.Access))
		}
	}
}
