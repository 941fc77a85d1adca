package mutants

var restores = []Mutant{
	{Name: "own-restore-ignored", What: "a secondary that was restored goes on from the index that it had copied",
		Preset: "restore", File: "node/duty/set.go",
		Old: "	s.ACLReplica.changedHere(restoredHere)\n	s.EntryReplica.changedHere(restoredHere)\n", New: ""},
	{Name: "restore-keeps-epoch", What: "a secondary does not notice that the primary was restored",
		Preset: "restore", File: "node/machine/epoch.go", Old: "catalog.Epoch{Restore: l.floor}", New: "catalog.Epoch{}"},
	{Name: "rebuild-keeps-epoch", What: "a blocking read waits at a rebuilt cluster with an index of the former one",
		Preset: "restore", File: "node/machine/epoch.go", Old: "max(1, sum.Sum64())", New: "1"},
	{Name: "restore-merges", What: "a restore keeps the records of the state before the last one",
		Preset: "restore", File: "node/machine/restore.go", Old: "	return b.DeleteRange(lo, hi)\n",
		New: "	_, _ = lo, hi\n	return nil\n"},
	{Name: "restore-revives-holder", What: "a restore gives a lock back to a former holder, with its former LockIndex",
		Preset: "locks", File: "catalog/kv_restore.go", Old: "a.reviewLock(&old, l)", New: "_ = l"},
	{Name: "restore-forgets-restores", What: "a second restore revives a lock whose key the first one has removed",
		Preset: "locks", File: "catalog/kv_restore.go", Old: "max(last, r.forgottenLocks())", New: "last"},
	{Name: "restore-frees-at-once", What: "a lock that a restore frees does not get its holder's lock-delay",
		Preset: "locks", File: "catalog/kv_restore.go",
		Old: "	a.addLockDelay(l.key, l.holder.LockDelay)\n	if l.holder", New: "	if l.holder"},
	{Name: "keys-share-a-timer", What: "the name of a key's timer joins its index and the key without a separator",
		Preset: "locks", File: "node/duty/expiry.go", Old: `"%d %s", k.CreateIndex`, New: `"%d%s", k.CreateIndex`},
}
