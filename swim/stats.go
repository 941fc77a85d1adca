package swim

// Stats counts what a Node saw and did since it began.
type Stats struct {
	// Health is the local health multiplier: 0 is healthy (Lifeguard section IV-A).
	Health int
	// Queued is the number of updates that wait to be piggybacked.
	Queued int
	// QueuedEvents and QueuedQueries are the numbers of user events and queries that wait to be piggybacked.
	QueuedEvents, QueuedQueries int
	// EventTime and QueryTime are EventClock and QueryClock.
	EventTime, QueryTime uint64
	// Alive, Failed and Left are the numbers of members in these states, including this one. Suspects count as alive, and
	// pruned members as left.
	Alive, Failed, Left int
	// Guarded is the number of members to which this member has an open guard connection, so that it would notice their
	// death at once (see Guards).
	Guarded int

	Probes         uint64 // probes started
	ProbesAnswered uint64 // probes that got an ack in time
	ProbesFailed   uint64 // probes that got no answer by any path
	IndirectProbes uint64 // requests for an indirect probe sent to other members
	Relayed        uint64 // indirect probes made for other members
	NacksSent      uint64
	NacksMissed    uint64 // indirect probes that brought neither ack nor nack
	Suspicions     uint64 // suspicions begun here, after a local probe or another member's claim
	Deaths         uint64 // members that this member has declared failed
	Refusals       uint64 // the part of Deaths in which the member's host refused connections
	Refutes        uint64 // false claims about this member that it refuted
	Conflicts      uint64 // claims of another node with a name in use
	PushPulls      uint64 // full states merged
	Digests        uint64 // pings with a digest of all that is known
	DigestsDiffer  uint64 // received digests that differed from this member's digest
	PacketsSent    uint64
	StreamsSent    uint64

	PacketsReceived uint64
	StreamsReceived uint64
	UpdatesAccepted uint64 // claims that changed something
	InvalidUpdates  uint64 // claims that break a limit
	InvalidMessages uint64 // messages of an unknown type, in the wrong place or for another member
	UnknownAcks     uint64 // acks and nacks that nobody waits for
	MembersRefused  uint64 // members not taken because of Config.MaxMembers
	// StrangersRefused counts the claims that Config.Refuse has rejected, and the calls of Node.TurnAway.
	StrangersRefused uint64
	RelaysRefused    uint64 // indirect probes not made because too many are under way
	JoinsRefused     uint64 // joins not tried because too many are under way
	StreamsFailed    uint64 // streams that could not be delivered
	Stalls           uint64 // times when this node was not driven for longer than a probe interval
	FallbackAcks     uint64 // probes that were acknowledged only over TCP
	Samples          uint64 // round trips that changed this member's coordinate
	SamplesRefused   uint64 // impossible round trips or coordinates

	CastsDropped     uint64 // events and queries dropped from a full queue before their last transmission
	EventsFired      uint64 // by this member
	EventsDelivered  uint64
	EventsDuplicate  uint64 // known already
	EventsOld        uint64 // not delivered: fired before this member began, or too far behind the clock
	EventsInvalid    uint64
	EventsOutOfOrder uint64 // delivered although the sender's previous event did not arrive in time
	QueriesAsked     uint64 // by this member
	QueriesReceived  uint64 // questions put to this member
	QueriesDuplicate uint64 // known already
	QueriesOld       uint64 // too far behind the clock
	QueriesInvalid   uint64
	QueriesRefused   uint64 // not delivered because too many queries await this member's response
	Answers          uint64 // responses and acknowledgements to this member's queries
	AnswersDuplicate uint64
	AnswersLate      uint64 // responses to queries that have ended or are unknown
	AnswersRelayed   uint64 // responses forwarded for other members
}

// Stats returns the counters and gauges for metrics.
func (n *Node) Stats() Stats {
	s := n.stats
	s.Health, s.Queued = n.health.score, n.net.queue.len()
	s.QueuedEvents, s.QueuedQueries = n.net.broadcasts.counts()
	s.EventTime, s.QueryTime = n.EventClock(), n.QueryClock()
	s.Alive, s.Failed = n.NumAlive(), n.members.failed
	s.Left = n.members.len() + 1 - s.Alive - s.Failed
	s.Guarded = n.guards.ring.Idle()
	return s
}
