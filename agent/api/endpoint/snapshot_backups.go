package endpoint

import (
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/entry"
)

// Backups is what a cluster knows of its backups.
type Backups struct {
	catalog.Backups
	Overdue bool // A scheduled backup is late by more than half an interval.
}

// BackupNote has exactly one of its fields.
type BackupNote struct {
	Index    uint64      `json:",omitempty"` // The index of a snapshot that the client has verified and stored.
	Interval *entry.Span `json:",omitempty"` // How often a backup is expected from now on. `0s` ends the schedule.
}

func readBackups(q *request) (any, error) {
	v, err := q.call.ValueOf(q.call.Query(&catalog.BackupsQuery{}))
	if err != nil {
		return nil, err
	}
	b := v.(*catalog.Backups)
	return Backups{*b, b.Overdue(time.Now())}, nil
}

func noteBackup(q *request) (any, error) {
	var note BackupNote
	if err := q.decode(&note); err != nil {
		return nil, err
	}
	cmd := q.backupAt(note.Index)
	if (note.Index == 0) == (note.Interval == nil) {
		return nil, BadRequest("Set either Index or Interval")
	} else if note.Interval != nil {
		cmd.Interval = time.Duration(*note.Interval)
	}
	if cmd.Interval < 0 {
		return nil, BadRequest("Interval must not be negative")
	}
	if _, err := q.write(cmd); err != nil {
		return nil, err
	}
	return true, nil
}

func (q *request) backupAt(index uint64) *catalog.NoteBackup {
	return &catalog.NoteBackup{Time: time.Now(), Index: index, Agent: q.api.cfg.NodeName}
}

// noteDownload records a backup in the background. That fails without a leader and during an upgrade, and the backup is
// good all the same.
func (q *request) noteDownload(index uint64) {
	agent, api := q.agent(), q.api
	req := &wire.Request{Datacenter: q.call.RemoteDC, Command: wire.AppendCommand(nil, q.backupAt(index))}
	go func() {
		if resp := agent.Do(api.ctx, req); resp.Code != wire.OK {
			api.log.Debug("http: failed to record a backup", "error", resp.Err)
		}
	}()
}
