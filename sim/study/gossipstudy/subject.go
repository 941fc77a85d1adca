// Package gossipstudy is the subject "gossip" of studies: a pool of real members in sim/pool, under timed events. The
// members run SWIM, or a protocol of the user.
//
//	subject.go   the presets, and what settings and measures mean
//	setup.go     the settings of a run, and their limits
//	model.go     what each report says about the model
//	effect.go    which settings can matter in which run
//	scenario.go  the events that each scenario stands for
//	run.go       the steps of a run
//	recovery.go  how long the pool takes to unite after a fault
//	member.go    what events do to a member
//	swim.go      the members of SWIM
//	own.go       the members of another protocol
//	own_node.go  the process of such a member
//	view.go      what such a member believes
//	traffic.go   the messages and bytes, by member and by type
//	news.go      how long an update or a failure takes to be known
//	series.go    the measures over time
//	observer.go  what the members learn, and their mistakes
//	internet.go  a synthetic Internet, and the error of coordinates
package gossipstudy

import (
	"reflect"
	"time"

	"concord/internal/setting"
	"concord/sim/study"
	"concord/swim"
)

// Subject is a gossip pool.
var Subject = &study.Subject{
	Name:  "gossip",
	About: "a gossip pool: dissemination, failure detection, false positives, load and network coordinates",
	Presets: []study.Preset{
		preset("concord", "Concord's defaults for a LAN", swim.LAN),
		preset("wan", "Concord's defaults for a WAN", swim.WAN),
		preset("fast", "Concord's timing for one rack", swim.Fast),
		preset("swim", "the protocol of the SWIM paper and nothing more, with the timing of a LAN", swim.Paper),
		preset("lifeguard", "the protocol of the Lifeguard paper: memberlist with Lifeguard", swim.LifeguardPaper),
		preset("lifeguard-baseline", "what that paper calls SWIM: memberlist without Lifeguard", swim.LifeguardBaseline),
	},
	Names: setting.SWIM.Names,
	Core:  reflect.TypeFor[swim.Config](),
	Meanings: map[string]string{
		"protocol":           "what the members run",
		"probe-interval":     "the protocol period: each member probes one other in it",
		"probe-timeout":      "wait for an ack before helpers are asked; half the period if only that is given",
		"indirect-checks":    "helpers of an indirect probe, k of SWIM; 0: none. It does not change the fanout",
		"gossip-interval":    "time between two rounds of extra gossip",
		"fanout":             "members that a round of extra gossip goes to (GossipNodes); 0: news only rides on probes",
		"gossip-to-the-dead": "how long a failed member still gets extra gossip; 0: not at all",
		"suspicion-mult":     "shortest suspicion, in periods times log10(members): alpha of Lifeguard",
		"suspicion-max-mult": "longest suspicion, as a multiple of the shortest: beta of Lifeguard",
		"confirmations":      "confirmations that bring a suspicion down to the shortest: K; unless given, alpha - 2",
		"retransmit-mult":    "transmissions of a claim by each member, times log10(members): lambda of SWIM",
		"awareness-max":      "largest factor by which an unhealthy member slows its probes",
		"push-pull-interval": "time between two comparisons of state",
		"reconnect-interval": "time between two attempts to reach a failed member",
		"reconnect-timeout":  "when a failed member is forgotten",
		"max-packet":         "largest datagram, in bytes",
		"max-state":          "largest push/pull, in bytes",
		"max-members":        "most members that one remembers",
		"coordinates":        "keep network coordinates",
		"tombstone-timeout":  unused, "join-timeout": unused, "leave-timeout": unused, "event-buffer": unused,
		"query-buffer": unused, "max-event": unused, "max-query": unused, "max-response": unused,
	},
	Rules: []study.Rule{
		rule(swim.Piggyback, "claims ride on probes; off: their author sends them once to every member"),
		rule(swim.Suspicion, "a silent member has time to refute; off: a failed probe is a failure"),
		rule(swim.SmoothSuspicion, "a suspicion grows with log10(members); off: with log10(members+1), rounded up"),
		rule(swim.Rejoin, "a member can refute its failure; off: it stops when it hears of it"),
		rule(swim.ExtraGossip, "claims also travel in packets of their own"),
		rule(swim.Hurry, "a failure brings the next round of extra gossip forward"),
		rule(swim.Feedback, "above 128 members, hearing a claim counts as one transmission of it"),
		rule(swim.TCPPings, "a ping over TCP accompanies the indirect probes"),
		rule(swim.TCPFallback, "datagrams are copied to TCP if a member responds only there"),
		rule(swim.Refusals, "a refused TCP ping starts the suspicion at once"),
		rule(swim.Repeats, "an unanswered ping is repeated within the period"),
		rule(swim.Guards, "idle connections reveal a killed process at once"),
		rule(swim.PushPull, "members exchange their state periodically"),
		rule(swim.Digests, "they do so only if their digests differ"),
		rule(swim.Reconnects, "failed members are contacted again"),
		rule(swim.LocalHealth, "Lifeguard: an unhealthy member probes more slowly"),
		rule(swim.Nacks, "Lifeguard: helpers report that they got no ack"),
		rule(swim.DynamicSuspicion, "Lifeguard: a suspicion starts long, and confirmations shorten it"),
		rule(swim.Buddy, "Lifeguard: a ping tells a suspect about the suspicion"),
		rule(swim.Corrections, "every packet does, and a false claim is answered at once"),
		rule(swim.Pauses, "a member that was paused abandons its probe and extends its suspicions"),
		rule(swim.Damping, "one round trip moves a coordinate only a little; off: Vivaldi's figure 3"),
	},
	Measures: append([]study.Measure{
		{Name: "dissemination", Unit: "s", About: "update: until all healthy members know"},
		{Name: "dissemination-half", Unit: "s", About: "update: until half of them know"},
		{Name: "detection", Unit: "s", About: "failure, crash, kill: until a healthy member first suspects or declares it"},
		{Name: "detection-periods", About: "swim: the same in whole periods, as SWIM's formula counts them"},
		{Name: "first-failed", Unit: "s", About: "failure, crash, kill: until a healthy member first declares it failed"},
		{Name: "all-failed", Unit: "s", About: "failure, crash, kill: until all healthy members have"},
		{Name: "recovery", Unit: "s", About: "from the last end of a fault until all healthy members list each other for good"},
		{Name: "stay", Unit: "members", About: "running members that nobody ever declared failed"},
		{Name: "false-positives", About: "times that any member declared a healthy one failed: FP of Lifeguard"},
		{Name: "false-positives-healthy", About: "those at healthy members: FP- of Lifeguard"},
		{Name: "failed-probes", Unit: "%", About: "swim: of the probes that ended in an ack or a suspicion, those without an ack"},
		{Name: "messages", Unit: "per member and s", About: "datagrams, and messages over TCP"},
		{Name: "tcp-messages", Unit: "per member and s", About: "only those over TCP"},
		{Name: "bytes", Unit: "per member and s", About: "those that are sent: their payload, and header-bytes for each"},
		{Name: "coordinate-error", Unit: "%", About: "swim, rest, events: median error of the estimated round trips, at the end"},
		{Name: "coordinate-error-over-time", Unit: "%", About: "swim, rest, events: the same during the run", OverTime: true},
		{Name: "group-size", Unit: "members", About: "joins: running members that nobody has declared failed so far",
			OverTime: true},
		{Name: "dropped", Unit: "datagrams", About: "with a bandwidth: those that found the queue of a link full"},
		{Name: "view-size", Unit: "members", Appended: true, OverTime: true,
			About: "with events or a duration: those that a running member takes for alive or suspect; the median view"},
		{Name: "view-size-min", Unit: "members", Appended: true,
			About: "the smallest view of a running member", OverTime: true},
		{Name: "view-size-max", Unit: "members", Appended: true,
			About: "the largest view of a running member", OverTime: true},
		{Name: "view-size-mean", Unit: "members", Appended: true, About: "the mean of view-size from time zero on"},
		{Name: "view-size-dip", Unit: "members", Appended: true, About: "the lowest view-size from time zero on"},
		{Name: "reach", Unit: "%", Appended: true, About: "update: the other healthy members that it reaches; a mean over all updates"},
		{Name: "reach-over-time", Unit: "%", Appended: true, OverTime: true, About: "with events or a duration: the same during the run"},
		{Name: "delivery", Unit: "s", Appended: true, About: "update: the mean time that it takes to those members"},
		{Name: "last-delivery", Unit: "s", Appended: true, About: "update: the time that it takes to the last of them"},
		{Name: "detected", Unit: "%", Appended: true, About: "failure, crash, kill: the healthy members that declare it failed"},
		{Name: "busiest-sender", Unit: "bytes per s", Appended: true, About: "the bytes of the member that sends the most"},
		{Name: "busiest-receiver", Unit: "bytes per s", Appended: true, About: "the bytes of the member that receives the most"},
		{Name: "busiest-second", Unit: "bytes", Appended: true, About: "the most that any member sends in one second"},
	}, study.ByType("per member and s", "per member and s")...),
}

const unused = "refused: no scenario has user events, queries, departures or joins that time out"

func rule(r swim.Rules, about string) study.Rule {
	return study.Rule{Name: r.String(), About: about, Bit: uint64(r)}
}

func preset(name, about string, config func() swim.Config) study.Preset {
	const ms = time.Millisecond
	return study.Preset{Name: name, About: about, New: func() study.Setup {
		return &Setup{Chosen: study.Chosen{Protocol: "swim"}, Scenario: update, Members: 64, JoinInterval: 2 * time.Second,
			Cut: time.Minute, SlowBy: block, Anomaly: study.Between(128*ms, 32*time.Second),
			Respite: study.Between(ms, 16*time.Second),
			Network: study.Network{Latency: study.Uniform(ms/2, 3*ms/2), HeaderBytes: udpHeaders}, Config: config()}
	}}
}
