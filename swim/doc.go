// Package swim finds out which members of a pool are alive, and tells all of them. It is the SWIM protocol (Das, Gupta,
// Motivala, DSN 2002) with the refinements of Lifeguard (Dadgar, Phillips, Currey, 2018). Like Serf and Consul it also
// has full state exchange, graceful leave and reaping. DESIGN.md lists where it departs from the papers.
//
// A [Node] is one member, as a pure state machine: it does no I/O, starts no goroutine and reads no clock. Package
// concord/gossip gives it a codec and encryption, and concord/gossip/runner runs that on real sockets. Most programs
// want the runner, as examples/members does. Drive a Node yourself for a network of your own, or for virtual time.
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
// Members agree in the end, not at each moment: one that is slow for long is taken for failed, and joins again. Before
// a planned stop call [Node.Leave] and wait for Output.Left, so that the others do not report a failure.
// [Node.FireEvent] tells all members something, and [Node.Ask] asks them.
//
// # The files
//
//	node.go        the inputs and the clock
//	rules.go       the rules that can be switched off
//	probe.go       failure detection: ping, ping-req, ack, nack
//	demand.go      probes that the driver asks for
//	guard.go       a killed process is known dead at once
//	suspicion.go   the timeout that confirmations shorten
//	awareness.go   the local health multiplier
//	learn.go       what a claim changes; refutation
//	precedence.go  which of two claims holds: the one rule
//	gossip.go      piggyback, gossip, push/pull
//	digest.go      anti-entropy: members compare digests, and exchange what differs
//	queue.go       updates to piggyback, least sent first
//	lamport.go     Lamport clocks, and what was heard recently
//	event.go       user events
//	query.go       queries and their answers
//	broadcasts.go  events and queries to piggyback, least sent first
//	coalesce.go    the last event of a burst
//	join.go        join, force-leave, tags
//	leave.go       a member that leaves asks others to confirm that they know
//	identity.go    two live nodes with one ID
//	namesake.go    two live nodes with one name
//	proof.go       members confirm what gossip says of them
//	early.go       suspects are asked before they have failed
//	fallback.go    streams in place of datagrams that do not arrive
//	exile.go       failed members are asked again, even after they were forgotten
//	members.go     members by name and at random; the round of probes
//	index.go       finds a member by its name
//	deadlines.go   deadlines of suspects and of members that are gone
//	locate.go      network coordinates
//	size.go        limits, and bounds of encoded sizes
package swim
