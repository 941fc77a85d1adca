package disks

import "time"

// LogRepair rids a running server's log of damaged files. It needs no other server, because each entry is in the state
// or in memory. See "A damaged log" in ../datadir/DESIGN.md.
type LogRepair struct {
	damage  func() error
	at      time.Duration
	retryAt time.Duration // 0: no damage is known; never: a RewriteLog is under way
}

// NewLogRepair takes the function that returns the log's known damage; nil: the log cannot have any.
func NewLogRepair(now time.Duration, damage func() error) LogRepair {
	if damage == nil {
		return LogRepair{at: never}
	}
	return LogRepair{damage: damage, at: now + pollInterval}
}

// Deadline is when Tick is due.
func (r *LogRepair) Deadline() time.Duration { return r.at }

// Tick begins a repair if the log is damaged, and repeats it until the log is whole.
func (r *LogRepair) Tick(now time.Duration) (effects []Effect) {
	r.at = now + pollInterval
	switch damage := r.damage(); {
	case damage == nil && r.retryAt != 0 && r.retryAt != never:
		r.retryAt = 0
		return logged(Info, "raft", "the raft log is whole again")
	case damage != nil && now >= r.retryAt:
		if r.retryAt == 0 {
			effects = logged(Error, "raft", "repairing the raft log: keep this server running, and test its disk",
				"error", damage)
		}
		r.retryAt = never
		return append(effects, RewriteLog{})
	}
	return nil
}

// OnRewritten drops the applied entries if damage remains among them. Beside a damaged state they stay, because they
// may be the only readable copy of its data.
func (r *LogRepair) OnRewritten(now time.Duration, stateDamaged bool) []Effect {
	r.retryAt = now + RepairRetry
	if r.damage() != nil && !stateDamaged {
		return []Effect{DropApplied{}}
	}
	return nil
}
