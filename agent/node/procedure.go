package node

import (
	"reflect"

	"concord/agent/wire"
	"concord/catalog/acl"
	"concord/raft"
)

// procedures are the servers' services for other agents besides commands and queries. To add one, write its arguments
// in agent/wire/procedure.go. Then add a line here that says which server carries it out, and how.
var procedures []procedure

func init() { // not in the declaration: a procedure may make requests, and those use the list
	procedures = []procedure{
		reply[*wire.RaftConfiguration](atLeader, always(acl.Operator, acl.Read), (*server).leaderConfiguration),
		reply[*wire.RaftConfigurationHere](atAnyServer, always(acl.Operator, acl.Read), (*server).configuration),
		reply[*wire.Peers](atAnyServer, free, (*server).peers),
		lead(always(acl.Operator, acl.Write), leadership.removePeer),
		lead(always(acl.Operator, acl.Write), func(l leadership, c *call, p *wire.TransferLeader) {
			l.transfer.begin(l, c, p)
		}),
		reply[*wire.AutopilotHealth](atLeader, always(acl.Operator, acl.Read), func(s *server) *wire.Reply {
			return &wire.Reply{Health: s.autopilot.health()}
		}),
		confirmed(reply[*wire.UpgradeStatus](atLeader, always(acl.Operator, acl.Read), (*server).upgradeStatus)),
		reply[*wire.UpgradeStatusHere](atAnyServer, always(acl.Operator, acl.Read), (*server).upgradeStatus),
		lead(always(acl.Operator, acl.Write), leadership.finishUpgrade),
		handle(atReceiver, free, func(s *server, c *call, p *wire.BootstrapPromise) { s.bootstrap.givePromise(c, p) }),
		handle(atReceiver, free, func(s *server, c *call, p *wire.BootstrapRelease) { s.bootstrap.takeBack(c, p) }),
		reply[*wire.Datacenters](atAnyServer, free, func(s *server) *wire.Reply {
			return &wire.Reply{Datacenters: s.n.Datacenters()}
		}),
		lead(reportsSync, func(l leadership, c *call, p *wire.CoordinateUpdate) {
			if p.Synced.Node != "" {
				l.n.calls.Respond(c, l.led.Reconciler.OnSynced(p.Synced))
				return
			}
			l.addCoordinate(c, p.Coordinate)
		}),
		reply[*wire.CoordinateDatacenters](atAnyServer, free, func(s *server) *wire.Reply {
			return &wire.Reply{Maps: s.n.datacenterMaps()}
		}),
		handle(atAnyServer, free, (*server).manageKeys), // who can seal the request has the keys already
		delegate[*wire.ListAllKeys](always(acl.Keyring, acl.Read)),
		delegate[*wire.ChangeAllKeys](always(acl.Keyring, acl.Write)),
		delegate[*wire.Clients](always(acl.Operator, acl.Read)),
		delegate[*wire.Copies](always(acl.ACL, acl.Write)),
		lead(always(acl.ACL, acl.Write), leadership.tellStanding),
		handle(atAnyServer, firesEvent, (*server).fireFor),
		lead(free, leadership.renewSession), // it asks itself, when it knows the node of the session
		lead(free, func(l leadership, c *call, p *wire.Login) { l.beginLogin(c, p.Proof, false) }),
		lead(free, func(l leadership, c *call, p *wire.LoginURL) { l.beginLogin(c, p.Proof, true) }),
		lead(always(acl.ACL, acl.Write), func(l leadership, c *call, p *wire.TryAuthMethod) {
			l.prove(c, ProofTask{Method: p.Method})
		}),
		lead(free, leadership.introduce), // its arguments have the proof
		reply[*wire.ReplicationStatus](atLeader, free, func(s *server) *wire.Reply {
			return &wire.Reply{Replication: s.led.ACLReplica.Status(), ConfigReplication: s.led.EntryReplica.Status()}
		}),
		handle(atReceiver, free, (*server).whoAreYou),
		certify[*wire.SignLeaf](signsLeaf),
		certify[*wire.SignAuthority](always(acl.Operator, acl.Write)),
		certify[*wire.ConfigureAuthority](always(acl.Operator, acl.Write)),
		certify[*wire.MakePeeringToken](always(acl.Peering, acl.Write)),
		certify[*wire.EstablishPeering](always(acl.Peering, acl.Write)),
		certify[*wire.PeerLinks](always(acl.Peering, acl.Read)),
		lead(free, func(l leadership, c *call, _ *wire.UnknownProcedure) {
			l.n.calls.Respond(c, l.n.cannotRead("unknown procedure"))
		}),
	}
}

// procedure says how servers carry out a procedure of package wire.
type procedure struct {
	arguments reflect.Type
	at        receiver
	do        func(*server, *call)
	// reply is the present reply of a procedure without arguments that clients can follow; nil: it is no such
	// procedure.
	reply func(*server) *wire.Reply
}

// reportsSync is the demand of an agent's report that it has synced. addCoordinate checks the permission for a coordinate.
func reportsSync(p wire.Procedure) demand {
	if node := p.(*wire.CoordinateUpdate).Synced.Node; node != "" {
		return demand{acl.Node, acl.Write, node}
	}
	return demand{}
}

