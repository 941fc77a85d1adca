package runner

import (
	"time"

	"concord/agent/internal/telemetry"
	"concord/agent/node"
	"concord/swim"
	"concord/transport"
)

// poolMetrics are those of a gossip pool, with the names of Serf and memberlist.
type poolMetrics struct {
	counters map[swim.Metric]*telemetry.Counter
	timers   map[swim.Metric]*telemetry.Timer
	rounds   *telemetry.Timer
}

var lanMetrics, wanMetrics = newPoolMetrics(telemetry.LAN), newPoolMetrics(telemetry.WAN)

func newPoolMetrics(pool telemetry.Label) *poolMetrics {
	counter := func(name, help string) *telemetry.Counter { return telemetry.NewCounter(name, help, pool) }
	timer := func(name, help string) *telemetry.Timer { return telemetry.NewTimer(name, help, pool) }
	sizes := func(name, verb string) *telemetry.Timer {
		return telemetry.NewSamples(name, "Bytes of each claim about a member, user event or query that this agent "+
			verb+" in a datagram.", pool)
	}
	return &poolMetrics{
		counters: map[swim.Metric]*telemetry.Counter{
			swim.MetricJoin:      counter("serf.member.join", "Members that joined, or came back after a failure."),
			swim.MetricFailed:    counter("serf.member.failed", "Members that failed, whichever agent detected it."),
			swim.MetricLeft:      counter("serf.member.left", "Members that left, or were forced to."),
			swim.MetricUpdate:    counter("serf.member.update", "Changes of a member's tags or address."),
			swim.MetricFlap:      counter("serf.member.flap", "Members that came back within a minute after they failed."),
			swim.MetricUserEvent: counter("serf.events", "User events that this agent received or fired."),
			swim.MetricAlive:     counter("memberlist.msg.alive", "Accepted claims that another member is alive."),
			swim.MetricSlowProbe: counter("memberlist.degraded.probe",
				"Probes with longer timeouts, because this agent's health score was above 0."),
		},
		timers: map[swim.Metric]*telemetry.Timer{
			swim.MetricProbe:    timer("memberlist.probeNode", "Time from the ping of a probe until its ack or its failure."),
			swim.MetricPushPull: timer("memberlist.pushPullNode", "Time for a push/pull that this agent began."),
			swim.MetricAdjustment: timer("serf.coordinate.adjustment-ms",
				"Distance by which the round trip of a probe moved this agent's network coordinate."),
			swim.MetricSent:     sizes("serf.msgs.sent", "sent"),
			swim.MetricReceived: sizes("serf.msgs.received", "received"),
		},
		rounds: timer("memberlist.gossip",
			"Time to build and send the datagrams of a round of gossip. There are rounds only while news is queued."),
	}
}

// poolMeter takes the measurements of one pool. Only the loop calls it.
type poolMeter struct {
	*poolMetrics
	inRound     bool
	begun, sent telemetry.Moment // of the round, and of its last datagram
}

func (p *poolMeter) measure(m swim.Metric, value int64) {
	if m == swim.MetricGossip {
		p.inRound, p.begun = true, telemetry.Now()
		p.sent = p.begun
	} else if c := p.counters[m]; c != nil {
		c.Add(int(value))
	} else if t := p.timers[m]; t != nil {
		t.Observe(value)
	}
}

// meters are those of both pools. A core reads no clock, so they time a round of gossip from outside.
type meters struct{ lan, wan poolMeter }

// attach makes the pools of a configuration report to the meters.
func (m *meters) attach(cfg *node.Config) {
	m.lan.poolMetrics, m.wan.poolMetrics = lanMetrics, wanMetrics
	cfg.LAN.Swim.Measure, cfg.WAN.Swim.Measure = m.lan.measure, m.wan.measure
}

// sent notes that a transport has taken a message.
func (m *meters) sent(class transport.Class) {
	if class == transport.Gossip && m.lan.inRound {
		m.lan.sent = telemetry.Now()
	} else if class == transport.WANGossip && m.wan.inRound {
		m.wan.sent = telemetry.Now()
	}
}

// drained ends the rounds of a turn.
func (m *meters) drained() {
	for _, p := range [...]*poolMeter{&m.lan, &m.wan} {
		if p.inRound {
			p.inRound = false
			p.rounds.Add(time.Duration(p.sent - p.begun))
		}
	}
}

// savedGossip times the files that have what Serf keeps in its snapshot. Serf appends a line to it for a new clock,
// and compacts it by writing all members again.
var savedGossip = func() map[string]*telemetry.Timer {
	line := func(pool telemetry.Label) *telemetry.Timer {
		return telemetry.NewTimer("serf.snapshot.appendLine",
			"Time to save this agent's incarnation, or the clock of user events.", pool)
	}
	list := func(pool telemetry.Label) *telemetry.Timer {
		return telemetry.NewTimer("serf.snapshot.compact", "Time to rewrite the file with the live members.", pool)
	}
	lan := line(telemetry.LAN)
	return map[string]*telemetry.Timer{node.SavedIncarnation: lan, node.SavedEventClock: lan,
		node.SavedRemoteIncarnation: line(telemetry.WAN),
		node.SavedPeers:             list(telemetry.LAN), node.SavedRemotePeers: list(telemetry.WAN)}
}()
