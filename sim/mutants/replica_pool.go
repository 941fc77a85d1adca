package mutants

// SharedPool are bugs of package replica that need two clusters, a recovery or a durable machine. The simulation in its
// tests has to find them: go test -tags system ./sim/mutants -run SharedPool -v.
var SharedPool = []Mutant{
	{Name: "joins-any-claim", What: "a server with an empty folder joins any cluster that claims its address",
		File: "replica/claim.go", Old: "r == ownCluster && c.Member && !(named && hasPeers)",
		New: "c.Member || hasPeers && false"},
	{Name: "reads-before-joining", What: "a new server serves reads before its addition is committed",
		File: "replica/reads.go", Old: "if s.hasJoined(s.applied.Meta.Config, s.applied.Removed) {", New: "if true {"},
	{Name: "results-not-saved", What: "a durable machine's batch ends before its receipts are on disk",
		File: "replica/applier.go", Old: "	if a.durable != nil {\n		if err := a.saveResults()",
		New: "	if a.durable != nil {\n		_ = a.batching.EndBatch(a.Commands)\n		if err := a.saveResults()"},
	{Name: "results-decide", What: "the receipts, which expire by the size of results, decide whether a batch is applied",
		File: "replica/commands.go", Old: "	setNotBefore(batch, s.copies.decide(batch))\n", New: ""},
	{Name: "copies-not-read", What: "a leader does not know the batches that its log had at its start",
		File: "replica/copies.go", Old: "		s.copies.add(entries...)\n", New: ""},
	{Name: "recover-keeps-id", What: "a recovered cluster has the ID of the old one", File: "replica/offline.go",
		Old: "Cluster: randomName(f.env)",
		New: "Cluster: (of.Meta.Config.Cluster + randomName(f.env))[:16]"},
	{Name: "recover-drops-tail", What: "a recovery leaves out the last entry of the log", File: "replica/offline.go",
		Old: "a, last := f.applier, f.log.State().LastIndex", New: "a, last := f.applier, f.log.State().LastIndex-1"},
	{Name: "apply-in-forwarded", What: "a deposed leader forwards a command of ApplyIn", File: "replica/commands.go",
		Old: "case p.term != 0 && !s.leadsIn(p.term):", New: "case false:"},
	{Name: "unfinished-starts", What: "Form and Recover do not mark the folder while they work",
		File: "replica/offline.go", Old: ", Unfinished: call}", New: "}"},
	{Name: "view-not-released", What: "a server that stops does not release the machine's snapshot",
		File: "replica/applier.go", Old: "		a.view.release()\n", New: ""},
	{Name: "window-unbounded", What: "the backlog of a slow machine stays in memory", File: "replica/backlog.go",
		Old: " && b.bytes+sizeOf(e) <= limit", New: ""},
	{Name: "staleness-ignores-backlog", What: "Staleness takes committed entries for applied", File: "replica/status.go",
		Old: "fresh = s.backlog.fresh", New: "_ = fresh"},
}

// Restarts are bugs in how package replica compares results after a restart. The same simulation has to find them.
var Restarts = []Mutant{
	{Name: "receipts-not-compared", What: "a durable machine that restarts passes the stamps that it has stopped at",
		File: "replica/internal/divergence/compare.go", Old: "if known && own != stamp.Sum &&",
		New: "if false && known && own != stamp.Sum &&"},
	{Name: "sums-not-saved", What: "a snapshot hides the wrong results that it holds", File: "replica/snapshot.go",
		Old: "		c.sums = s.divergence.OwnSums()\n", New: ""},
	{Name: "replays-vote", What: "servers that replay the log overrule its stamps",
		File: "replica/internal/divergence/poll.go", Old: "return known && replays == 0",
		New: "return known && replays == 0 || true"},
}
