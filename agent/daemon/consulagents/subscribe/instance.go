package subscribe

import (
	"encoding/json"
	"time"

	"concord/agent/daemon/consulagents/pb"
	"concord/agent/mesh/authority"
	"concord/catalog"
	"concord/catalog/entry"
)

// The numbers in this file are those of Consul's messages with the same names. A message that agents read without
// asking whether it is there is always sent.

// checkServiceNode encodes an instance. trust is that of its cluster, if it is of another one.
func checkServiceNode(i *catalog.CheckServiceNode, trust *catalog.Trust) fields {
	f := fields{}.With(1, node(i.Node)).With(2, nodeService(i.Service, trust))
	for _, c := range i.Checks {
		f = f.With(3, healthCheck(c))
	}
	return f
}

// namesOf are the node and the ID of an encoded instance.
func namesOf(instance fields) (node, id fields) {
	return instance.Message(1).Message(2), instance.Message(2).Message(2)
}

// onlyNames is as much of an encoded instance as a client needs to remove it.
func onlyNames(instance fields) fields {
	n, s := instance.Message(1), instance.Message(2)
	return fields{}.With(1, fields{}.WithText(2, n.Text(2)).WithText(9, n.Text(9))).
		With(2, fields{}.WithText(2, s.Text(2)).WithText(3, s.Text(3)).WithText(18, s.Text(18)))
}

func node(n *catalog.Node) fields {
	return fields{}.WithText(2, n.Node).WithText(1, n.ID).WithText(3, n.Address).WithText(4, n.Datacenter).
		WithTextMap(5, n.TaggedAddresses).WithTextMap(6, n.Meta).With(7, raftIndex(n.RaftIndex)).
		WithText(9, n.PeerName).WithOptional(10, locality(n.Locality))
}

func raftIndex(r catalog.RaftIndex) fields {
	return fields{}.WithUint(1, r.CreateIndex).WithUint(2, r.ModifyIndex)
}

func locality(l *catalog.Locality) fields {
	if l == nil {
		return nil
	}
	return fields{}.WithText(1, l.Region).WithText(2, l.Zone)
}

func nodeService(s *catalog.NodeService, trust *catalog.Trust) fields {
	f := fields{}.WithText(2, s.ID).WithText(1, s.Kind).WithText(3, s.Service).WithTexts(4, s.Tags...).
		WithText(5, s.Address).WithTextMap(6, s.Meta).WithInt(7, s.Port).WithBool(9, s.EnableTagOverride).
		With(14, raftIndex(s.RaftIndex)).WithText(17, s.SocketPath).WithText(18, s.PeerName).
		WithOptional(19, locality(s.Locality))
	f = pb.WithMap(f, 15, s.TaggedAddresses, func(a catalog.ServiceAddress) fields {
		return fields{}.WithText(1, a.Address).WithInt(2, a.Port)
	})
	for _, p := range s.Ports {
		f = f.With(20, servicePort(p))
	}
	if s.Weights != nil {
		f = f.With(8, fields{}.WithInt(1, s.Weights.Passing).WithInt(2, s.Weights.Warning))
	}
	proxy, connect := s.Proxy.Config().Shown(), fields{}.WithBool(1, s.Connect.Native)
	if trust != nil && s.Kind == catalog.KindProxy {
		connect = connect.With(4, peeringServiceMeta(proxy.DestinationServiceName, trust))
	}
	return f.With(11, connectProxyConfig(&proxy)).With(12, connect)
}

func servicePort(p catalog.Port) fields {
	return fields{}.WithInt(1, p.Port).WithText(2, p.Name).WithBool(3, p.Default)
}

// peeringServiceMeta tells a proxy which name to ask for in the other cluster, and which certificate to expect.
func peeringServiceMeta(service string, t *catalog.Trust) fields {
	id := authority.Service{TrustDomain: t.Domain, Namespace: "default", Datacenter: t.Datacenter, Name: service}
	return fields{}.WithText(1, t.ServerName(service)).WithText(2, id.URI().String()).WithText(3, "tcp")
}

