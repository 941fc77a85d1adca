package sim

import (
	"fmt"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/sim/invariants"
)

// editor writes records of all kinds, and expects nothing: check_spare.go judges each entry, and a suite what has
// to follow. It has few names, so that its writes replace, rename and delete each other's records.
type editor struct {
	loop
	count int
}

const editedPrefix = "edit/"

var (
	editedKeys     = []string{editedPrefix + "a", editedPrefix + "a/", editedPrefix + "a/b", editedPrefix + "a/b/c"}
	editedNodes    = []string{"edited-0", "edited-1"}
	editedServices = []string{"plan-a", "plan-b"} // an entryWriter writes their config entries
	editedTags     = []string{"blue", "green"}
	statuses       = []string{catalog.HealthPassing, catalog.HealthWarning, catalog.HealthCritical}
)

func editedID(number int) string { return fmt.Sprintf("40000000-0000-4000-8000-%012d", number) }

func editors(w *World) []actor {
	if w != w.worlds[0] {
		return nil
	}
	x := &editor{}
	x.loop = w.newLoop("editor", "editor", 5*ms, 40*ms, x.next)
	return []actor{x}
}

func (x *editor) next() {
	if x.w.nemesis.over {
		return
	}
	x.count++
	cmd := pick(x.rng, x.register, x.register, x.register, x.deregister, x.transaction, x.transaction, x.transaction,
		x.key, x.key, x.expiring, x.expiring, x.entry, x.setting, x.peering)()
	if catalog.Prepare(cmd) == nil {
		x.expectIndexes(cmd)
	}
	req := commandBy(managementSecret, cmd)
	switch cmd.(type) {
	case *catalog.WritePeering, *catalog.WriteTrust, *catalog.WriteImported: // only a leader may write these
		if leader := x.w.leader(); leader != nil {
			req.Trusted = true
			leader.request(req, func(*wire.Response) {})
		}
	default:
		x.w.askAny(x.rng, req, func(*wire.Response) {})
	}
	x.later()
}

// expectIndexes gives some conditions the right index, and the others one that is just wrong.
func (x *editor) expectIndexes(cmd catalog.Command) {
	for _, c := range invariants.Reader(x.w.checks.spare.read).Conditions(cmd) {
		if *c.Expected = c.Current; x.rng.Chance(3, 5) {
			*c.Expected = pick(x.rng, 0, max(c.Current, 1)-1, c.Current+1)
		}
	}
}

func (x *editor) node() *catalog.Node {
	r, number := x.rng, x.rng.IntN(len(editedNodes))
	n := &catalog.Node{Node: editedNodes[number], ID: editedID(number), Address: pick(r, "192.0.2.2", "192.0.2.3"),
		Meta: map[string]string{"rack": pick(r, editedTags...)}}
	if r.Chance(1, 16) { // a known ID under another name renames its node
		n.ID = pick(r, "", editedID(0), editedID(1))
	}
	return n
}

// service draws an instance, which may replace one of another name or kind.
func (x *editor) service() *catalog.NodeService {
	r := x.rng
	s := &catalog.NodeService{ID: pick(r, "one", "two"), Service: pick(r, editedServices...), Port: 80 + r.IntN(2),
		Tags: []string{pick(r, editedTags...)}}
	switch r.IntN(8) {
	case 0:
		s.Connect.Native = true
	case 1:
		s.Proxy = catalog.Proxy(fmt.Sprintf(`{"DestinationServiceName":%q}`, s.Service))
		s.Kind, s.Service = catalog.KindProxy, catalog.KindProxy
	case 2, 3:
		s.Kind = pick(r, catalog.KindMeshGateway, catalog.KindIngressGateway, catalog.KindTerminatingGateway)
		s.Service = s.Kind
	}
	return s
}

func (x *editor) check(node string) *catalog.HealthCheck {
	r := x.rng
	return &catalog.HealthCheck{Node: node, CheckID: pick(r, "first", "second"), Name: "edited",
		ServiceID: pick(r, "", x.service().ID), Status: pick(r, statuses...), Output: pick(r, editedTags...)}
}

func (x *editor) register() catalog.Command {
	r, n := x.rng, x.node()
	return &catalog.Register{ID: n.ID, Node: n.Node, Address: n.Address, NodeMeta: n.Meta, SkipNodeUpdate: r.Chance(1, 2),
		Service: pick(r, nil, x.service(), x.service()), Check: pick(r, nil, x.check(n.Node))}
}

func (x *editor) deregister() catalog.Command {
	d := &catalog.Deregister{Node: x.node().Node}
	if n := x.rng.IntN(10); n < 5 {
		d.CheckID = x.check(d.Node).CheckID
	} else if n < 9 {
		d.ServiceID = x.service().ID
	}
	return d
}

func (x *editor) transaction() catalog.Command {
	r, txn := x.rng, &catalog.TxnWrite{}
	for range pick(r, 1, 1, 1, 2) {
		n := x.node()
		op := pick(r, catalog.TxnOp{Node: n}, catalog.TxnOp{ServiceNode: n.Node, Service: x.service()},
			catalog.TxnOp{Check: x.check(n.Node)},
			catalog.TxnOp{KV: &catalog.DirEntry{Key: pick(r, editedKeys...), Flags: uint64(x.count)}})
		op.Verb = pick(r, catalog.TxnCAS, catalog.TxnCAS, catalog.TxnCAS, catalog.TxnDeleteCAS, catalog.TxnDeleteCAS,
			catalog.TxnSet)
		if op.KV != nil && r.Chance(1, 3) {
			op.Verb = catalog.TxnCheckIndex
		}
		txn.Ops = append(txn.Ops, op)
	}
	return txn
}

