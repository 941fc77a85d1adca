package mutants

// ailing are the bugs by which a server that is half alive misleads readers or operators.
var ailing = []Mutant{
	{Name: "no-stand-in", What: "a server whose state is old serves stale reads itself, although others are fresher",
		File: "agent/node/forward/standin.go", Preset: "ailing", Old: "len(fresher) > 0 && f.ownAge() >= MaxAge {", New: "false {"},
	{Name: "waiting-reads-stay", What: "an agent sends only its new reads to a fresher server",
		File: "agent/node/forward/source.go", Preset: "ailing", Old: "f.leaveSource(s)", New: "s.old = false"},
	{Name: "waiting-reads-not-relayed", What: "a server relays only new reads to its stand-in",
		File: "agent/node/forward/standin.go", Preset: "ailing", Old: "f.host.Server.OnStandIn()", New: ""},
	{Name: "silent-server-not-left", What: "blocking queries stay at a server that misses their probes",
		File: "agent/node/forward/source.go", Preset: "ailing", Old: "f.compareSource(s, UnknownAge)",
		New: "f.restSource(s, comparisonInterval)"},
	{Name: "leader-always-fresh", What: "the age of a leader's state ignores the commits that it has not applied",
		File: "agent/node/read_age.go", Preset: "ailing", Old: "s.n.now-fresh < applyTime", New: "true"},
	{Name: "probe-ignores-age", What: "any response to a probe confirms the reads that wait at its server",
		File: "agent/node/forward/source.go", Preset: "ailing", Old: "s.probed - resp.Reply.Ages[i]",
		New: "s.probed - 0*resp.Reply.Ages[i]"},
	{Name: "probe-on-new-connection", What: "a probe confirms reads whose responses are stuck in a replaced connection",
		File: "agent/node/forward/connection.go", Preset: "ailing", Old: "k.number != number", New: "false"},
	{Name: "hung-voter-is-healthy", What: "autopilot counts on each voter that responds to heartbeats",
		File: "raft/autopilot/autopilot.go", Preset: "ailing", Old: "s.follows && f.Trouble == NoTrouble,", New: "s.follows,"},
	{Name: "broken-link-ignored", What: "autopilot counts on two followers that cannot reach each other",
		File: "raft/autopilot/autopilot.go", Preset: "ailing", Old: "a.discountCutOff(in.BrokenLinks)", New: ""},
}
