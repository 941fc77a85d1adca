package mutants

var space = []Mutant{
	{Name: "catch-up-takes-the-reserve", What: "a full leader keeps its log and its snapshot for a follower, whatever the writes need",
		File: "agent/node/disks/compaction.go", Preset: "space",
		Old: "	return kept > f.Disk.Reserve/8 &&", New: "	return false && kept > f.Disk.Reserve/8 &&"},
	{Name: "smallest-disk-fills", What: "a follower takes entries until its disk has no room to apply a deletion",
		File: "agent/node/disks/shortage.go", Preset: "space",
		Old: "	return full && !f.Leads &&", New: "	return false && full && !f.Leads &&"},
}
