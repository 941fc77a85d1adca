package mutants

var starts = []Mutant{
	{Name: "unmet-node-not-probed", What: "after a power cut, a host that stays off is healthy for a minute",
		Preset: "starts", File: "agent/node/duty/reconcile_unmet.go",
		Old: "	r.pool.Expect(l.Now(), expected)\n", New: "	r.pool.Expect(l.Now(), expected[:0])\n"},
	{Name: "unmet-node-fails-at-once", What: "after a power cut, an agent fails that starts a little after the servers",
		Preset: "starts", File: "agent/node/duty/reconcile.go",
		Old: "	case absence == swim.Unheard && !reg.critical(node.Node):\n", New: "	case !reg.critical(node.Node):\n"},
	{Name: "healthy-before-sync", What: "a host that returns from a partition is healthy before its agent has synced",
		Preset: "starts", File: "agent/node/duty/reconcile.go", Old: "	case confirmed && (synced || waited):\n",
		New: "	case confirmed && (synced || waited || true):\n"},
	{Name: "adopted-status-lasts", What: "a check without a result keeps the status from before its agent's start",
		Preset: "starts", File: "agent/node/local/resume.go", Old: "l.now+firstResultWait)", New: "l.now+time.Hour)"},
	{Name: "services-before-node-checks", What: "a drained node's services return to the catalog before its checks",
		Preset: "starts", File: "agent/node/local/sync.go", Old: "	if l.reportNodeHealth() {\n", New: "	if false {\n"},
	{Name: "lost-address-served", What: "a host that has lost its address stays in DNS, because it refutes each suspicion",
		Preset: "health", File: "agent/node/local/address.go", Old: "now+addressGrace)", New: "now+time.Hour)"},
	{Name: "sync-restores-lost-address", What: "a sync from a host's new address brings its instances at the lost address back",
		Preset: "health", File: "agent/node/local/comeback.go", Old: "		c.due, c.report = false, s.nextID()\n",
		New: "		c.due, c.report = false, s.nextID()\n		l.findAddress(\"\", \"\")\n"},
	{Name: "unconfirmed-node-unchecked", What: "a node that the servers cannot reach gets no serfHealth, and outlives a power cut",
		Preset: "health", File: "agent/node/local/diff.go", Old: "	if known { //", New: "	if known && len(checks) > 0 { //"},
}
