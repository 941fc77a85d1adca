package mutants

// rollbacks are the bugs of Raft at a server whose disk went back, and at its witnesses.
var rollbacks = []Mutant{
	{Name: "rollback-ignored", What: "a server that is shown an entry which it has forgotten goes on as before",
		File: "raft/witness.go", Old: "if n.hasForgotten(m.Reached) {", New: "if false {"},
	{Name: "admission-excuses-nothing", What: "a server that is getting its log again takes itself for rolled back",
		File: "raft/witness.go", Old: ", !n.hs.Admission.Before(had):", New: ", n.rolledBack():"},
	{Name: "testifies-uncommitted", What: "a leader testifies to entries that another leader may replace",
		File: "raft/witness.go", Old: "			index = min(f.Match, f.committed)\n		}\n		index = min(index, n.log.committed)\n",
		New: "			index = f.Match\n		}\n"},
	{Name: "testifies-unacknowledged", What: "a leader testifies that a follower has entries which were only sent to it",
		File: "raft/witness.go", Old: "index = min(f.Match, f.committed)", New: "index = f.Next - 1"},
	{Name: "rolled-back-unadmitted", What: "a nonvoter whose disk went back takes entries without an admission",
		File: "raft/lost.go", Old: "|| !n.rolledBack() && (", New: "|| ("},
	{Name: "unsure-entries-kept", What: "a server whose disk went back keeps its uncommitted entries",
		File: "raft/witness.go", Old: "kept < n.log.last() {", New: "kept > n.log.last() {"},
	{Name: "rollback-ends-early", What: "a server stores its admission while its disk has the entries that it has dropped",
		File: "raft/witness.go", Old: "n.log.stable >= max(a.dropped, 1)", New: "n.log.stable >= 1"},
	{Name: "rollback-not-read", What: "a server forgets at a restart that its disk went back", File: "raft/node.go",
		Old: "	n.admitLostEnd(st.Lost)\n",
		New: "	if n.rolledBack() {\n		n.hs.Admission = Position{}\n	}\n	n.admitLostEnd(st.Lost)\n"},
}

// Witnesses are bugs that make a rollback go unnoticed, and that no judge sees in the explorer. The tests of raft have to
// find them: go test -tags system ./sim/mutants -run FindSilentWitnesses -v.
var Witnesses = []Mutant{
	{Name: "witness-waits-for-leader", What: "servers that went back together hear no witness before they campaign",
		File: "raft/node.go", Old: "		n.testify()\n", New: ""},
	{Name: "testimony-not-read", What: "a witness forgets at a restart how far the other disks have come",
		File: "raft/node.go", Old: "		n.witness(t.Disks)\n", New: ""},
	{Name: "testifies-late-commit", What: "a leader testifies to an entry that a server lost with its disk before the commit",
		File: "raft/witness.go", Old: "index = min(f.Match, f.committed)", New: "index = f.Match"},
	{Name: "testimony-falls", What: "a witness forgets what a new leader does not know",
		File: "raft/witness.go", Old: "			reach.Position = known\n", New: ""},
	{Name: "leader-trusts-own-entries", What: "a leader whose memory went back takes its new entries for the forgotten ones",
		File: "raft/witness.go", Old: "case n.role == Leader && had.Term == n.hs.Term:", New: "case false:"},
}
