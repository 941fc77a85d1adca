package mutants

// lists are the bugs by which a client agent's copy of a list differs from the servers' result.
var lists = []Mutant{
	{Name: "copy-outlives-rights", What: "a token keeps its copy of a list when its rules hide another part",
		File: "catalog/since_version.go", Preset: "lists", Old: "	w.Record(r.Rules)\n", New: ""},
	{Name: "changes-patch-latest", What: "an agent applies changes to its latest copy, and not to the one that the read named",
		File: "agent/node/lists/lists.go", Preset: "lists", Old: "r.query, r.base.list,", New: "r.query, r.reader.copy.latest.list,"},
	{Name: "watchers-share-any-version", What: "blocking reads get the changes since another agent's version",
		File: "agent/node/read_watch.go", Preset: "lists", Old: "Read: &same,", New: "Read: &wire.Read{Query: same.Query},"},
	{Name: "forgotten-is-unchanged", What: "a server that has restarted takes the changes that it does not know for none",
		File: "catalog/since_records.go", Preset: "lists", Old: " || !known && f.changed(t)", New: " && known"},
}