func (x *editor) key() catalog.Command {
	return &catalog.KVWrite{Key: pick(x.rng, editedKeys...), Flags: uint64(x.count),
		Op: pick(x.rng, catalog.KVSet, catalog.KVSet, catalog.KVSet, catalog.KVCAS, catalog.KVCAS, catalog.KVDelete,
			catalog.KVDeleteCAS, catalog.KVDeleteCAS, catalog.KVDeleteTree)}
}

// expiring writes something that has a TTL, or that ends with a session.
func (x *editor) expiring() catalog.Command {
	r, session, ttl := x.rng, editedID(x.rng.IntN(2)), x.rng.Duration(second, 3*second)
	write := catalog.KVWrite{Op: pick(r, catalog.KVSet, catalog.KVCAS), Key: pick(r, editedKeys...)}
	switch r.IntN(10) {
	case 0, 1, 2:
		return &catalog.CreateSession{Session: catalog.Session{ID: session, Node: x.node().Node, TTL: sessionTTL.String(),
			LockDelay: ttl, Behavior: pick(r, catalog.BehaviorRelease, catalog.BehaviorDelete),
			NodeChecks: pick(r, nil, nil, []string{"first"})}}
	case 3, 4, 5:
		write.Op, write.Session = pick(r, catalog.KVLock, catalog.KVLock, catalog.KVLock, catalog.KVUnlock), session
		return &write
	case 6:
		id := editedID(x.count)
		return &catalog.WriteToken{Create: true, Token: catalog.Token{AccessorID: id, SecretID: "5" + id[1:],
			ExpirationTime: time.Unix(0, int64(x.w.Now()+ttl))}}
	case 7:
		return &catalog.WriteQuery{Query: catalog.PreparedQuery{ID: session, Name: editedServices[0], Session: session,
			Service: catalog.ServiceQuery{Service: editedServices[0]}}}
	}
	return &catalog.WriteWithTTL{Write: write, TTL: ttl}
}

func configEntry(kind, name, fields string) catalog.ConfigEntry {
	return catalog.ConfigEntry{Kind: kind, Name: name, Text: fmt.Sprintf(`{"Kind":%q,"Name":%q,%s}`, kind, name, fields)}
}

func (x *editor) entry() catalog.Command {
	r, name := x.rng, pick(x.rng, editedServices...)
	some := pick(r, name, "*")
	e := pick(r,
		configEntry("terminating-gateway", catalog.KindTerminatingGateway, `"Services":[{"Name":"`+some+`"}]`),
		configEntry("ingress-gateway", catalog.KindIngressGateway,
			`"Listeners":[{"Port":80,"Protocol":"http","Services":[{"Name":"`+some+`"}]}]`),
		configEntry("exported-services", "default",
			`"Services":[{"Name":"`+some+`","Consumers":[{"Peer":"`+otherCluster+`"}]}]`),
		configEntry("proxy-defaults", "global", `"Config":{"protocol":"`+pick(r, "tcp", "http")+`"}`),
		configEntry("service-intentions", name, `"Sources":[{"Name":"`+some+`","Action":"allow"}]`),
		configEntry("api-gateway", name, fmt.Sprintf(`"Listeners":[{"Name":"l%d","Port":80,"Protocol":"tcp"}]`, x.count)))
	if r.Chance(1, 4) {
		return &catalog.DeleteConfigEntry{Kind: e.Kind, Name: e.Name, CAS: r.Chance(3, 4)}
	}
	return &catalog.WriteConfigEntry{Entry: e, CAS: r.Chance(1, 2)}
}

func (x *editor) setting() catalog.Command {
	r, version := x.rng, fmt.Sprint("version-", x.count)
	pilot := readNow[*catalog.AutopilotConfig](x.w.checks.spare.machine, &catalog.AutopilotQuery{})
	if pilot != nil && r.Chance(1, 5) { // the first settings are the leader's to write
		pilot.MaxTrailingLogs++
		return &catalog.SetAutopilot{Config: *pilot, CAS: true}
	}
	config := &catalog.AuthorityConfig{ClusterID: editedID(0), ForceWithoutCrossSigning: r.Chance(1, 2)}
	return pick[catalog.Command](r,
		&catalog.WriteAuthority{Authority: catalog.Authority{ID: editedID(0), PrivateKey: version, RootCert: otherRoot,
			Config: config, Roots: []*catalog.Root{{ID: version, RootCert: otherRoot, Active: true}}}},
		&catalog.WriteAuthMethod{Method: catalog.AuthMethod{Name: loginMethod, Type: "jwt", Description: version}},
		&catalog.WriteBindingRule{Rule: new(loginClient).rule(), Create: true},
		pick[catalog.Command](r, &catalog.DeleteAuthMethod{Name: loginMethod}, &catalog.DeleteBindingRule{ID: loginRule}))
}

func (x *editor) peering() catalog.Command {
	id, name := editedID(0), editedServices[0]
	if x.rng.Chance(1, 12) {
		return &catalog.DeletePeering{Name: otherCluster}
	}
	imported := catalog.Imported{Peer: otherCluster, Service: name,
		Instances: []*catalog.CheckServiceNode{{Node: x.node(), Service: &catalog.NodeService{ID: name, Service: name}}},
		Routing:   pick(x.rng, "", "{}")}
	return pick[catalog.Command](x.rng,
		&catalog.WritePeering{Peering: catalog.Peering{ID: id, Name: otherCluster, State: catalog.PeeringActive}},
		&catalog.WriteTrust{PeeringID: id, Trust: catalog.Trust{Peer: otherCluster, Domain: pick(x.rng, editedTags...),
			Roots: []string{otherRoot}}},
		&catalog.WriteImported{PeeringID: id, Imported: imported})
}
