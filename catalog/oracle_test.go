package catalog

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"concord/catalog/internal/some"
)

// oracle is the catalog in plain maps, written to be obviously right and nothing else. Node names, service IDs and
// check IDs are its keys in lower case.
type oracle struct {
	nodes     map[string]Node
	services  map[[2]string]NodeService // node, service ID
	checks    map[[2]string]HealthCheck // node, check ID
	kv        map[string]DirEntry
	coords    map[string]Coordinate // by node, as a part of a key, and segment
	sessions  map[string]Session
	delays    map[string]LockDelay
	ttls      map[string]KeyTTL
	ended     map[string]uint64 // when a key was deleted last
	virtual   map[string]int    // the last byte of the virtual address of a service in the mesh
	queries   map[string]PreparedQuery
	autopilot *AutopilotConfig
	authority *Authority
	answer    *TxnAnswer // of the last transaction that wrote
	acls      *aclOracle
}

func newOracle() *oracle {
	return &oracle{map[string]Node{}, map[[2]string]NodeService{}, map[[2]string]HealthCheck{}, map[string]DirEntry{},
		map[string]Coordinate{}, map[string]Session{}, map[string]LockDelay{}, map[string]KeyTTL{},
		map[string]uint64{}, map[string]int{}, map[string]PreparedQuery{}, nil, nil, nil, newACLOracle()}
}

func lower(s string) string { return strings.ToLower(s) }

// GoString prints what a definition has, and not where that is.
func (d CheckDefinition) GoString() string {
	if d.Probe == nil {
		return "{}"
	}
	return fmt.Sprintf("%#v", *d.Probe)
}

// same tells whether two records print the same.
func same(a, b any) bool { return fmt.Sprintf("%#v", a) == fmt.Sprintf("%#v", b) }

func (o *oracle) apply(i uint64, cmd Command) (ok bool, refused bool) {
	defer o.endSessions(i)
	if ok, refused, known := o.acls.apply(i, cmd); known {
		return ok, refused
	}
	switch c := cmd.(type) {
	case *Guarded:
		return o.guarded(i, c)
	case *Register:
		return o.register(i, c)
	case *Deregister:
		n := lower(c.Node)
		if cur, exists := o.nodes[n]; exists && c.NodeID != "" && c.NodeID != cur.ID {
			return false, true
		}
		switch {
		case c.ServiceID != "":
			o.dropService(n, lower(c.ServiceID))
		case c.CheckID != "":
			delete(o.checks, [2]string{n, lower(c.CheckID)})
		default:
			o.dropNode(n)
		}
	case *KVWrite:
		return o.write(i, c)
	case *TxnWrite:
		o.answer = o.txn(i, c.Ops)
		return len(o.answer.Errors) == 0, false
	case *UpdateCoordinates:
		for _, u := range c.Updates {
			o.place(i, u)
		}
	case *CreateSession:
		s := c.Session
		if _, taken := o.sessions[s.ID]; taken || o.lost(s) {
			return false, true
		}
		s.RaftIndex = RaftIndex{i, i}
		o.sessions[s.ID] = s
		o.tellFollowers(i, s)
	case *EndLockDelays:
		for _, d := range c.Delays {
			if o.delays[d.Key].CreateIndex == d.CreateIndex {
				delete(o.delays, d.Key)
			}
		}
	case *DestroySession:
		o.endSession(i, c.ID)
	case *WriteWithTTL:
		if ok, refused := o.writeFor(i, &c.Write, TTL(c.TTL)); !ok {
			return ok, refused
		}
		o.ttls[c.Write.Key] = KeyTTL{c.Write.Key, c.TTL, o.kv[c.Write.Key].ModifyIndex, RaftIndex{i, i}}
	case *EndKeys:
		for _, t := range c.Keys {
			ttl, there := o.ttls[t.Key]
			if !there || ttl.CreateIndex != t.CreateIndex {
				continue
			}
			delete(o.ttls, t.Key)
			if o.kv[t.Key].ModifyIndex == ttl.Written {
				o.drop(i, t.Key)
			}
		}
	case *WriteQuery:
		return o.writeQuery(i, c)
	case *DeleteQuery:
		_, there := o.queries[c.ID]
		delete(o.queries, c.ID)
		return there, !there
	case *WriteAuthority:
		return o.writeAuthority(i, c.Authority), false
	case *SetAutopilot:
		cur := uint64(0)
		if o.autopilot != nil {
			cur = o.autopilot.ModifyIndex
		}
		if c.CAS && cur != c.Config.ModifyIndex {
			return false, false
		}
		n := c.Config
		n.RaftIndex = RaftIndex{i, i}
		if old := o.autopilot; old != nil {
			n.RaftIndex = old.RaftIndex
			if n != *old {
				n.ModifyIndex = i
			}
		}
		o.autopilot = &n
	default:
		panic("unknown command")
	}
	return true, false
}

