package catalogtest

import (
	"slices"
	"strings"
	"time"

	"concord/catalog"
	"concord/catalog/internal/some"
	"concord/swim/coordinate"
)

var (
	services     = []string{"web", "Web", "db", "w\x00"}
	tags         = [][]string{nil, {"a"}, {"b", "a", "b"}, {""}}
	checks       = []string{"c1", "c2", "serfHealth"}
	states       = []string{"passing", "warning", "critical", "", "odd"}
	sessionNames = []string{"", "s", "s", "S"}
	queryNames   = []string{"", "a", "A", "ab", "abc", "b", "a\x00", some.QueryIDs[1]}
	metas        = []map[string]string{nil, nil, {"os": "a"}, {"os": "b", "x": ""}}
	gatewayKinds = []string{catalog.KindTerminatingGateway, catalog.KindIngressGateway, catalog.KindMeshGateway,
		catalog.KindAPIGateway}
)

// Core draws a command about nodes, services, checks, keys, sessions, prepared queries or the servers' settings.
func (g *Generator) Core(index uint64) catalog.Command {
	switch g.intn(33) {
	case 0, 1, 2, 3:
		return g.register()
	case 4, 5:
		return g.deregister()
	case 6:
		return g.authority()
	case 7, 8, 9:
		return g.key(catalog.KVSet, catalog.KVSet, catalog.KVDelete, catalog.KVDeleteTree)
	case 10, 11, 12:
		return g.key(catalog.KVLock, catalog.KVLock, catalog.KVLock, catalog.KVUnlock, catalog.KVCAS,
			catalog.KVDeleteCAS)
	case 13:
		return g.coordinates()
	case 14, 15, 16, 17:
		return &catalog.TxnWrite{Ops: g.transaction(index, slices.Concat(writeVerbs, readVerbs))}
	case 18, 19, 20:
		return g.session()
	case 21, 22:
		lock := existing(g, &catalog.LocksQuery{}, catalog.DirEntry{Session: g.sessionID()})
		return &catalog.DestroySession{ID: lock.Session}
	case 23, 24:
		return g.endLockDelays()
	case 25:
		return &catalog.WriteWithTTL{Write: *g.key(catalog.KVSet, catalog.KVCAS), TTL: pick(g, catalog.MinKeyTTL, time.Hour)}
	case 26, 27:
		return g.endKeys()
	case 28, 29, 30:
		return g.preparedQuery()
	case 31:
		return &catalog.DeleteQuery{ID: pick(g, some.QueryIDs...)}
	}
	set := &catalog.SetAutopilot{CAS: g.oneIn(2)}
	set.Config.MinQuorum = uint(g.intn(3))
	set.Config.ModifyIndex = g.expected(record[catalog.AutopilotConfig](g, &catalog.AutopilotQuery{}).ModifyIndex)
	return set
}

func (g *Generator) register() *catalog.Register {
	r := &catalog.Register{ID: pick(g, some.NodeIDs...), Node: pick(g, some.Nodes...),
		Address: pick(g, "10.0.0.1", "10.0.0.2"), NodeMeta: pick(g, metas...), SkipNodeUpdate: g.oneIn(2)}
	if r.SkipNodeUpdate {
		r.NodeID = g.orNone(some.NodeIDs...)
	}
	if g.oneIn(2) {
		r.Service = g.service()
	}
	for range g.intn(3) {
		check := g.check()
		check.Name, check.CheckID = check.CheckID, ""
		r.Checks = append(r.Checks, check)
	}
	return r
}

// service draws an instance. Its ID says nothing about its name or kind, so it may replace any other.
func (g *Generator) service() *catalog.NodeService {
	s := &catalog.NodeService{ID: g.orNone(services...), Service: pick(g, services...), Tags: pick(g, tags...),
		Port: g.intn(2), Address: g.orNone("10.0.0.2", "10.0.0.3")}
	s.Connect.Native = g.oneIn(4)
	switch g.intn(3) {
	case 1:
		to := catalog.ProxyConfig{DestinationServiceName: strings.Trim(pick(g, services...), "\x00")}
		s.Kind, s.Proxy = catalog.KindProxy, to.Proxy()
	case 2:
		s.Kind = pick(g, gatewayKinds...)
	}
	return s
}

func (g *Generator) check() *catalog.HealthCheck {
	c := &catalog.HealthCheck{CheckID: pick(g, checks...), Status: pick(g, states...),
		ServiceID: g.orNone(services...), Output: g.orNone("ok")}
	if g.oneIn(3) {
		c.Type, c.Definition.Probe = "session", &catalog.Probe{SessionName: pick(g, sessionNames[1:]...), HTTP: "x"}
	}
	return c
}

