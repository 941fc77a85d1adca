package envoy

import (
	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	hcm "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"concord/catalog/entry"
)

// normalization is what the mesh entry says about paths and headers of requests that come in.
func (b *builder) normalization() entry.RequestNormalization {
	if b.Mesh == nil || b.Mesh.HTTP == nil || b.Mesh.HTTP.Incoming == nil ||
		b.Mesh.HTTP.Incoming.RequestNormalization == nil {
		return entry.RequestNormalization{}
	}
	return *b.Mesh.HTTP.Incoming.RequestNormalization
}

// normalize has a listener read paths and headers as the mesh entry says, before rules or routes look at them. What
// that leaves open stays as an operator wrote it.
func (b *builder) normalize(m *hcm.HttpConnectionManager) {
	n := b.normalization()
	if !n.InsecureDisablePathNormalization {
		m.NormalizePath = wrapperspb.Bool(true)
	}
	m.MergeSlashes = m.MergeSlashes || n.MergeSlashes
	if n.PathWithEscapedSlashesAction != "" {
		m.PathWithEscapedSlashesAction = hcm.HttpConnectionManager_PathWithEscapedSlashesAction(
			hcm.HttpConnectionManager_PathWithEscapedSlashesAction_value[n.PathWithEscapedSlashesAction])
	}
	if n.HeadersWithUnderscoresAction != "" {
		if m.CommonHttpProtocolOptions == nil {
			m.CommonHttpProtocolOptions = &core.HttpProtocolOptions{}
		}
		m.CommonHttpProtocolOptions.HeadersWithUnderscoresAction = core.HttpProtocolOptions_HeadersWithUnderscoresAction(
			core.HttpProtocolOptions_HeadersWithUnderscoresAction_value[n.HeadersWithUnderscoresAction])
	}
}