// lost tells whether a session lacks its node or one of its checks.
func (o *oracle) lost(s Session) bool {
	_, there := o.nodes[lower(s.Node)]
	return !there || slices.ContainsFunc(s.checks(), func(id string) bool {
		c, there := o.checks[[2]string{lower(s.Node), lower(id)}]
		return !there || c.Status == HealthCritical && !keptBy(c, s)
	})
}

// keptBy tells whether a check is passing because of a session.
func keptBy(c HealthCheck, s Session) bool {
	return s.Name != "" && c.Type == "session" && c.Definition.Probe != nil && c.Definition.SessionName == s.Name
}

func (o *oracle) tellFollowers(i uint64, s Session) {
	for k, c := range o.checks {
		if k[0] == lower(s.Node) && keptBy(c, s) {
			c.Status, c.Output = HealthCritical, "Session '"+s.ID+"' is invalid"
			o.putCheck(i, k[0], c)
		}
	}
}

func (o *oracle) endSession(i uint64, id string) {
	s := o.sessions[id]
	for k, e := range o.kv {
		if e.Session == id && s.LockDelay > 0 {
			o.delays[k] = LockDelay{k, min(s.LockDelay, MaxLockDelay), RaftIndex{i, i}}
		}
		switch {
		case e.Session != id:
		case s.Behavior == BehaviorDelete:
			o.drop(i, k)
		default:
			e.Session, e.ModifyIndex, e.TTL = "", i, 0
			o.kv[k] = e
		}
	}
	maps.DeleteFunc(o.queries, func(_ string, q PreparedQuery) bool { return q.Session == id })
	delete(o.sessions, id)
	o.tellFollowers(i, s)
}

func (o *oracle) writeQuery(i uint64, c *WriteQuery) (bool, bool) {
	q := c.Query
	old, exists := o.queries[q.ID]
	_, bound := o.sessions[q.Session]
	_, alias := o.queries[q.Name]
	if !exists && c.Update || q.Session != "" && !bound || alias {
		return false, true
	}
	for id, other := range o.queries {
		named := q.Name != "" || q.Template.Type != "" && other.Template.Type != ""
		if id != q.ID && named && lower(other.Name) == lower(q.Name) || lower(other.Name) == lower(q.ID) {
			return false, true
		}
	}
	if q.RaftIndex = old.RaftIndex; exists && same(q, old) {
		return true, false
	}
	if q.ModifyIndex = i; !exists {
		q.CreateIndex = i
	}
	o.queries[q.ID] = q
	return true, false
}

// endSessions ends those that have lost something, until all have what they need.
func (o *oracle) endSessions(i uint64) {
	lost := slices.DeleteFunc(sortedKeys(o.sessions, strings.Compare), func(id string) bool { return !o.lost(o.sessions[id]) })
	for _, id := range lost {
		o.endSession(i, id)
	}
	if len(lost) > 0 {
		o.endSessions(i)
	}
}

func (o *oracle) dropService(n, id string) {
	defer o.freeVirtual()
	delete(o.services, [2]string{n, id})
	for k, c := range o.checks {
		if k[0] == n && c.ServiceID != "" && lower(c.ServiceID) == id {
			delete(o.checks, k)
		}
	}
}

// serves returns the service that an instance serves in the mesh.
func serves(s NodeService) string {
	if s.Kind == KindProxy {
		return lower(s.Proxy.Config().DestinationServiceName)
	}
	if s.Connect.Native {
		return lower(s.Service)
	}
	return ""
}

