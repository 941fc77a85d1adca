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
//	probing    the attempt is overdue, and its target is checked     -> sent, serving, done
//	done       it has a response, or its client is gone
//
// The table in step.go says what each state does with each event. Begin there, and then read route.go and retry.go.
// The scripts in testdata show whole conversations.
//
// # When a write is retried
//
// A write is a request that must not take effect twice ([wire.Request.Once]). The first agent gives a write an ID, by
// which the leader recognizes a second attempt. User events have no ID, and a write loses its ID if a server of an
// earlier release is on its way.
//
// If an attempt has certainly changed nothing, any agent may send the write again, with or without an ID. That is so if
// the attempt never left this machine, or if the response is NotLeader, Late or Missing. All other failures, such as
// NoLeader, Busy or Refused, go back to the client.
//
// If an attempt may have been applied, only the first agent retries, and only a write with an ID. No relay knows
// whether the client still waits. An attempt may have been applied if
//
//   - its response is overdue: after [AttemptTimeout], or for a large write when its target also fails a probe;
//   - its connection broke after it was sent; or
//   - the response is Unknown, as from a leader that has stepped down.
//
// # When its outcome is unknown
//
// The client gets [wire.Unknown] if an attempt may have been applied, and no attempt has brought the result by the time
// that retries stop. A later attempt that fails does not change that: it says nothing about the earlier one. Retries
// stop when
//
//   - the write has no ID, so they never begin;
//   - a later attempt fails in a way that is not retried, or the failure is final ([wire.Response.Final]);
//   - no leader was found, or no server was heard, for [Config.HoldTimeout]; or
//   - the request's own timeout is over.
//
// Reads change nothing, so any agent sends them again. node/DESIGN.md explains the leader's part, and the alternatives.
package forward
