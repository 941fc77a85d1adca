package mutants

// testimonies are the bugs of an agent's part in noticing that a disk went back.
var testimonies = []Mutant{
	{Name: "testimony-not-stored", What: "an agent forgets at each restart how far the other disks have come",
		File: "agent/node/write_log.go", Preset: "lite", Old: "new(s.raft.Testimony())", New: "nil"},
	{Name: "testimony-stored-once", What: "the log keeps the first testimony of each process for good",
		File: "store/raftlog/wal/testimony.go", Preset: "lite", Old: "bytes.Equal(p, f.stored)", New: "f.stored != nil"},
	{Name: "replay-awaits-rollback", What: "a server that restarts before its readmission never serves stale reads again",
		File: "agent/node/disk_replay.go", Preset: "disks", Old: " || d.Raft.HardState.Admission == raft.RolledBack", New: ""},
	{Name: "testimony-outlives-recovery", What: "a recovery keeps the testimony to entries that it may give up",
		File: "agent/node/recovery/replace.go", Old: ", Testimony: &raft.Testimony{}", New: "",
		Missed: "Raft also ignores a testimony about another cluster; TestReplace in agent/node/recovery finds it"},
	{Name: "rolled-back-is-recovered", What: "a server whose disk went back helps a recovered cluster to elect an old log",
		File: "agent/node/recovery/replace.go", Old: "|| peers <= 1 {", New: "|| true {",
		Missed: "no preset has both faults; TestARolledBackServerIsRecoveredOnlyAlone in agent/node/recovery finds it"},
}
