package expiry

import (
	"time"

	"concord/internal/ca"
)

// Reminder chooses the certificates that a log tells of. It tells of a critical one each hour, of others each day, and
// at once if one gets worse.
type Reminder struct {
	Config Config
	told   map[string]reminded // by ID
}

type reminded struct {
	severity string
	end      time.Time
	next     time.Time
}

// Due returns those to tell of now.
func (r *Reminder) Due(all []Certificate, now time.Time) (due []Certificate) {
	told := map[string]reminded{}
	for _, c := range r.Config.Judge(all, now).Certificates {
		if c.inTime(now) || c.AutoRenewable && r.Config.OnlyManual ||
			c.Severity == Info && c.DaysRemaining >= r.Config.Info {
			continue
		}
		last := r.told[c.ID]
		if last.severity != c.Severity || !last.end.Equal(c.NotAfter) || !now.Before(last.next) {
			if last = (reminded{c.Severity, c.NotAfter, now.Add(ca.Day)}); c.Severity == Critical {
				last.next = now.Add(time.Hour)
			}
			due = append(due, c)
		}
		told[c.ID] = last
	}
	r.told = told
	return due
}
