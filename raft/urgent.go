package raft

// Urgent tells whether m may overtake earlier messages to the same server. Heartbeats, votes, read indexes and all
// responses may. A transport should give them a connection of their own, so that they never queue behind entries.
//
// The others carry entries or chunks of a snapshot, or probe whether those arrived. They should stay in order. If they
// do not, the leader resends more than it has to.
func (m *Message) Urgent() bool {
	return m.Type != MsgSnapshot && (m.Type != MsgAppend || len(m.Entries) == 0 && m.LastIndex == 0)
}
