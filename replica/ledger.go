package replica

import (
	"slices"
	"time"

	"concord/raft"
	"concord/replica/receipts"
)

// ledger is the replicated state besides the user's. It is the header of a snapshot, as JSON.
type ledger struct {
	summary
	Receipts receipts.Window
}

// summary is the part of the ledger that the event loop has a copy of. Its slices are replaced, and never changed.
type summary struct {
	Meta     raft.SnapshotMeta
	Commands uint64
	// Clock is the replicated clock. Each batch that was applied later than Expired has its receipt.
	Clock, Expired time.Duration
	// Removed are the last servers that were removed, so that they can be told.
	Removed []raft.ID
	// Name is Config.Cluster. The cluster's ID is in Meta.
	Name string `json:",omitempty"`
	// Founders are the Peers with which the cluster was formed. concord.3 did not keep them.
	Founders []addr `json:",omitempty"`
	// Kept is the end of the log from which this cluster was recovered, and Gap what the last restore has skipped. A
	// snapshot of concord.4 has neither.
	Kept logEnd `json:",omitzero"`
	Gap  gap    `json:",omitzero"`
}

const (
	maxRemoved = 1024
	maxTick    = 24 * time.Hour
)

func (l *ledger) receipt(id receipts.ID) []byte { return l.Receipts.Find(id, false, receiptID) }

// admit advances the clock, and tells whether to apply a batch: not if it was, or may have been, applied before. For an
// entry with a leader's decision, that is the decision, whichever receipts have expired.
func (l *ledger) admit(batch []byte, st stamp) bool {
	l.Clock += st.advance()
	return l.receipt(batchID(batch)) == nil && notBefore(batch) > l.Expired
}

// keep stores a receipt, which is empty if its batch was skipped, and lets old ones expire.
func (l *ledger) keep(index uint64, receipt []byte) {
	if len(receipt) > 0 {
		l.Receipts.Add(receiptID(receipt), false, func(p []byte) []byte { return append(p, receipt...) })
		l.Receipts.Seal(index, l.Clock)
	}
	if l.Receipts.Expired(l.Clock) {
		if gone := l.Receipts.Rotate(l.Clock); len(gone.Data) > 0 {
			l.Expired = gone.Time
		}
	}
}

// configure replaces the configuration, and notes the servers that it no longer has.
func (s *summary) configure(index uint64, config raft.Configuration) {
	s.Removed = withRemoved(s.Removed, s.Meta.Config, config)
	s.Meta.Config, s.Meta.ConfigIndex = config, index
}

// withRemoved returns a list with the servers that a change of the configuration removes. The old list stays as it is.
func withRemoved(removed []raft.ID, before, after raft.Configuration) []raft.ID {
	for _, member := range before.Servers {
		if _, stays := after.Server(member.ID); !stays {
			removed = append(slices.Clip(removed[max(0, len(removed)+1-maxRemoved):]), member.ID)
		}
	}
	return removed
}
