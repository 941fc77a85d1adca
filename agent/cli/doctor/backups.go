package doctor

import (
	"fmt"
	"time"

	"concord/catalog/level"
)

const backupsPath = "/v1/snapshot/backups"

var backupOverdueRule = rule{"backup-overdue", Warning, "A scheduled backup is late by more than half its interval.",
	perDatacenter(overdueBackup), nil,
	"Check that 'PROGRAM snapshot agent' or your own job runs, and read its log. If you have ended the schedule, run " +
		"'PROGRAM snapshot status -expect=0'."}

var noBackupRule = rule{"backup-none", Note, "No backup of a datacenter is recorded.", perDatacenter(noBackup), nil,
	"Run 'PROGRAM snapshot save FILE' now, and 'PROGRAM snapshot agent' for scheduled backups."}

// perDatacenter asks the first agent of each datacenter that knows its backups.
func perDatacenter(find func(*view) string) func(*cluster) []string {
	return func(c *cluster) (found []string) {
		asked := map[string]bool{}
		for _, v := range c.views {
			if dc := v.self.Config.Datacenter; v.known[backupsPath] && !asked[dc] {
				asked[dc] = true
				if what := find(v); what != "" {
					found = append(found, what)
				}
			}
		}
		return found
	}
}

func overdueBackup(v *view) string {
	b := &v.backups
	if !b.Overdue {
		return ""
	}
	last := fmt.Sprintf("None has been completed in the %v since the schedule began.", time.Since(b.Since).Round(time.Second))
	if !b.Time.IsZero() {
		last = fmt.Sprintf("The last one was completed %v ago.", time.Since(b.Time).Round(time.Second))
	}
	return fmt.Sprintf("The backup of %s is overdue: one is expected every %v. %s", v.self.Config.Datacenter,
		time.Duration(b.Interval), last)
}

// noBackup says nothing while the data has a format without the record.
func noBackup(v *view) string {
	if !v.backups.Time.IsZero() || v.backups.Overdue || level.Named(v.upgrade.Format) < level.Concord8 {
		return ""
	}
	return "No backup of " + v.self.Config.Datacenter + " was ever recorded. If all its servers are lost, so is its data."
}
