package mutants

// damagedStates are the bugs by which an agent fails to replace a damaged state.
var damagedStates = []Mutant{
	{Name: "damaged-leader-stays", What: "a leader with a damaged state does not hand over, and so never gets a whole one",
		File: "agent/node/disks/repair.go", Preset: "damage", Old: "f.Now >= r.handOverAt &&", New: "false &&"},
	{Name: "repair-empties-log", What: "the agent empties the log on disk when it replaces only the state",
		File: "agent/node/write_apply.go", Preset: "damage", Old: "if w.KeepsLog {", New: "if false {"},
	{Name: "spare-never-used", What: "servers without a state ignore a whole one that they have set aside",
		File: "agent/node/disks/repair.go", Preset: "damage", Old: "return []Effect{CheckSpare{}}", New: ""},
}
