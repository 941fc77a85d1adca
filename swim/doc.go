// Package swim finds out which members of a pool are alive, and disseminates that to all members. It is the SWIM
// protocol (Das, Gupta, Motivala, DSN 2002) with the refinements of Lifeguard (Dadgar, Phillips, Currey, 2018). Like
// Serf and Consul it also has full state exchange, graceful leave and reaping. DESIGN.md lists where it departs from
// the papers.
//
// A [Node] is one member, as a pure state machine: it does no I/O, starts no goroutine and reads no clock. Package
// concord/gossip gives it a codec and encryption, and concord/gossip/runner runs that on real sockets. Most programs
// want the runner, as examples/members does. Drive a Node yourself for a network of your own, or for virtual time. The
// program around a Node is called its driver.
//
// # The loop
//
// A new member knows only itself, until [Node.Join] reaches any member of the pool. The driver gives the node its
// inputs, and then does what the node asks for in an [Output]:
//
//	for {
//		select {
//		case p := <-datagrams: // p.Addr is now the sender's address
//			node.HandlePacket(now(), p)
//		case p := <-streams:
//			node.HandleStream(now(), p)
//		case addr := <-undelivered:
//			node.StreamFailed(now(), addr)
//		case <-time.After(node.NextDeadline() - now()):
//		}
//		node.Tick(now())
//		out := node.Output()
//		keep(out.Incarnation)      // unless it is 0; it is Config.Incarnation of the next start
//		sendDatagrams(out.Packets) // they may get lost
//		sendStreams(out.Streams)   // over connections
//		tell(out.Events, out.UserEvents, out.Joined, out.Notices)
//		if out.Stop != nil || out.Left {
//			return
//		}
//	}
//
// Times are monotonic durations since any origin, such as time.Since(start). A Node is not safe for concurrent use.
//
// Membership is eventually consistent: a member that is slow for long is declared failed, and joins again later. Before
// a planned stop call [Node.Leave] and wait for Output.Left, so that the other members do not report a failure.
// [Node.FireEvent] broadcasts a user event to all members, and [Node.Ask] sends them a query. In a test, package
// concord/swim/swimtest checks each step of a Node against the specification.
//
// # Terms
//
//   - A claim is an [Update]: a statement that a member is alive, suspect, dead or has left.
//   - An incarnation is a counter that a member raises to refute a claim about itself, or to announce a change.
//   - A stream is a message that is sent over a connection, such as TCP, and not as a datagram.
//   - A push/pull is an exchange of member lists, the full state, between two members over a stream.
//   - A helper is a member that makes an indirect probe for another member.
//   - To reap a member is to remove it from the member list, some time after it has failed or left. To prune a member
//     is to hide it at once, with [Node.ForceLeave].
//
// # The files
//
// This section is for readers of the source. The protocol of the SWIM paper is in these files. Read them in this order,
// which is the paper's:
//
//	probe.go       3.1  a protocol period: ping, ack, ping-req
//	relay.go       3.1  the helper's side of a ping-req
//	gossip.go      4.1  claims ride on pings and acks, the least sent first (queue.go)
//	learn.go       4.1  what a claim changes
//	suspicion.go   4.2  how a member becomes suspect, and how it refutes or fails
//	precedence.go  4.2  which of two claims wins
//	members.go     4.3  the round-robin order of probes
//
// node.go passes the inputs and timers to these files. There, n is the Node, and n.cfg.has tests whether one of the
// [Rules] is switched on (rules.go). The files use the membership list (n.members, roster.go) and the sender (n.net,
// send.go). On a first reading, skip what concerns tags, and the calls to the other parts of a Node, which the paper
// does not have:
//
//	Lifeguard  n.health, the suspicion timeout and the buddy system (lifeguard.go)
//	Serf       n.joins (join.go, pushpull.go), n.events (event.go), n.queries (query.go), n.locator (locate.go), and
//	           members that are gone (reap.go)
//	Concord    n.sync (digest.go), n.guards (guard.go), n.prover (proof.go), n.identity (identity.go, namesake.go),
//	           n.farewell (leave.go), n.exiles (exile.go), n.retries (retry.go, knock.go, peers.go),
//	           n.demand (demand.go), n.absentees (expect.go), fallback.go and reprobe.go
package swim