func (o *oracle) tagVirtual(s *NodeService) {
	to := serves(*s)
	if to == "" {
		return
	}
	if o.virtual[to] == 0 {
		taken := slices.Collect(maps.Values(o.virtual))
		for o.virtual[to] = 1; slices.Contains(taken, o.virtual[to]); {
			o.virtual[to]++
		}
	}
	tagged := map[string]ServiceAddress{"consul-virtual": {fmt.Sprint("240.0.0.", o.virtual[to]), s.Port}}
	s.TaggedAddresses = tagged
}

// freeVirtual forgets the virtual addresses of services that have no instance any more.
func (o *oracle) freeVirtual() {
	for to := range o.virtual {
		served := false
		for _, s := range o.services {
			served = served || serves(s) == to || lower(s.Service) == to
		}
		if !served {
			delete(o.virtual, to)
		}
	}
}

func (o *oracle) place(i uint64, u Coordinate) {
	n, there := o.nodes[lower(u.Node)]
	if !there {
		return
	}
	u.Node = n.Node
	old, exists := o.coords[fold(u.Node)+u.Segment]
	u.RaftIndex = RaftIndex{i, i}
	if exists {
		u.RaftIndex = old.RaftIndex
		if u == old {
			return
		}
		u.ModifyIndex = i
	}
	o.coords[fold(u.Node)+u.Segment] = u
}

func (o *oracle) dropNode(n string) {
	defer o.freeVirtual()
	delete(o.nodes, n)
	maps.DeleteFunc(o.coords, func(k string, _ Coordinate) bool { return strings.HasPrefix(k, esc(n)) })
	for k := range o.services {
		if k[0] == n {
			delete(o.services, k)
		}
	}
	for k := range o.checks {
		if k[0] == n {
			delete(o.checks, k)
		}
	}
}

func (o *oracle) register(i uint64, c *Register) (bool, bool) {
	name := lower(c.Node)
	if cur, exists := o.nodes[name]; exists && c.NodeID != "" && c.NodeID != cur.ID {
		return false, true
	}
	for _, check := range c.checks() {
		_, there := o.services[[2]string{name, lower(check.ServiceID)}]
		mine := c.Service != nil && (lower(c.Service.ID) == lower(check.ServiceID) || c.Service.ID == "" && lower(c.Service.Service) == lower(check.ServiceID))
		if check.ServiceID != "" && !there && !mine {
			return false, true
		}
	}
	if cur, exists := o.nodes[name]; !exists || !c.SkipNodeUpdate {
		n := Node{ID: c.ID, Node: c.Node, Address: c.Address, Datacenter: c.Datacenter, TaggedAddresses: c.TaggedAddresses, Meta: c.NodeMeta, RaftIndex: cur.RaftIndex}
		if !exists || !same(n, cur) {
			base, other := cur, ""
			if c.ID != "" {
				known := false
				for k, v := range o.nodes {
					if v.ID == c.ID {
						known, base = true, v
						if k != name {
							other = k
						}
					}
				}
				taken := exists && cur.ID != c.ID && !(cur.ID == "" && !known)
				if serf, ok := o.checks[[2]string{name, "serfhealth"}]; taken && ok && serf.Status != HealthCritical && (!known || other != "") {
					return false, true
				}
			}
			if other != "" {
				o.dropNode(other)
			}
			n.RaftIndex = RaftIndex{base.CreateIndex, i}
			if base.CreateIndex == 0 {
				n.CreateIndex = i
			}
			o.nodes[name] = n
		}
	}
	if c.Service != nil {
		o.putService(i, name, *c.Service)
	}
	for _, check := range c.checks() {
		hc := *check
		hc.Node = c.Node
		if hc.CheckID == "" {
			hc.CheckID = hc.Name
		}
		if hc.Status == "" {
			hc.Status = "critical"
		}
		o.putCheck(i, name, hc)
		o.endSessions(i)
	}
	return true, false
}

func (o *oracle) putService(i uint64, node string, s NodeService) {
	if s.ID == "" {
		s.ID = s.Service
	}
	if s.Tags == nil {
		s.Tags = []string{}
	}
	s.Weights = &Weights{1, 1}
	o.tagVirtual(&s)
	defer o.freeVirtual()
	k := [2]string{node, lower(s.ID)}
	old, exists := o.services[k]
	s.RaftIndex = old.RaftIndex
	if exists {
		w := s.Weights
		s.Weights = old.Weights // the pointer must not count
		if same(s, old) {
			return
		}
		s.Weights = w
	} else {
		s.CreateIndex = i
	}
	s.ModifyIndex = i
	o.services[k] = s
	for ck, c := range o.checks {
		if ck[0] == node && c.ServiceID != "" && lower(c.ServiceID) == lower(s.ID) {
			o.putCheck(i, node, c)
		}
	}
}