func connectProxyConfig(p *catalog.ProxyConfig) fields {
	expose := fields{}.WithBool(1, p.Expose.Checks)
	for _, e := range p.Expose.Paths {
		expose = expose.With(2, fields{}.WithInt(1, e.ListenerPort).WithText(2, e.Path).WithInt(3, e.LocalPathPort).
			WithText(4, e.Protocol).WithBool(5, e.ParsedFromCheck))
	}
	logs, transparent := p.AccessLogs, p.TransparentProxy
	f := fields{}.WithText(1, p.DestinationServiceName).WithText(2, p.DestinationServiceID).
		WithText(3, p.LocalServiceAddress).WithInt(4, p.LocalServicePort).WithStruct(5, p.Config).
		With(7, fields{}.WithText(1, p.MeshGateway.Mode)).With(8, expose).WithText(9, p.Mode).
		With(10, fields{}.WithInt(1, transparent.OutboundListenerPort).WithBool(2, transparent.DialedDirectly)).
		WithText(11, p.LocalServiceSocketPath).
		With(13, fields{}.WithBool(1, logs.Enabled).WithBool(2, logs.DisableListenerLogs).WithText(3, logs.Type).
			WithText(4, logs.Path).WithText(5, logs.JSONFormat).WithText(6, logs.TextFormat))
	for _, port := range p.LocalServicePorts {
		f = f.With(14, servicePort(port))
	}
	for i := range p.Upstreams {
		f = f.With(6, upstream(&p.Upstreams[i]))
	}
	for _, x := range p.EnvoyExtensions {
		f = f.With(12, envoyExtension(x))
	}
	return f
}

func upstream(u *catalog.Upstream) fields {
	return fields{}.WithText(1, u.DestinationType).WithText(2, u.DestinationNamespace).WithText(3, u.DestinationName).
		WithText(4, u.Datacenter).WithText(5, u.LocalBindAddress).WithInt(6, u.LocalBindPort).WithStruct(7, u.Config).
		With(8, fields{}.WithText(1, u.MeshGateway.Mode)).WithBool(9, u.CentrallyConfigured).
		WithText(10, u.LocalBindSocketPath).WithText(11, u.LocalBindSocketMode).WithText(12, u.DestinationPartition).
		WithText(13, u.DestinationPeer).WithText(14, u.DestinationPort)
}

func envoyExtension(named map[string]any) fields {
	var x entry.EnvoyExtension
	text, _ := json.Marshal(named) // it came from JSON
	_ = json.Unmarshal(text, &x)   // a field of another type stays empty
	return fields{}.WithText(1, x.Name).WithBool(2, x.Required).WithStruct(3, x.Arguments).
		WithText(4, x.ConsulVersion).WithText(5, x.EnvoyVersion)
}

func healthCheck(c *catalog.HealthCheck) fields {
	return fields{}.WithText(1, c.Node).WithText(2, c.CheckID).WithText(3, c.Name).WithText(4, c.Status).
		WithText(5, c.Notes).WithText(6, c.Output).WithText(7, c.ServiceID).WithText(8, c.ServiceName).
		WithTexts(9, c.ServiceTags...).With(10, healthCheckDefinition(c.Definition.Probe)).
		With(11, raftIndex(c.RaftIndex)).WithText(12, c.Type).WithInt(14, c.ExposedPort).WithText(15, c.Interval).
		WithText(16, c.Timeout).WithText(17, c.PeerName)
}

func healthCheckDefinition(p *catalog.Probe) fields {
	if p == nil {
		return nil
	}
	f := fields{}.WithText(1, p.HTTP).WithBool(2, p.TLSSkipVerify).WithText(4, p.Method).WithText(5, p.TCP).
		WithOptional(6, duration(p.Interval)).WithOptional(7, duration(p.Timeout)).
		WithOptional(8, duration(p.DeregisterCriticalServiceAfter)).
		WithText(13, p.GRPC).WithBool(14, p.GRPCUseTLS).WithText(18, p.Body).WithText(19, p.TLSServerName).
		WithText(20, p.H2PING).WithBool(21, p.H2PingUseTLS).WithBool(22, p.DisableRedirects).WithText(23, p.UDP).
		WithText(24, p.OSService).WithBool(25, p.TCPUseTLS).WithText(26, p.SessionName)
	return pb.WithMap(f, 3, p.Header, func(values []string) fields { return fields{}.WithTexts(1, values...) })
}

func duration(text string) fields {
	d, err := time.ParseDuration(text)
	if err != nil {
		return nil
	}
	return fields{}.WithUint(1, uint64(d/time.Second)).WithUint(2, uint64(d%time.Second))
}
