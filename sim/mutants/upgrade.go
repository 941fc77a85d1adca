package mutants

var upgrades = []Mutant{
	{Name: "finish-skips-silent", What: "an upgrade is finished although a server does not respond",
		Preset: "upgrade", File: "agent/node/server_upgrade_finish.go",
		Old: "	if resp == nil {\n", New: "	if resp == nil || resp.Code != wire.OK {\n"},
	{Name: "finish-trusts-record", What: "a finish does not ask a server that was once heard to be upgraded",
		Preset: "upgrade", File: "agent/node/server_upgrade_finish.go",
		Old: "case v.ID == l.n.cfg.Raft.ID:",
		New: "case v.ID == l.n.cfg.Raft.ID, l.levels.LevelOf(string(v.ID)) == own:"},
	{Name: "finish-trusts-gossip", What: "a finish does not ask a server that gossip takes for upgraded",
		Preset: "upgrade", File: "agent/node/server_upgrade_finish.go", Old: "case v.ID == l.n.cfg.Raft.ID:",
		New: "case v.ID == l.n.cfg.Raft.ID, l.n.roster.server(string(v.ID)).level == own:"},
	{Name: "rollback-ends-unasked", What: "a cluster writes the new format as soon as all its servers can read it",
		Preset: "upgrade", File: "agent/node/upgrade/gate.go", Old: "return needs <= g.Stored() }",
		New: "return needs <= g.Stored() || g.Lacking(needs) == \"\" }"},
	{Name: "record-outlives-leader", What: "a deposed leader still relies on the levels that it has proposed",
		Preset: "upgrade", File: "agent/node/server_upgrade.go", Old: "	l.OnStepDown()\n", New: ""},
	{Name: "status-unconfirmed", What: "a leader promises a rollback before it has applied the log",
		Preset: "upgrade", File: "agent/node/server_upgrade.go", Old: "	do := p.do\n",
		New: "	if p.do != nil {\n		return p\n	}\n	do := p.do\n"},
}
