package catalog

import (
	"cmp"
	"slices"
)

// queue is a range of rows, of which the oldest expire first. The numbers are stored.
type queue uint8

const (
	queueKeys queue = iota
	queueChecks
	queueServices
	queueOthers
	// queueDeletions has the commands of clients that only delete keys, and queueTrees those of them that delete a tree.
	queueDeletions
	queueTrees
	// queueLarge has such commands if they are larger than the share of their queue, whose other rows they would push out.
	queueLarge
	queueCount
)

var keyQueues = []queue{queueKeys, queueDeletions, queueTrees, queueLarge}

// RecordedWrites are the bounds of the rows of writes to keys. These only get a newer end and lose their oldest.
func RecordedWrites() (lo, hi []byte) { return rowKey(queueKeys, 0), rowKey(queueKeys+1, 0) }

// budget is a share of MaxBytes, for the rows of some queues.
type budget struct {
	eighths uint64
	queues  []queue
}

var (
	keyBudget = budget{5, keyQueues}
	budgets   = [...]budget{queueKeys: keyBudget, queueChecks: {1, []queue{queueChecks}},
		queueServices: {1, []queue{queueServices}}, queueOthers: {1, []queue{queueOthers}}}
)

// reservedEighths of its budget belong to a queue: the others cannot push its newest rows out of them. So a flood of
// writes leaves the means to undo a deletion.
var reservedEighths = [queueCount]uint64{queueDeletions: 1, queueTrees: 3}

// queue is the first one of a kind's budget.
func (k historyKind) queue() queue {
	switch k {
	case kindKey:
		return queueKeys
	case kindCheck:
		return queueChecks
	case kindService, kindNode:
		return queueServices
	}
	return queueOthers
}

func (k historyKind) budget() budget { return budgets[k.queue()] }

func (b budget) kinds() (names []string) {
	for k, name := range HistoryKinds {
		if slices.Contains(b.queues, historyKind(k).queue()) {
			names = append(names, name)
		}
	}
	return names
}

// keyChanges choose the one queue for all changes of keys of a command, so that they expire together.
type keyChanges struct {
	size          uint64 // roughly that of all the command's rows
	writes, trees bool
}

func (k *keyChanges) add(c *recordedChange, cause string) {
	if k.size += uint64(minRowSize + len(c.name) + len(c.old)); c.kind == kindKey {
		k.writes = k.writes || cause != "" || c.cause != "" || c.op != opDelete && c.op != opDeleteTree
		k.trees = k.trees || c.op == opDeleteTree
	}
}

func (k *keyChanges) queue(h *history) queue {
	q := queueDeletions
	if k.trees {
		q = queueTrees
	}
	switch {
	case k.writes:
		return queueKeys
	case k.size > h.reserved(keyBudget, q):
		return queueLarge
	}
	return q
}

func (h *history) reserved(b budget, q queue) uint64 { return h.room(b) / 8 * reservedEighths[q] }

func (h *history) room(b budget) uint64 {
	return min(b.of(h.MaxBytes), cmp.Or(h.maxBudget, h.MaxBytes))
}

func (b budget) of(maxBytes uint64) uint64 { return maxBytes / 8 * b.eighths }

// LargestBudget is the share of keys in a history of some MaxBytes.
func LargestBudget(maxBytes uint64) uint64 { return keyBudget.of(maxBytes) }

// MinHistoryLimit is the least TendHistory.Limit. A lower one counts as this.
const MinHistoryLimit = 16 << 10

func (a *applier) limitBudgets(limit uint64) {
	h := a.recording
	if h.maxBudget, h.dirty = max(limit, MinHistoryLimit), true; h.maxBudget >= LargestBudget(h.MaxBytes) {
		h.maxBudget = 0
	}
	a.expireBytes(0)
	a.touch(Topic{Kind: TopicHistoryConfig})
}

// goal is what an expiry leaves of a full budget. It frees a sixteenth, so that it is seldom needed.
func (h *history) goal(b budget) uint64 { return h.room(b) / 16 * 15 }

func (h *history) used(queues ...queue) (bytes uint64) {
	for _, q := range queues {
		bytes += h.end[q] - h.expired[q].end
	}
	return bytes
}
