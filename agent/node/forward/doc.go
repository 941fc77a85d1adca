// Package forward takes a request to the server that can serve it, and brings the response back. It is a state machine
// without I/O. Its inputs are requests, responses, lost peers, the time and a view of the servers. Its outputs are:
// send, serve here, respond. The outputs are calls of [Agent] and [Server], which are made at once.
//
// Every agent has a [Forwarder]. A request passes through up to four of them: a client agent, a server, a server of
// another datacenter, and the leader there. The agent that the client asked is the first agent, and the others are
// relays. On each of them, the request is a [Call] in one of these states:
//
//	serving    this agent decides where it goes, or serves it        -> held, duplicate, sent, done
//	held       no server can take it now                             -> serving, done
//	duplicate  this leader works on another attempt of the write     -> held, serving, done
//	sent       an attempt is under way                               -> probing, serving, done
//	probing    the attempt takes long, and its target is checked     -> sent, serving, done
//	done       the forwarder has nothing more to do for it
//
// A call whose client has left is done at once, unless the server is working on it. It is then never sent again.
//
// The table in step.go says what each state does with each event. Begin there, and then read route.go and retry.go.
// The scripts in testdata show whole conversations.
//
// Reads also leave a server whose state is old, or that has fallen silent. That begins in age.go.
//
// # When a write is retried
//
// A request is a write that must not take effect twice, unless it is declared otherwise ([wire.Effect]). The first agent
// gives a command or a login an ID, by which the leader recognizes a second attempt. Other procedures have no ID.
//
// An attempt has certainly changed nothing if it never left this machine, or if its response is
//
//   - NotLeader: the target does not lead, and cannot forward it;
//   - Late: it has missed the time by which a server had to begin with it (late.go);
//   - Missing: it had only the ID, and the leader needs the command (parking.go);
//   - the refusal of a release that cannot read it. Only another server gets the next attempt (level.go); or
//   - the refusal of a release without IDs. The write then loses its ID, or fails if it has an idempotency key.
//
// The write is then sent again, with or without an ID. A relay does so only for about [MaxTransit]. It then responds
// with Late, and leaves the next attempt to the first agent. All other failures, such as NoLeader or Busy, go back to
// the client.
//
// An attempt may have been applied if
//
//   - its connection broke after it was sent;
//   - the response is Unknown, as from a leader that has stepped down; or
//   - it is overdue, and its target is silent (overdue.go) or does not have it (inquiry.go). A command with an ID is
//     overdue after [AttemptTimeout] and the time on the network. No inquiry covers one whose request may exceed [Bulk].
//
// Such a write is retried only if it has an ID, and only by the first agent: no relay knows whether the client still
// waits. A write without an ID waits for the response to its one attempt. A procedure stops waiting once its target
// has responded to no probe for [Config.HoldTimeout].
//
// # When its outcome is unknown
//
// The client gets [wire.Unknown] if an attempt may have been applied, and no attempt has brought the result by the time
// that the call ends. A later attempt that fails does not change that: it says nothing about the earlier one. Only a
// response with [wire.Response.Final] speaks for all attempts, and reaches the client as it is. The call ends when
//
//   - an attempt fails in a way that is not retried;
//   - no leader was found (leaderless.go), or no server was heard (silence.go), for about [Config.HoldTimeout]; or
//   - the request's own timeout is over.
//
// Reads change nothing, so any agent sends them again. So it does with a [wire.Repeatable] write, which has no
// deadline, but whose outcome stays unknown in the same way. DESIGN.md explains the leader's part.
package forward
