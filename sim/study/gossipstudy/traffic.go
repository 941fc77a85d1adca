package gossipstudy

import (
	"time"

	"concord/sim/pool"
	"concord/sim/study/ownnode"
)

// traffic is the pool.Meter from time zero on.
type traffic struct {
	r             *run
	tally         *ownnode.Tally // it also has the protocol's own measures
	hosts         []load
	busiestSecond int
}

// load counts the bytes of one host.
type load struct {
	sent, received int
	second         time.Duration // the last one in which it has sent, from time zero
	inThatSecond   int
}

func newTraffic(r *run) *traffic {
	return &traffic{r: r, tally: ownnode.NewTally(r.Own()), hosts: make([]load, r.Members)}
}

// Sent implements pool.Meter.
func (t *traffic) Sent(from *pool.Host, payload []byte, size int) {
	t.tally.Sent(t.r.kind.typeOf(payload), size)
	l := &t.hosts[from.Index()]
	if second := (t.r.w.Now() - t.r.began).Truncate(time.Second); second != l.second {
		l.second, l.inThatSecond = second, 0
	}
	l.sent, l.inThatSecond = l.sent+size, l.inThatSecond+size
	t.busiestSecond = max(t.busiestSecond, l.inThatSecond)
}

// Received implements pool.Meter.
func (t *traffic) Received(by *pool.Host, size int) { t.hosts[by.Index()].received += size }

func (t *traffic) sumUp() {
	values, measured := t.r.Values, t.r.w.Now()-t.r.began
	sent, received := 0, 0
	for _, l := range t.hosts {
		sent, received = max(sent, l.sent), max(received, l.received)
	}
	values["busiest-sender"] = float64(sent) / measured.Seconds()
	values["busiest-receiver"] = float64(received) / measured.Seconds()
	values["busiest-second"] = float64(t.busiestSecond)
	t.tally.Report(values, measured, float64(len(t.hosts))*measured.Seconds())
}
