package envoy

import (
	"cmp"
	"errors"
	"strings"
	"time"

	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	httpwasm "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/wasm/v3"
	hcm "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	networkwasm "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/wasm/v3"
	wasm "github.com/envoyproxy/go-control-plane/envoy/extensions/wasm/v3"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"concord/agent/mesh/state"
)

const wasmExtension = "builtin/wasm"

// plugin is a program in WebAssembly.
type plugin struct {
	Name, RootID, Configuration string
	VMConfig                    struct {
		VMID, Runtime, Configuration string
		Code                         struct {
			Local  struct{ Filename string }
			Remote struct {
				HTTPURI     server
				SHA256      string
				RetryPolicy *retries
			}
		}
		EnvironmentVariables *struct {
			HostEnvKeys []string
			KeyValues   map[string]string
		}
	}
	CapabilityRestrictionConfiguration *struct{ AllowedCapabilities map[string]any }
}

// retries say how often and when to try again.
type retries struct {
	NumRetries   *uint32
	RetryBackOff struct{ BaseInterval, MaxInterval time.Duration }
}

func (r *retries) policy() *core.RetryPolicy {
	if r == nil {
		return nil
	}
	pause := r.RetryBackOff
	p := &core.RetryPolicy{RetryBackOff: backOff(pause.BaseInterval,
		cmp.Or(pause.MaxInterval, max(pause.BaseInterval, 10*time.Second)))}
	if r.NumRetries != nil {
		p.NumRetries = wrapperspb.UInt32(*r.NumRetries)
	}
	return p
}

// runWasm runs a plugin for each request or connection.
func (b *builder) runWasm(x *extension) error {
	var a struct {
		common
		Protocol     string
		PluginConfig plugin
	}
	if err := b.arguments(x, &a); err != nil {
		return err
	}
	protocol := strings.ToLower(a.Protocol)
	if !b.strict && (protocol == "http" || protocol == "tcp") && b.forOtherProtocol(x, protocol == "http") {
		return nil // so this proxy needs no way to the code
	}
	p, vm := &a.PluginConfig, &a.PluginConfig.VMConfig
	//lint:ignore SA1019 Consul sends FailOpen, which old Envoys know, too
	c := &wasm.PluginConfig{Name: p.Name, RootId: p.RootID, Configuration: b.text(p.Configuration), FailOpen: !x.Required}
	v := &wasm.VmConfig{VmId: vm.VMID, Runtime: "envoy.wasm.runtime." + cmp.Or(vm.Runtime, "v8"),
		Configuration: b.text(vm.Configuration)}
	c.Vm = &wasm.PluginConfig_VmConfig{VmConfig: v}
	if e := vm.EnvironmentVariables; e != nil {
		v.EnvironmentVariables = &wasm.EnvironmentVariables{HostEnvKeys: e.HostEnvKeys, KeyValues: e.KeyValues}
	}
	if r := p.CapabilityRestrictionConfiguration; r != nil {
		allowed := map[string]*wasm.SanitizationConfig{}
		for name := range r.AllowedCapabilities {
			allowed[name] = &wasm.SanitizationConfig{}
		}
		//lint:ignore SA1019 older Envoys read the restriction only here
		c.CapabilityRestrictionConfig = &wasm.CapabilityRestrictionConfig{AllowedCapabilities: allowed}
	}
	if from := &vm.Code.Remote; from.HTTPURI.URI != "" {
		to := from.HTTPURI
		to.URI = ""
		name, err := b.reachServer(&to, "", false)
		if err != nil {
			return err
		}
		retry := from.RetryPolicy.policy()
		if vacant(b.serverUpstream(to.Service.Name)) {
			// Retries would only delay the listener. And Envoy fetches again only for a changed filter, so an Envoy
			// without the code needs this one to change when the first instance comes.
			retry = &core.RetryPolicy{NumRetries: wrapperspb.UInt32(0)}
		}
		v.Code = &core.AsyncDataSource{Specifier: &core.AsyncDataSource_Remote{Remote: &core.RemoteDataSource{
			HttpUri: &core.HttpUri{Uri: from.HTTPURI.URI, HttpUpstreamType: &core.HttpUri_Cluster{Cluster: name},
				Timeout: to.within()}, Sha256: from.SHA256, RetryPolicy: retry}}}
	} else if vm.Code.Local.Filename == "" {
		return errors.New("it has no code: PluginConfig.VmConfig.Code needs Local.Filename or Remote.HttpURI.URI")
	} else {
		v.Code = &core.AsyncDataSource{Specifier: &core.AsyncDataSource_Local{Local: file(vm.Code.Local.Filename)}}
	}
	var request *hcm.HttpFilter
	var connection *listener.Filter
	switch protocol {
	case "http":
		request = b.filter("envoy.filters.http.wasm", &httpwasm.Wasm{Config: c})
	case "tcp", "":
		connection = b.network("envoy.filters.network.wasm", &networkwasm.Wasm{Config: c})
	default:
		return errors.New("there is no protocol " + a.Protocol)
	}
	return b.insert(x, request, connection, "envoy.filters.network.tcp_proxy")
}

// vacant tells whether an upstream that the registration does not name is known to have no instance.
func vacant(u *state.Upstream) bool {
	for id := range u.Chain.Targets {
		if list := u.Endpoints[id]; list == nil || len(list) > 0 {
			return false
		}
	}
	return u.CentrallyConfigured
}

// text is one that an extension of Envoy gets as it is.
func (b *builder) text(s string) *anypb.Any {
	if s == "" {
		return nil
	}
	return b.pack(wrapperspb.String(s))
}
