package node

import (
	"concord/agent/node/forward"
	"concord/agent/wire"
	"concord/raft"
	"concord/transport"
)

// raftLane keeps heartbeats, votes, read indexes and responses from waiting behind entries and snapshots.
func raftLane(m *raft.Message) transport.Lane {
	if m.Urgent() {
		return transport.Urgent
	}
	return transport.Ordinary
}

// requestLane keeps small requests from waiting behind large ones, and renewals and signs of life also from
// waiting behind large responses. Most agents need only the ordinary connection.
func requestLane(req *wire.Request, size int) transport.Lane {
	if isPrompt(req.Procedure) && !standsForReads(req) {
		return transport.Urgent
	}
	if size > forward.Bulk {
		return transport.Bulk
	}
	return transport.Ordinary
}
