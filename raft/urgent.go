package raft

// Urgent tells whether m may overtake earlier messages to the same server. Heartbeats, votes, read indexes and all
// responses may. A transport should give them a connection of their own, so that they never queue behind entries.
//
// Messages that are not urgent carry entries or snapshot chunks, or probe whether entries or chunks have arrived. These
// messages should stay in order. If they are reordered, the leader resends more than it has to.
func (m *Message) Urgent() bool {
	return m.Type != MsgSnapshot && (m.Type != MsgAppend || len(m.Entries) == 0 && m.LastIndex == 0)
}