func firesEvent(p wire.Procedure) demand {
	if e := p.(*wire.FireEvent).Event; e != nil {
		return demand{acl.Event, acl.Write, e.Name}
	}
	return demand{}
}

func signsLeaf(p wire.Procedure) demand {
	if s := p.(*wire.SignLeaf).Signing; s != nil {
		return demand{acl.Service, acl.Write, s.Subject}
	}
	return demand{}
}

// receiver is the server that carries out a procedure.
type receiver uint8

const (
	atLeader    receiver = iota // other servers send it on
	atAnyServer                 // the first one that gets it
	atReceiver                  // the one that it was sent to: no agent sends it on
)

// lead makes f answer the call at the leader, now or later, if the client has the permission that the procedure needs.
func lead[P wire.Procedure](need func(wire.Procedure) demand, f func(leadership, *call, P)) procedure {
	return procedure{arguments: reflect.TypeFor[P](), at: atLeader, do: func(s *server, c *call) {
		l, _ := s.leadership()
		p := c.Req.Procedure.(P)
		l.permit(c, need(p), func(l leadership) {
			if s.mayBegin(c) {
				f(l, c, p)
			}
		})
	}}
}

// handle does the same at another server.
func handle[P wire.Procedure](at receiver, need func(wire.Procedure) demand, f func(*server, *call, P)) procedure {
	return procedure{arguments: reflect.TypeFor[P](), at: at, do: func(s *server, c *call) {
		p := c.Req.Procedure.(P)
		s.permit(c, need(p), func() {
			if s.mayBegin(c) {
				f(s, c, p)
			}
		})
	}}
}

// mayBegin ends a write that has become too late while it waited for its permission, and otherwise reports true.
func (s *server) mayBegin(c *call) bool {
	switch {
	case !c.Req.Once():
		return true
	case s.endsExpired(c):
		return false
	case s.n.calls.IsLate(c):
		s.n.calls.RefuseLate(c)
		return false
	}
	return true
}

// endsExpired ends a procedure for which nobody waits any more, and reports whether it did.
func (s *server) endsExpired(c *call) bool {
	if !s.n.calls.Expired(c) {
		return false
	}
	s.n.calls.Respond(c, &wire.Response{Code: wire.Failed, Err: "the request timed out at the server"})
	return true
}

// reply answers with the result of f. Clients can follow it.
func reply[P wire.Procedure](at receiver, need func(wire.Procedure) demand, f func(*server) *wire.Reply) procedure {
	p := handle(at, need, func(s *server, c *call, _ P) { s.replyWaiters.answer(c, f(s)) })
	if at == atLeader {
		p = lead(need, func(l leadership, c *call, _ P) { l.replyWaiters.answer(c, f(l.server)) })
	}
	p.reply = f
	return p
}

// procedureOf says how to carry out a request for a procedure.
func procedureOf(req *wire.Request) procedure {
	i := 0
	for procedures[i].arguments != reflect.TypeOf(req.Procedure) {
		i++
	}
	return procedures[i]
}

// configuration is the Raft configuration, with this server's knowledge of each server.
func (s *server) configuration() *wire.Reply {
	st := s.raft.Status()
	reply := &wire.Reply{Index: st.ConfigIndex, Verifications: s.verifications()}
	last := map[raft.ID]uint64{st.ID: st.LastIndex}
	for _, f := range st.Followers {
		last[f.ID] = f.Match
	}
	for _, v := range st.Config.Servers {
		reply.Servers = append(reply.Servers, wire.RaftServer{
			ID: string(v.ID), Node: s.nameOf(v.ID), Address: string(s.addrs[v.ID]),
			Leader: v.ID == s.leader, Voter: v.Suffrage == raft.Voter, ProtocolVersion: "3", LastIndex: last[v.ID],
		})
	}
	return reply
}

// SetCATrouble gives a server the result of its check of the mesh CA. While it leads, it passes that on with the Raft
// configuration, so that doctor learns of it at any agent.
func (n *Node) SetCATrouble(t wire.CATrouble) { n.server.caTrouble = t }

// peers are the addresses of the servers, and which one leads. Everyone may know that.
func (s *server) peers() *wire.Reply {
	reply := &wire.Reply{Cluster: string(s.n.Cluster())}
	for _, v := range s.configuration().Servers {
		leads := v.Leader && s.leaderAddr() != ""
		reply.Servers = append(reply.Servers, wire.RaftServer{Address: v.Address, Leader: leads})
	}
	return reply
}

// removePeer removes a server from the configuration (DELETE /v1/operator/raft/peer).
func (l leadership) removePeer(c *call, p *wire.RemovePeer) {
	st := l.raft.Status()
	var target raft.ID
	for _, v := range st.Config.Servers {
		hasAddress := v.Address == p.Address || string(l.addrs[v.ID]) == p.Address
		if p.ID != "" && string(v.ID) == p.ID || p.ID == "" && hasAddress {
			target = v.ID
		}
	}
	if target == "" {
		name := "id \"" + p.ID + "\""
		if p.Address != "" {
			name = "address \"" + p.Address + "\""
		}
		l.n.calls.Respond(c, refused(name+" was not found in the Raft configuration"))
		return
	}
	l.n.log(Warn, "server", "removing raft peer on an operator's request", "id", string(target))
	l.proposals.change(c, raft.Change{Type: raft.RemoveServer, Server: raft.Server{ID: target}})
}
