package expiry

import (
	"crypto/x509"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/ca"
)

var (
	now   = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	usual = Config{Critical: 7, Warning: 30, Info: 90}
)

func ending(kind, subtype string, left, life time.Duration, renewed bool, f *Failure) Certificate {
	c := Of(kind, subtype, "n", &x509.Certificate{NotBefore: now.Add(left - life), NotAfter: now.Add(left)})
	c.AutoRenewable, c.RenewalFailure = renewed, f
	return c
}

func TestSeverities(t *testing.T) {
	t.Parallel()
	const year = 365 * ca.Day
	for name, c := range map[string]struct {
		of       Certificate
		severity string
		days     int
		logged   bool
	}{
		"far":              {ending(Gateway, "", 90*ca.Day, year, false, nil), Info, 90, false},
		"in sight":         {ending(Gateway, "", 30*ca.Day, year, false, nil), Info, 30, true},
		"near":             {ending(Agent, "", 7*ca.Day, year, false, nil), Warning, 7, true},
		"very near":        {ending(Agent, "", 7*ca.Day-time.Second, year, false, nil), Critical, 6, true},
		"over":             {ending(Agent, "", -time.Second, year, false, nil), Critical, -1, true},
		"a root":           {ending(Authority, Root, 89*ca.Day, year, false, nil), Warning, 89, true},
		"renewed in time":  {ending(Agent, "", ca.Day, 3*ca.Day, true, nil), Info, 1, false},
		"renewed too late": {ending(Agent, "", time.Hour, 3*ca.Day, true, nil), Critical, 0, true},
		"a sound leaf":     {ending(Leaf, "", 8*time.Hour, 3*ca.Day, true, nil), Info, 0, false},
		"a failing leaf":   {ending(Leaf, "", ca.Day, 3*ca.Day, true, &Failure{}), Critical, 1, true},
	} {
		all := []Certificate{c.of}
		judged := usual.Judge(all, now).Certificates[0]
		require.Equal(t, c.severity, judged.Severity, name)
		require.Equal(t, c.days, judged.DaysRemaining, name)
		r := Reminder{Config: usual}
		require.Equal(t, c.logged, len(r.Due(all, now)) == 1, name)
		r = Reminder{Config: usual}
		r.Config.OnlyManual = true
		require.Equal(t, c.logged && !c.of.AutoRenewable, len(r.Due(all, now)) == 1, name)
	}
}

func TestReminders(t *testing.T) {
	t.Parallel()
	r, all := Reminder{Config: usual}, []Certificate{ending(Agent, "", 8*ca.Day+2*time.Hour, 99*ca.Day, false, nil)}
	var told []int
	for hour := range 30 {
		if len(r.Due(all, now.Add(time.Duration(hour)*time.Hour))) > 0 {
			told = append(told, hour)
		}
	}
	require.Equal(t, []int{0, 24, 27, 28, 29}, told, "each day, at once when it gets critical, and then each hour")
}
