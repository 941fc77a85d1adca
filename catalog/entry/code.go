package entry

import (
	"slices"
	"strings"

	"concord/internal/text/spelling"
)

// An Envoy runs scripts with the private key of its service, and sees all requests. It takes resources that users wrote
// as they are. So a client that writes such things needs a permission for the mesh, besides the one for the service.

// HasCode tells whether an entry brings code or raw resources into Envoys of a service. Entries for the whole mesh need
// that permission anyway.
func HasCode(e Entry) bool {
	s, ok := e.(*ServiceDefaults)
	if !ok {
		return false
	}
	if slices.ContainsFunc(s.EnvoyExtensions, func(x EnvoyExtension) bool { return x.HasCode() }) {
		return true
	}
	raw := func(u *UpstreamConfig) bool { return u != nil && u.EnvoyListenerJSON+u.EnvoyClusterJSON != "" }
	u := s.UpstreamConfig
	return u != nil && (raw(u.Defaults) || slices.ContainsFunc(u.Overrides, raw))
}

// HasCode tells whether an extension is a script or a program, or can bring one. The value of a patch can be any
// filter.
func (x *EnvoyExtension) HasCode() bool {
	return x.Name == "builtin/lua" || x.Name == "builtin/wasm" || namesType(x.Arguments)
}

// namesType looks for an object that says which type of Envoy's it is.
func namesType(v any) bool {
	switch v := v.(type) {
	case map[string]any:
		for k, inner := range v {
			if k == "@type" || namesType(inner) {
				return true
			}
		}
	case []any:
		return slices.ContainsFunc(v, namesType)
	}
	return false
}

// rawSettings are those of a proxy or of an upstream that bring raw resources, in their canonical form.
var rawSettings = []string{"envoybootstrapjsontpl", "envoyextrastaticlistenersjson", "envoyextrastaticclustersjson",
	"envoyextrastatssinksjson", "envoystatsconfigjson", "envoytracingjson", "envoypubliclistenerjson", "envoylistenerjson",
	"envoyclusterjson", "envoylocalclusterjson", "envoylistenertracingjson"}

// IsRaw tells whether a setting of a proxy or an upstream brings raw resources. Proxies read its name in any spelling.
func IsRaw(setting string) bool {
	return slices.Contains(rawSettings, spelling.Key(strings.ToLower(setting))) // ToLower also folds U+0130
}
