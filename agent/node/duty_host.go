package node

import (
	"net/netip"
	"time"

	"concord/agent/node/duty"
	"concord/agent/node/local"
	"concord/agent/wire"
	"concord/catalog"
	"concord/swim"
)

// dutyHost is the server as package duty sees it: a duty.Server, a duty.Roster, a duty.Secondary and a
// duty.Federation.
type dutyHost struct{ s *server }

// firstEntries are all that the log of a new cluster has: its configuration, and the empty entry of its first leader.
const firstEntries = 2

func newDutyHost(s *server) duty.Host {
	h := dutyHost{s}
	s.foreign.Ask = func(members []swim.Member) { s.n.env.Foreign(ForeignTask{Ask: members}) }
	return duty.Host{Server: h, Pool: s.n.lan, Roster: h, Foreign: &s.foreign, Secondary: h, OtherRanges: h.otherRanges,
		NewLog: func() bool { return s.raft.LastIndex() <= firstEntries }, Rand: s.n.rng, Federation: h}
}

func (c *Config) duties() duty.Config {
	return duty.Config{Name: c.Name, Datacenter: c.Datacenter, Closed: c.Closed, StrictSessionTTL: c.StrictSessionTTL,
		Raft: c.Raft, ConfigEntries: c.ConfigEntries, VirtualRanges: c.VirtualRanges, SwitchTime: c.SwitchTime,
		ReconnectTimeout: c.LAN.Swim.ReconnectTimeout, CoordinatePeriod: c.Coordinates.Period,
		Host: c.LAN.Swim.Addr.Addr(), AllowedLAN: c.AllowedLAN,
		BatchSize: c.Coordinates.BatchSize, MaxBatches: c.Coordinates.MaxBatches,
		ACLs: c.ACL.Enabled, DefaultAllow: c.ACL.Open, InitialManagement: c.ACL.InitialManagement,
		Primary: c.ACL.Primary, ReplicatesEntries: c.copiesEntries(), ReplicatesACLs: c.copiesACLs(),
		ReplicatesTokens: c.ACL.CopyTokens, CachesTokens: c.hasGuests(), TokenTTL: c.ACL.GuestTTL,
		DenyWhenDown: c.ACL.EndGuests}
}

func (h dutyHost) Now() time.Duration { return h.s.n.now }
func (h dutyHost) Wall() time.Time    { return h.s.n.wallTime() }

func (h dutyHost) Request(req *wire.Request, done func(*wire.Response)) { h.s.n.ask(req, done) }

func (h dutyHost) Log(level duty.Level, component, message string, args ...any) {
	h.s.n.log([...]Level{duty.Info: Info, duty.Warn: Warn, duty.Error: Error}[level], component, message, args...)
}

func (h dutyHost) Leadership() (duty.Leadership, bool) {
	l, leads := h.s.leadership()
	return l.forDuty(), leads
}

func (h dutyHost) ReplicationToken() string { return h.s.n.local.Tokens().Replication }
func (h dutyHost) KnownToAll() uint8        { return h.s.levels.Stored() }
func (h dutyHost) ForgetRefusals()          { clear(h.s.lookups.refusals) }

func (h dutyHost) OtherReplicatesTokens() bool {
	n := h.s.n
	for _, v := range h.s.config.Servers {
		if m, _ := n.lan.Member(n.roster.server(string(v.ID)).Name); v.ID != n.cfg.Raft.ID && m.Tags[tagTokens] != "" {
			return true
		}
	}
	return false
}

func (h dutyHost) ReadApplied(q catalog.Query, done func(*wire.Response)) {
	h.s.reads.own(nil, q, func(t *ReadTask) { done(t.Response) })
}

func (h dutyHost) Confirmed(m swim.Member) bool { return h.s.n.roster.proven(h.s.n.now, m) }
func (h dutyHost) ReconcileServers()            { membership(h).reconcile() }
func (h dutyHost) SoleVoter() bool              { return h.s.otherVoters() == 0 }

func (h dutyHost) ReportTwin(first, second swim.Member) {
	h.s.n.roster.reportTwin(h.s.n.now, second.ID, first.Name, first.Addr.String(), second.Name, second.Addr.String())
}

func (h dutyHost) Describe(m swim.Member) duty.Agent {
	role := m.Tags[tagRole]
	a := duty.Agent{Server: role == roleServer, Client: role == roleClient, Version: Release(m.Tags[tagBuild]),
		Stranded: local.Stranded(m.Tags[tagStranded])}
	if info, ok := h.s.n.cfg.serverOf(m); ok {
		a.Service = consulService(info)
	}
	return a
}

// consulService is the service under which a server itself is found.
func consulService(info serverInfo) *catalog.NodeService {
	port := 0
	if a, err := netip.ParseAddrPort(string(info.Addr)); err == nil {
		port = int(a.Port())
	}
	meta := map[string]string{"version": info.Build, "raft_version": "3", "non_voter": "false", "read_replica": "false",
		"serf_protocol_min": "1", "serf_protocol_max": "5", "serf_protocol_current": "2"}
	for name, value := range map[string]string{tagGRPC: info.grpc, tagGRPCTLS: info.grpcTLS} {
		if value != "" {
			meta[name] = value
		}
	}
	return &catalog.NodeService{ID: catalog.ConsulServiceID, Service: catalog.ConsulServiceName, Port: port,
		Tags: []string{}, Meta: meta}
}

// otherRanges finds a server of the Raft configuration whose tag has other virtual IP ranges than this server's.
func (h dutyHost) otherRanges() (name string, found bool) {
	n := h.s.n
	for _, v := range h.s.config.Servers {
		name := n.roster.server(string(v.ID)).Name
		if m, _ := n.lan.Member(name); v.ID != n.cfg.Raft.ID && m.Tags[tagRanges] != rangesTag(n.cfg.VirtualRanges) {
			return name, true
		}
	}
	return "", false
}

// rangesTag is the value of tagRanges, and is empty for a server without ranges.
func rangesTag(v catalog.VirtualRanges) string {
	if v == (catalog.VirtualRanges{}) {
		return ""
	}
	return v.IPv4 + "," + v.IPv6
}
