package mutants

const pilotFile = "agent/node/server_autopilot.go"

// upkeep has bugs in the catalog's indexes and conditions, and in the work that leaders and agents do by themselves.
var upkeep = []Mutant{
	{Name: "registration-resets-check", What: "a check loses its status when it is registered again", Preset: "upkeep",
		File: "agent/node/local/inherit.go", Old: "inherits := p != nil && p.def.ID == c.def.ID",
		New: "inherits := p != nil && p.def.ID == c.def.ID && l.beforeReload != nil"},
	{Name: "node-update-keeps-index", What: "a change of a node leaves the indexes of its services", Preset: "upkeep",
		File: "catalog/node.go", Old: "	if plan.current == nil {\n		return // it has no",
		New: "	if plan.current == nil || len(a.nodeServices(part)) > 0 {\n		return // it has no"},
	{Name: "node-check-deletion-keeps-index", What: "the deletion of a node's check leaves the indexes of its services",
		Preset: "upkeep", File: "catalog/service_check.go", Old: "	a.touchCheck(node, c, s)\n	a.endSessions",
		New: "	if a.touch(Topic{Kind: TopicChecks}); s != nil {\n		a.touchCheck(node, c, s)\n	}\n" +
			"	a.touch(topicChecks(c.Status))\n	a.touch(topicNodeChecks(c.Node))\n	a.endSessions"},
	{Name: "replaced-gateway-stays", What: "a gateway stays in cached results when another kind takes its ID",
		Preset: "upkeep", File: "catalog/mesh.go", Old: "old.gatewayTopic()", New: "s.gatewayTopic()"},
	{Name: "keys-index-ignores-deletion", What: "a deletion does not raise the index of the names that remain",
		Preset: "upkeep", File: "catalog/kv_newest.go", Old: "	index := r.deletedIndex(prefix, true)\n",
		New: "	index := r.deletedIndex(prefix, true)\n	if r.exists(key(tableKV, prefix)) {\n		index = 1\n	}\n"},
	{Name: "service-cas-ignores-index", What: "a check-and-set of a service only checks that it exists",
		Preset: "upkeep", File: "catalog/txn_write.go", Old: "TxnCAS && w.current != w.expected {",
		New: "TxnCAS && w.current != w.expected && (op.Service == nil || w.current == 0 || w.expected == 0) {"},
	{Name: "restore-loses-create-index", What: "a restored record counts as created at its last change",
		Preset: "upkeep", File: "catalog/snapshot_archive.go", Old: "	if a.created != 0 {", New: "	if false {"},
	{Name: "expiry-not-retried", What: "a record stays if the leader's deletion is refused once", Preset: "upkeep",
		File: "agent/node/duty/expiry.go", Old: "resp.Code != wire.OK && e.restores == restores {",
		New: "false && e.restores == restores {"},
	{Name: "reused-id-never-expires", What: "a record that takes the ID of one that has just expired gets no timer",
		Preset: "upkeep", File: "agent/node/duty/expiry.go", Old: "x.createIndex > e.expired[x.name]", New: "false",
		Missed: "seeds reuse only the IDs of tokens, which are scanned again anyway; " +
			"TestASessionWithTheIDOfAnExpiredOneExpires in agent/node/duty finds it"},
	{Name: "lost-check-not-synced", What: "anti-entropy does not bring back a check that the catalog has lost",
		Preset: "upkeep", File: "agent/node/local/diff.go", Old: "			c.inSync = false\n", New: ""},
	{Name: "half-dead-removed", What: "autopilot removes a voter although half of them are dead", Preset: "upkeep",
		File: "raft/autopilot/autopilot.go", Old: "2*dead < voters", New: "2*dead <= voters"},
	{Name: "new-segment-not-in-folder", What: "the log does not sync its directory after it adds a segment",
		Preset: "upkeep", File: "store/raftlog/internal/segment/segment.go",
		Old: "	if err == nil {\n		err = l.folder.Sync()\n", New: "	if err == nil && number == 1 {\n		err = l.folder.Sync()\n"},
	{Name: "chunk-read-not-retried", What: "a leader sends no more of a snapshot after one failed read", Preset: "upkeep",
		File: "agent/node/server.go", Old: "	s.raft.ChunkRead(", New: "	if d.Err != nil {\n		return\n	}\n	s.raft.ChunkRead("},
	{Name: "first-settings-not-retried", What: "a leader tries only once to store autopilot's first settings",
		Preset: "upkeep", File: pilotFile, Old: "p.stored = p.stored && resp.Code == wire.OK", New: ""},
	{Name: "cleanup-by-old-settings", What: "autopilot removes a server before it has read the present settings",
		Preset: "upkeep", File: pilotFile, Old: "config.CleanupDeadServers && p.stored", New: "p.config.CleanupDeadServers"},
}
