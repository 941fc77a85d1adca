package daemon

import (
	"context"
	"math"
	"time"

	"concord/agent/internal/telemetry"
	"concord/agent/wire"
	"concord/catalog"
)

func (r *reports) backups(ctx context.Context, set telemetry.Set) {
	resp := r.agent.Do(ctx, &wire.Request{Trusted: true, Read: &wire.Read{Query: &catalog.BackupsQuery{}, Consistency: wire.Stale}})
	if resp.Code != wire.OK {
		return
	}
	b, age := resp.Answer.Value.(*catalog.Backups), math.NaN()
	if !b.Time.IsZero() {
		age = max(0, time.Since(b.Time)).Seconds()
	}
	set("snapshot.backup_age", "Seconds since the last completed backup of the datacenter. NaN if none is recorded.", age)
	set("snapshot.backup_overdue", "1 if a scheduled backup is late by more than half its interval, else 0.",
		one(b.Overdue(time.Now())))
}
