package local

import "concord/catalog"

// definitions returns Op.Definitions for the removal of a service. Its checks outlive it here until the catalog has
// forgotten it, so they are still there however it was removed, and for each retry.
func (l *State) definitions(service key) string {
	var all []catalog.AgentCheck
	for _, id := range l.members[service] {
		d := &l.checks[id].def
		if kind := d.Kind(); kind == "" || kind == KindMaintenance || len(d.Args) > 0 {
			continue
		}
		c := catalog.AgentCheck{CheckID: d.ID, TTL: text(d.TTL), AliasNode: d.AliasNode, AliasService: d.AliasService,
			SuccessBeforePassing: d.SuccessBeforePassing, FailuresBeforeWarning: d.FailuresBeforeWarning,
			FailuresBeforeCritical: d.FailuresBeforeCritical,
			Probe: catalog.Probe{HTTP: d.HTTP, Method: d.Method, Header: d.Header, Body: d.Body,
				TLSServerName: d.TLSServerName, TLSSkipVerify: d.TLSSkipVerify, DisableRedirects: d.DisableRedirects,
				TCP: d.TCP, TCPUseTLS: d.TCPUseTLS, UDP: d.UDP, GRPC: d.GRPC, GRPCUseTLS: d.GRPCUseTLS,
				H2PING: d.H2PING, H2PingUseTLS: d.H2PingUseTLS, OSService: d.OSService,
				Interval: text(d.Interval), Timeout: text(d.Timeout),
				DeregisterCriticalServiceAfter: text(d.DeregisterCriticalServiceAfter)}}
		// These two defaults were filled in by this agent, not by the client.
		if d.Status != catalog.HealthCritical {
			c.Status = d.Status
		}
		if d.OutputMaxSize != l.cfg.OutputMaxSize {
			c.OutputMaxSize = d.OutputMaxSize
		}
		all = append(all, c)
	}
	return catalog.EncodeDefinitions(all)
}
