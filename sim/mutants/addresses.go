package mutants

var addresses = []Mutant{
	{Name: "superseded-server-votes", What: "a server keeps its vote after another machine has taken its place",
		File: "agent/node/server_addresses.go", Preset: "usurper",
		Old: "	m.Lost = !s.trail.gaps &&", New: "	m.Lost = false && !s.trail.gaps &&"},
	{Name: "moved-server-loses-vote", What: "a server at a new address takes itself for superseded",
		File: "agent/node/server_addresses.go", Preset: "usurper",
		Old: " && !slices.Contains(s.trail.recorded[:], m.ToAddress)\n", New: "\n"},
	{Name: "empty-clone-takes-vote", What: "the leader gives a voter the address of a machine that has acknowledged nothing",
		File: "agent/node/server_membership.go", Preset: "usurper",
		Old: " || s.quorum.acked[v.ID] == to)", New: " || true)"},
	{Name: "unrecorded-move-loses-vote", What: "a server denies an address that it had, because its log lacks the entry",
		File: "agent/node/server_addresses.go", Preset: "usurper", Old: "	t.gaps = mayVote &&", New: "	t.gaps = false && mayVote &&",
		Missed: "simulated servers move again only after their logs have the last move; " +
			"TestServerMovesAgainBeforeItsLogHasTheMove in agent/node finds it"},
	{Name: "former-address-kept", What: "a copy still takes its original's address for its own when the vote has returned there",
		File: "agent/node/server_addresses.go", Preset: "usurper", Old: "		s.trail = addressTrail{}\n", New: "",
		Missed: "the simulator removes a superseded machine before a leader can readmit it; " +
			"TestVoteReturnsToTheOriginal in agent/node finds it"},
}
