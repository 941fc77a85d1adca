package mutants

const cacheFile = "agent/node/machine/cache.go"

// Cache are the bugs that need a read during a write, which the simulator's one thread never has. Tests in agent/node/machine
// play those orders step by step, and have to find them: go test -tags system ./sim/mutants -run OfTheCache -v.
var Cache = []Mutant{
	{Name: "evaluation-not-hidden", What: "an evaluation that began during a write is shared before that has ended",
		File: cacheFile, Old: " && (!c.applying || e.version < c.version)", New: ""},
	{Name: "dropped-after-commit", What: "an answer stays until the store already has its change", File: cacheFile,
		Old: "	c.version++\n	c.drop(topics)\n", New: "	c.version++\n"},
	{Name: "evaluation-outlives-write", What: "an evaluation that began during a write of its data is kept",
		File: cacheFile, Old: "the state before\n	c.drop(topics)\n", New: "the state before\n"},
	{Name: "dropped-evaluation-kept", What: "an evaluation is kept although its data changed meanwhile", File: cacheFile,
		Old: "	case c.entries[key] != e:\n		return\n", New: "	case c.entries[key] != e:\n		c.add(key, q, e)\n"},
	{Name: "evaluation-outlives-state", What: "an evaluation that began during a restore is kept", File: cacheFile,
		Old: "= false, applied, nil, 0", New: "= false, applied, c.entries, 0"},
	{Name: "write-not-announced", What: "the cache does not know that a write is under way", File: cacheFile,
		Old: "	c.applying = true\n", New: ""},
	{Name: "key-outlives-write", What: "a key is kept although a write ended while it was read", File: cacheFile,
		Old: "	c.version++ // an evaluation", New: "	// an evaluation"},
	{Name: "key-newer-than-state", What: "a key that was written during its read comes with the earlier TTL and index",
		File: "agent/node/machine/cache_keys.go", Old: " || e.ModifyIndex > applied", New: ""},
	{Name: "key-kept-during-write", What: "a key is kept that was read just before its commit",
		File: "agent/node/machine/cache_keys.go", Old: " && !c.applying", New: ""},
}

const restorerFile = "catalog/snapshot_archive.go"

// Restorer are the bugs that need an archive with records out of order, which no server saves. A property of package
// catalog has to find them: go test -tags system ./sim/mutants -run OfTheRestorer -v.
var Restorer = []Mutant{
	{Name: "replaced-instance-kept", What: "a check gets the tags of an instance that was replaced", File: restorerFile,
		Old: "r.service, refusal = nil, p.restore(&r.a)\n	default", New: "refusal = p.restore(&r.a)\n	default"},
	{Name: "instance-of-any-node", What: "a check gets the instance of another node", File: restorerFile,
		Old: " || r.host != part", New: ""},
}
