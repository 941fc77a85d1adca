package daemon

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"concord/agent/internal/telemetry"
	"concord/agent/wire"
	"concord/internal/sys/sleep"
)

const (
	// firstPassDelay is short, so that a server that restarts often still verifies its files.
	firstPassDelay = 5 * time.Second
	// A pass reads verifyRate bytes a second, or as many more as it needs to end within longestPass.
	verifyRate  = 8 << 20
	longestPass = 6 * time.Hour
	// The rest after a pass is restFactor times as long as the pass, within these bounds. Two passes and the rest between
	// them take less than verifyWithin, so each file is read that often, wherever it comes in a pass.
	restFactor   = 20
	shortestRest = time.Minute
	longestRest  = 10 * time.Hour
	verifyWithin = 24 * time.Hour
)

var damageFound = telemetry.NewCounter("disk.damage_found",
	"Times that this server has found damage in its data directory, including damage that it has repaired.")

// verifier reads all files of a server again and again, so that damage is found while other servers still have a whole
// copy. The stores keep what it finds, and the node repairs them.
type verifier struct {
	agent     *Agent
	started   time.Time
	completed atomic.Pointer[time.Time] // the last complete pass
	// The last pass has found damage in these parts. The state reports its own.
	logDamaged, smallFilesDamaged atomic.Bool
}

// startVerifier comes after the node's start, so that the passes end before the stores are closed.
func (a *Agent) startVerifier() error {
	if a.verifier == nil {
		return nil
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		a.verifier.run(a.ctx)
	}()
	a.onClose(func() error {
		select {
		case <-ended:
		case <-time.After(time.Second): // a read hangs
		}
		return nil
	})
	return nil
}

func (v *verifier) run(ctx context.Context) {
	for rest := firstPassDelay; sleep.For(ctx, rest); {
		begun := time.Now()
		_ = v.pass(ctx, pacer(ctx, v.agent.data.StoredBytes())) // it logs what it finds
		rest = restAfter(time.Since(begun))
	}
}

func restAfter(pass time.Duration) time.Duration {
	return min(max(restFactor*pass, shortestRest), longestRest)
}

// pacer returns a function that limits the rate of a pass over so many bytes.
func pacer(ctx context.Context, total int64) func(bytes int) error {
	const slice = 20 * time.Millisecond // shorter sleeps would cost more than the reads between them
	rate, due := max(verifyRate, float64(total)/longestPass.Seconds()), time.Now()
	return func(bytes int) error {
		due = due.Add(time.Duration(float64(bytes) / rate * float64(time.Second)))
		switch ahead := time.Until(due); {
		case ahead >= slice:
			sleep.For(ctx, ahead)
		case ahead < -slice: // a disk that has stalled gets no burst afterwards
			due = time.Now()
		}
		return ctx.Err()
	}
}

// VerifyFiles verifies a server's data directory at once and at full speed. It returns the damage that is not repaired
// yet, or why it could not read everything.
func (a *Agent) VerifyFiles(ctx context.Context) error {
	if a.verifier == nil {
		return errors.New("only a server with a data directory verifies its files")
	}
	return a.verifier.pass(ctx, func(int) error { return ctx.Err() })
}

func (v *verifier) pass(ctx context.Context, pace func(bytes int) error) error {
	a, begun := v.agent, time.Now()
	verdict, err := a.data.Verify(ctx, a.id, a.disk, pace)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	v.update(&v.logDamaged, verdict.Log)
	v.update(&v.smallFilesDamaged, verdict.SmallFiles)
	damage := errors.Join(verdict.State, verdict.Log, verdict.SmallFiles)
	if err != nil {
		a.log.Warn("agent: could not verify all files of the data directory", "error", err)
		return errors.Join(damage, err)
	}
	log := a.log.Debug
	if v.completed.Swap(new(time.Now())) == nil {
		log = a.log.Info
	}
	log("agent: verified the data directory", "intact", damage == nil, "took", time.Since(begun).Round(time.Millisecond))
	return damage
}

// update reports the damage of a part if it is new.
func (v *verifier) update(known *atomic.Bool, damage error) {
	if !known.Swap(damage != nil) && damage != nil {
		v.found(damage)
	}
}

func (v *verifier) found(damage error) {
	damageFound.Add(1)
	v.agent.log.Error("agent: found damage in the data directory: test the disk", "error", damage)
}

// age is the time since the last complete pass, or since the start.
func (v *verifier) age() time.Duration {
	if completed := v.completed.Load(); completed != nil {
		return time.Since(*completed)
	}
	return time.Since(v.started)
}

// status implements node.Config.Verification.
func (v *verifier) status() *wire.Verification {
	return &wire.Verification{Age: v.age(), Completed: v.completed.Load() != nil, Overdue: v.age() > verifyWithin,
		LogDamaged: v.agent.disk.Log.Damage() != nil, SmallFilesDamaged: v.smallFilesDamaged.Load()}
}

func verificationGauges(set telemetry.Set, v *wire.Verification) {
	if v == nil {
		return
	}
	set("disk.damaged", "1 while a file in this server's data directory is known to be damaged, else 0.",
		one(len(v.DamagedParts()) > 0))
	set("disk.unverified_seconds", "Seconds since this server last finished verifying all its files, or since it started.",
		v.Age.Seconds())
}
