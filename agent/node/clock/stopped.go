package clock

import "time"

// A hypervisor may stop both clocks of a machine, which the machine cannot notice. Only servers show it, and after a
// long stop those may be others than before. Their Elapsed times have nothing in common, so they also share a Date.
// That keeps a stopped relay from passing on a write whose client has left, and dates the retries that meet concord.7.

const (
	// leastStop is the shortest stop that counts. A reading that was delayed on its way looks like a shorter one.
	leastStop = time.Second
	// mostStop is longer than any receipt is kept. Wall clocks may differ by decades, which would overflow Elapsed.
	mostStop = time.Hour
	// dateKeptFor is how long a Date hides lower ones. Its server may be gone, or may have corrected its clock.
	dateKeptFor = time.Minute
)

// dateReading is the Date of a server, and when it arrived by Elapsed.
type dateReading struct{ theirs, ours time.Duration }

// Date is this node's wall clock, or the Date of another server if that is ahead. So servers agree on it although their
// wall clocks differ, and a server that was stopped tells the right one as soon as it has heard another.
func (c *Clock) Date(now, wall time.Duration) time.Duration {
	if c.date.theirs == 0 {
		return wall
	}
	return max(wall, c.date.theirs+c.Elapsed(now)-c.date.ours)
}

// LearnDate takes the Date of a server. If that has advanced much further than this node's clocks, Elapsed adds the
// difference, as after a suspension. A wall clock that is set forward looks the same. That errs on the safe side: writes
// under way seem older than they are.
func (c *Clock) LearnDate(theirs, now time.Duration) {
	passed := c.Elapsed(now) - c.date.ours
	gap := theirs - c.date.theirs - passed
	if theirs == 0 || gap < -passed/MaxDrift && passed < dateKeptFor {
		return
	}
	if c.date.theirs != 0 && gap > leastStop+min(passed/MaxDrift, MaxRoundTrip) {
		c.skip(min(gap, mostStop))
	}
	c.date = dateReading{theirs, c.Elapsed(now)}
}

// skip advances Elapsed, but not the estimates of other clocks. If the stop was not real, those would be too late, and
// so would the deadlines of writes.
func (c *Clock) skip(gap time.Duration) {
	c.missed += gap
	for peer, r := range c.peers {
		r.ours += gap
		c.peers[peer] = r
	}
}