func (o *oracle) putCheck(i uint64, node string, c HealthCheck) {
	c.ServiceName, c.ServiceTags = "", []string{}
	if c.ServiceID != "" {
		s := o.services[[2]string{node, lower(c.ServiceID)}]
		c.ServiceName, c.ServiceTags = s.Service, s.Tags
	}
	for _, id := range slices.Backward(sortedKeys(o.sessions, strings.Compare)) {
		if s := o.sessions[id]; lower(s.Node) == node && keptBy(c, s) {
			c.Status, c.Output = HealthPassing, "Session '"+id+"' in force"
		}
	}
	k := [2]string{node, lower(c.CheckID)}
	old, exists := o.checks[k]
	c.RaftIndex = old.RaftIndex
	if exists && same(c, old) {
		return
	}
	if !exists {
		c.CreateIndex = i
	}
	c.ModifyIndex = i
	o.checks[k] = c
}

func (o *oracle) write(i uint64, c *KVWrite) (bool, bool) { return o.writeFor(i, c, 0) }

func (o *oracle) writeFor(i uint64, c *KVWrite, ttl TTL) (bool, bool) {
	old, exists := o.kv[c.Key]
	switch c.Op {
	case KVDeleteTree:
		below := func(k string) bool { return strings.HasPrefix(k, c.Key) }
		if slices.ContainsFunc(slices.Collect(maps.Keys(o.kv)), below) {
			for _, k := range some.Keys {
				if below(k) {
					delete(o.kv, k)
					delete(o.ttls, k)
					o.ended[k] = i
				}
			}
		}
	case KVDelete:
		o.drop(i, c.Key)
	case KVDeleteCAS:
		if exists && old.ModifyIndex != c.Index {
			return false, false
		}
		o.drop(i, c.Key)
	case KVCAS:
		if c.Index == 0 && exists || c.Index != 0 && old.ModifyIndex != c.Index {
			return false, false
		}
		o.set(i, c, old.Session, ttl)
	case KVSet:
		o.set(i, c, old.Session, ttl)
	case KVLock:
		if _, delayed := o.delays[c.Key]; delayed {
			return false, false
		}
		if _, there := o.sessions[c.Session]; !there {
			return false, true
		}
		if old.Session != "" && old.Session != c.Session {
			return false, false
		}
		o.set(i, c, c.Session, ttl)
	case KVUnlock:
		if old.Session != c.Session {
			return false, false
		}
		o.set(i, c, "", ttl)
	}
	return true, false
}

func (o *oracle) drop(i uint64, name string) {
	if _, there := o.kv[name]; there {
		delete(o.kv, name)
		delete(o.ttls, name)
		o.ended[name] = i
	}
}

func (o *oracle) set(i uint64, c *KVWrite, session string, ttl TTL) {
	old, exists := o.kv[c.Key]
	n := DirEntry{Key: c.Key, Value: c.Value, Flags: c.Flags, Session: session, LockIndex: old.LockIndex,
		RaftIndex: RaftIndex{i, i}, TTL: ttl}
	if session != "" && session != old.Session {
		if n.LockIndex++; old.LockIndex == 0 {
			n.LockIndex = max(1, o.ended[c.Key])
		}
		n.LockIndex = max(old.LockIndex, min(n.LockIndex, i))
	}
	if exists {
		n.CreateIndex = old.CreateIndex
		if old.ModifyIndex = i; same(n, old) {
			delete(o.ttls, c.Key)
			return
		}
	}
	if old = o.kv[c.Key]; old.ModifyIndex == i {
		delete(o.ttls, c.Key)
	}
	o.kv[c.Key] = n
}

func sortedKeys[K comparable, V any](m map[K]V, compare func(a, b K) int) []K {
	return slices.SortedFunc(maps.Keys(m), compare)
}

func comparePairs(a, b [2]string) int { return slices.Compare(a[:], b[:]) }
