package mutants

// stateless are the bugs of Raft at a server that has its log and no state.
var stateless = []Mutant{
	{Name: "state-repair-empties-log", What: "the snapshot for a stateless server empties its log", File: "raft/install.go",
		Old: "n.out.chunkWrite = true, true, in.last", New: "n.out.chunkWrite = true, false, in.last"},
	{Name: "stateless-applies", What: "a server applies entries to a state that it has lost", File: "raft/ready.go",
		Old: "if n.installing() || n.stateless {", New: "if n.installing() {"},
	{Name: "resumed-during-install", What: "a state that is resumed gets entries while a snapshot replaces it",
		File: "raft/ready.go", Old: "if n.installing() || n.stateless {", New: "if n.replacingLog() || n.stateless {"},
	{Name: "own-state-unadmitted", What: "an empty server installs its old state without an admission",
		File: "raft/stateless.go", Old: ` && n.admission.leader == n.leader`, New: ""},
	{Name: "own-state-drops-admission", What: "a server that installs its old state forgets that it has to catch up",
		File: "raft/stateless.go", Old: "	n.beginLog()\n", New: ""},
	{Name: "stateless-never-campaigns", What: "a stateless server does not campaign, although only its log can win",
		File: "raft/election.go", Old: "if n.catchingUp() {", New: "if n.catchingUp() || n.stateless {",
		Missed: "it costs only progress; TestWalks in raft finds it"},
	{Name: "stateless-leader-stays", What: "a stateless leader whose log is too short gives no other server a turn",
		File: "raft/leader.go", Old: "if n.endsTenure() {", New: "if false {",
		Missed: "it costs only progress; TestGolden in raft finds it"},
}
