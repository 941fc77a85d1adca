package daemon

import (
	"errors"
	"time"

	"concord/agent/node"
	"concord/internal/sys/sleep"
	"concord/store"
)

// repairPoll is how often a server that has set data aside looks at the progress of its repair.
const repairPoll = time.Second

// logRetryPolls is the number of polls between two attempts to read an unreadable log.
const logRetryPolls = 5

// followRepair waits until the server is whole again, or can take back the log that it could not read.
func (a *Agent) followRepair() error {
	if a.disk == nil || a.data == nil || a.data.NeededCopy() == "" {
		return nil
	}
	ended := make(chan struct{})
	a.onClose(func() error { <-ended; return nil })
	go func() {
		defer close(ended)
		for poll, goesOn := 1, true; goesOn; poll++ {
			goesOn = sleep.For(a.ctx, repairPoll) // it looks once more at the end
			if a.isWhole() {
				if err := a.data.Repaired(); err != nil {
					a.diskFailed(err)
				}
				return
			}
			if goesOn && poll%logRetryPolls == 0 && a.data.CanTakeLogBack(a.cfg.Volume, a.disk.Log) {
				a.log.Warn("agent: the Raft log that was moved aside is readable again: restarting with it")
				a.reopens.Store(true)
				a.cancel()
			}
		}
	}()
	return nil
}

// isWhole tells whether the log has all that was committed at the server's admission, and reaches back to the state.
func (a *Agent) isWhole() bool {
	log := a.disk.Log.State()
	return log.LastIndex >= max(1, log.HardState.Admission.Index) && a.disk.Machine.Index() >= log.Meta.Index
}

// diskFailed ends the process: a server must not go on with a disk that failed.
func (a *Agent) diskFailed(err error) {
	if errors.Is(a.Err(), node.ErrDropState) && store.IsFull(err) { // the last flush of a state that is about to be deleted
		return
	}
	a.noteDamage(err)
	a.log.Error("agent: the disk failed, stopping", "error", err)
	a.fail()
}

// noteDamage makes the next start set the state aside, if an error says that it is unusable.
func (a *Agent) noteDamage(why error) {
	if a.data == nil || !errors.Is(why, store.ErrDamaged) {
		return
	}
	if err := a.data.NoteDamage(why); err != nil {
		a.log.Error("agent: failed to note the damage for the next start", "error", err)
	}
}

// emptyIfAsked clears the way for the leader's state, once the stores are closed. It deletes the old state if the disk
// has room for only one.
func (a *Agent) emptyIfAsked() error {
	if !errors.Is(a.Err(), node.ErrDropState) {
		return nil
	}
	a.log.Warn("agent: this server is deleting its old state, and restarting with its Raft log", "reason", a.Err())
	return a.data.DropState(a.cfg.Volume)
}

// Reopens tells, once Done is closed, that the agent has ended only to change its stores. The caller closes it, and
// starts its Successor.
func (a *Agent) Reopens() bool {
	asked := errors.Is(a.Err(), node.ErrDropState)
	return !a.leaving.Load() && !a.failed.Load() && (a.reopens.Load() || asked)
}