func (g *Generator) deregister() catalog.Command {
	d := &catalog.Deregister{Node: pick(g, some.Nodes...), NodeID: pick(g, some.NodeIDs...)}
	switch g.intn(5) {
	case 0, 1:
		d.ServiceID = pick(g, services...)
	case 2, 3:
		d.CheckID = pick(g, checks...)
	}
	return d
}

func (g *Generator) coordinates() catalog.Command {
	u := &catalog.UpdateCoordinates{}
	for range 1 + g.intn(3) {
		c := catalog.Coordinate{Node: pick(g, some.Nodes...), Segment: pick(g, "", "", "alpha"), Coord: coordinate.New()}
		c.Coord.Vec[0] = float64(g.intn(5)-2) / 100
		u.Updates = append(u.Updates, c)
	}
	return u
}

func (g *Generator) key(ops ...catalog.KVOp) *catalog.KVWrite {
	name := pick(g, some.Keys...)
	return &catalog.KVWrite{Op: pick(g, ops...), Key: name, Value: pick(g, nil, []byte("x"), []byte("yy")),
		Flags: uint64(g.intn(2)), Session: g.sessionID(),
		Index: g.expected(record[catalog.DirEntry](g, &catalog.KVGetQuery{Key: name}).ModifyIndex)}
}

func (g *Generator) sessionID() string {
	return existing(g, &catalog.SessionsQuery{}, catalog.Session{ID: pick(g, some.Sessions...)}).ID
}

func (g *Generator) session() catalog.Command {
	node := existing(g, &catalog.NodesQuery{}, catalog.Node{Node: pick(g, some.Nodes...)}).Node
	return &catalog.CreateSession{Session: catalog.Session{ID: pick(g, some.Sessions...), Name: pick(g, sessionNames...),
		Node: node, Behavior: pick(g, catalog.BehaviorRelease, catalog.BehaviorDelete),
		LockDelay: pick(g, 0, time.Second, time.Hour), NodeChecks: pick(g, nil, nil, nil, checks[:1:1], checks[:2:2])}}
}

func (g *Generator) endLockDelays() catalog.Command {
	end := &catalog.EndLockDelays{}
	for _, d := range list[catalog.LockDelay](g, &catalog.LockDelaysQuery{}) {
		began := catalog.RaftIndex{CreateIndex: g.expected(d.CreateIndex)}
		end.Delays = append(end.Delays, catalog.LockDelay{Key: d.Key, RaftIndex: began})
	}
	return end
}

func (g *Generator) endKeys() catalog.Command {
	end := &catalog.EndKeys{}
	for _, ttl := range list[catalog.KeyTTL](g, &catalog.KeyTTLsQuery{}) {
		began := catalog.RaftIndex{CreateIndex: g.expected(ttl.CreateIndex)}
		end.Keys = append(end.Keys, catalog.KeyTTL{Key: ttl.Key, RaftIndex: began})
	}
	return end
}

func (g *Generator) preparedQuery() catalog.Command {
	q := catalog.PreparedQuery{ID: pick(g, some.QueryIDs...), Name: pick(g, queryNames...),
		Session: g.orNone(g.sessionID()), Token: g.orNone(some.Secret(some.ACLIDs[0]))}
	q.Template.Type = g.orNone(catalog.TemplatePrefix)
	q.Service = catalog.ServiceQuery{Service: "web", Tags: pick(g, tags...)}
	exists := len(list[catalog.PreparedQuery](g, &catalog.PreparedQueries{ID: q.ID})) > 0
	return &catalog.WriteQuery{Query: q, Update: g.mostly(exists)}
}

func (g *Generator) authority() catalog.Command {
	a := catalog.Authority{ID: pick(g, some.ACLIDs[:2]...), RootCert: "cert", PrivateKey: "key"}
	a.ModifyIndex = g.expected(record[catalog.Authority](g, &catalog.AuthorityQuery{}).ModifyIndex)
	if g.mostly(true) {
		a.Config = &catalog.AuthorityConfig{Provider: pick(g, "consul", "vault")}
		for n := range 1 + g.intn(3) {
			a.Roots = append(a.Roots, &catalog.Root{ID: string(rune('a' + n))})
		}
		pick(g, a.Roots...).Active = true
	}
	return &catalog.WriteAuthority{Authority: a}
}
