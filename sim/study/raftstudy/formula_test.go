package raftstudy_test

import (
	"testing"

	"concord/sim/study"
	"concord/sim/study/raftstudy"
	"concord/sim/study/studytest"
)

const regions = "RTT,a,b,c,d,e\na,0,10,20,30,40\nb,,0,50,60,70\nc,,,0,80,90\nd,,,,0,100\ne,,,,,0\n"

func TestEachScenarioFollowsItsFormulas(t *testing.T) {
	t.Parallel()
	const (
		// The first of k timers that are drawn from [T, 2T) fires after T + T/(k+1).
		timeout = 600.0
		instant = " latency=1us disk=none"
		// The leader's link carries each write once to each follower that it reaches. An entry has about 10 bytes more.
		thin     = " bandwidth=8Mbit write-bytes=1000 disk=none reads=0"
		capacity = 1e6 / 1010
		far      = "scenario=load latency=regions disk=none reads=0 writes=20 duration=1s client-regions=leader leader-region="
	)
	type f = studytest.Formula
	near := func(settings, measure string, want float64) f {
		return f{Settings: settings, Measure: measure, Want: want, Within: want / 20}
	}
	studytest.Formulas(t, raftstudy.Subject, map[string]string{"regions": regions}, []f{
		{Settings: "timers=fresh" + instant, Measure: "elected", Want: timeout + timeout/5, Within: 20, Seeds: 200},
		{Settings: "timers=fresh servers=3" + instant, Measure: "elected", Want: timeout + timeout/3, Within: 30,
			Seeds: 200},
		// A link that needs longer than any timeout for one request elects nobody.
		{Settings: "bandwidth=10B", Measure: "elected", Want: study.Never},

		// A commit takes the round trip to the second nearest of four followers.
		near(far+"a", "commit", 20), near(far+"b", "commit", 50), near(far+"e", "commit", 70),
		near("scenario=load writes=150"+thin, "commits", 150),
		near("scenario=load writes=800"+thin, "commits", capacity/4),
		near("scenario=load writes=800"+thin, "throughput", capacity/4),
		near("scenario=load writes=800 election-timeout=3s"+thin, "commits", capacity/4),
		near("scenario=load writes=800 servers=3"+thin, "commits", capacity/2),
		near("scenario=load writes=800"+thin, "bytes", 1e6),
		{Settings: "scenario=load writes=800" + thin, Measure: "dropped", Want: 0},
		// Clients wait for twice the duration, and the writes that the link has not carried by then fail.
		near("scenario=load writes=1500 duration=10s"+thin, "failed", 100*(1-2*capacity/4/1500)),
		// A link that passes next to nothing drops all heartbeats that do not fit into the queue of the connection.
		near("scenario=load servers=2 writes=0 reads=0 heartbeat-interval=50us duration=500ms bandwidth=1B", "dropped",
			10000-4096),

		// Autopilot decides once in each heartbeat interval.
		{Settings: "scenario=join writes=0 reads=0 server-stabilization-time=4s duration=5s", Measure: "promoted",
			Want: 4000 + 75, Within: 80},
		near("scenario=join writes=0 log-entries=4000 duration=6s"+thin, "caught-up", 1000*4000/capacity),
		near("scenario=join writes=0 reads=0 snapshot-bytes=4000000 bandwidth=8Mbit duration=6s", "caught-up", 4000),
		near("scenario=join writes=800 log-entries=0"+thin, "commits", capacity/5),

		// The cut follows a heartbeat, which starts the timers. A write comes about 7 ms after the election.
		{Settings: "scenario=partition cut=leader reads=0 duration=1500ms" + instant, Measure: "outage",
			Want: timeout + timeout/5 + 7, Within: 30, Seeds: 100},
		near("scenario=partition cut=deaf-leader check-quorum=off reads=0 duration=3s", "failed", 100),
		near("scenario=partition cut=follower writes=800"+thin, "commits", capacity/3),
	})
}
