package catalog

import (
	"fmt"
	"time"

	"concord/catalog/acl"
	"concord/catalog/internal/some"
	"concord/internal/prng"
	"concord/swim/coordinate"
)

// careless draws tokens, and commands that a careful client never sends. Each name, ID and reference is drawn by itself,
// so it may be absent, belong to another owner, or have another case of letters.
type careless struct {
	*prng.Rand
	read     func(Query) Answer
	checkIDs []string
}

var (
	carelessNodes    = []string{"n1", "n1", "n1", "N1", "n2", "N2"}
	carelessServices = []string{"web", "web", "Web", "db", "db", "DB"}
	carelessQueries  = []string{"a", "A", "ab"}
	carelessCheckIDs = []string{"c1", "C1", "c2", "web", SerfCheckID, "serfhealth"}
	anyVerb          = []TxnVerb{TxnSet, TxnSet, TxnSet, TxnDelete, TxnDelete, TxnCAS, TxnDeleteCAS, TxnGet}
)

func oneOf[T any](g careless, from ...T) T { return from[g.IntN(len(from))] }

func (g careless) grants() grants {
	by := grants{}
	if g.Chance(1, 5) {
		return by
	}
	named := func(kind acl.Resource, names []string) {
		by[kind] = grant{all: g.Chance(1, 2), name: oneOf(g, oneOf(g, names...), oneOf(g, names...), "")}
	}
	named(acl.Node, carelessNodes)
	named(acl.Service, carelessServices)
	named(acl.Intentions, carelessServices)
	named(acl.Session, carelessNodes)
	named(acl.Query, carelessQueries)
	named(acl.Key, some.Keys)
	for _, kind := range []acl.Resource{acl.Operator, acl.ACL, acl.Mesh, acl.Peering} {
		by[kind] = grant{all: g.Chance(1, 4)}
	}
	return by
}

func (g careless) command() Command {
	node, service := oneOf(g, carelessNodes...), oneOf(g, carelessServices...)
	switch g.IntN(17) {
	case 0, 1, 2, 3:
		return g.register(node)
	case 4:
		return &Deregister{Node: node, ServiceID: oneOf(g, "", "", g.instanceID()), CheckID: oneOf(g, "", g.checkID(), g.checkID())}
	case 5, 6, 7, 8, 9:
		ops := make([]TxnOp, 1+g.IntN(3))
		for i := range ops {
			ops[i] = g.operation(oneOf(g, node, node, oneOf(g, carelessNodes...)))
		}
		return &TxnWrite{Ops: ops}
	case 10, 11:
		return &CreateSession{Session{ID: oneOf(g, some.Sessions...), Name: oneOf(g, "", "s"), Node: node,
			Behavior: oneOf(g, BehaviorRelease, BehaviorDelete), LockDelay: oneOf(g, 0, time.Second),
			NodeChecks: oneOf(g, nil, []string{g.checkID()}, []string{SerfCheckID})}}
	case 12:
		return oneOf(g, written("service-defaults", service, fmt.Sprintf(`"ExternalSNI":"%d"`, g.IntN(9))),
			written(kindIntentions, service, `"Sources":[{"Name":"a","Action":"`+oneOf(g, "allow", "deny")+`"}]`))
	case 13:
		return oneOf[Command](g, &DeleteConfigEntry{Kind: oneOf(g, "service-defaults", kindIntentions), Name: service},
			&WriteQuery{Query: PreparedQuery{ID: oneOf(g, some.QueryIDs...), Name: oneOf(g, carelessQueries...),
				Session: oneOf(g, "", oneOf(g, some.Sessions...))}})
	case 14:
		return &KVWrite{Op: KVLock, Key: oneOf(g, some.Keys...), Session: oneOf(g, some.Sessions...)}
	case 15:
		return &SetVirtualRanges{Ranges: VirtualRanges{IPv4: oneOf(g, "240.1.0.0/16", "240.2.0.0/16")}}
	}
	moved := Coordinate{Node: node, Coord: coordinate.New()}
	moved.Coord.Vec[0] = float64(g.IntN(9)) / 100
	return &UpdateCoordinates{[]Coordinate{moved}}
}

func (g careless) register(node string) *Register {
	r := &Register{ID: oneOf(g, "", oneOf(g, some.NodeIDs...)), Node: node, Address: "10.0.0.1", SkipNodeUpdate: g.Chance(3, 4)}
	if g.Chance(1, 2) {
		r.Service = g.instance()
	}
	for range g.IntN(3) {
		r.Checks = append(r.Checks, g.check(node))
	}
	return r
}

func (g careless) instanceID() string { return oneOf(g, "web", "WEB", "db", "db", "x") }
func (g careless) checkID() string    { return oneOf(g, g.checkIDs...) }

func (g careless) instance() *NodeService {
	s := &NodeService{ID: oneOf(g, "", g.instanceID()), Service: oneOf(g, carelessServices...), Port: g.IntN(2)}
	if g.Chance(1, 5) {
		to := ProxyConfig{DestinationServiceName: oneOf(g, carelessServices...)}
		s.Kind, s.Proxy = KindProxy, to.Proxy()
	}
	return s
}

func (g careless) check(node string) *HealthCheck {
	c := &HealthCheck{Node: node, CheckID: g.checkID(), Status: oneOf(g, HealthPassing, HealthPassing, HealthCritical),
		ServiceID: oneOf(g, "", g.instanceID(), g.instanceID(), "absent"), ServiceName: oneOf(g, carelessServices...)}
	if g.Chance(1, 4) { // the name stands in for the ID
		c.Name, c.CheckID = c.CheckID, ""
	}
	if g.Chance(1, 8) {
		c.Type, c.Definition.Probe = "session", &Probe{SessionName: "s"}
	}
	return c
}

// operation draws any verb. Its condition expects the index of any record of its kind on the node.
func (g careless) operation(node string) TxnOp {
	op, indexes := TxnOp{Verb: oneOf(g, anyVerb...)}, []uint64{0}
	there := g.read(&NodeServicesQuery{Node: node}).Value.(*NodeServices)
	switch kind := g.IntN(8); {
	case kind == 0:
		op.Node = &Node{ID: oneOf(g, some.NodeIDs...), Node: node, Address: "10.0.0.2"}
		if there != nil {
			op.Node.ModifyIndex = there.Node.ModifyIndex
		}
	case kind < 3:
		op.Service, op.ServiceNode = g.instance(), node
		if there != nil {
			for _, s := range sortedValues(there.Services) {
				indexes = append(indexes, (*s).ModifyIndex)
			}
		}
		op.Service.ModifyIndex = oneOf(g, indexes...)
	default:
		op.Check = g.check(node)
		for _, c := range g.read(&NodeChecksQuery{Node: node}).Value.([]*HealthCheck) {
			indexes = append(indexes, c.ModifyIndex)
		}
		op.Check.ModifyIndex = oneOf(g, indexes...)
	}
	return op
}
