package mutants

// Driver are the bugs of package replica. The lab has to find them with the counter of the examples:
// go test -tags system ./sim/mutants -run Driver -v.
var Driver = []Mutant{
	{Name: "retry-applied", What: "a batch that is in the log twice is applied twice", File: "replica/ledger.go",
		Old: "l.receipt(batchID(batch)) == nil && notBefore(batch) > l.Expired", New: "true"},
	{Name: "read-before-apply", What: "a read does not wait until its index is applied", File: "replica/reads.go",
		Old: " && round.index <= upTo", New: ""},
	{Name: "receipts-not-saved", What: "a snapshot has no receipts", File: "replica/snapshot_file.go",
		Old: "header{ledger: c.ledger,", New: "header{ledger: ledger{summary: c.summary},"},
	{Name: "snapshot-not-synced", What: "a snapshot gets its name before it is durable", File: "store/files/files.go",
		Old: "errors.Join(f.Sync(), f.Close())", New: "f.Close()"},
	{Name: "rename-not-synced", What: "the log is reset before the name of the snapshot is durable",
		File: "store/files/files.go", Old: "return SyncDir(disk, filepath.Dir(name))", New: "return nil"},
	{Name: "install-not-resumed", What: "a crash between a snapshot and the reset of the log is not mended",
		File: "store/raftlog/wal/resume.go", Old: "if err == nil && !has {", New: "if err == nil && !has && false {"},
	{Name: "ack-before-write", What: "a write to the log counts before it is done", File: "replica/log.go",
		Old: "	s.unsaved = append(s.unsaved, t)\n",
		New: "	s.unsaved = append(s.unsaved, t)\n	defer s.writes.Done(s.now, s, t.Seq)\n"},
	{Name: "compacts-ahead", What: "the log is compacted before the snapshot is durable", File: "replica/snapshot.go",
		Old: "	sn.view = c\n",
		New: "	sn.view = c\n	s.writes.Add(s.now, s, wal.Task{Compact: &c.Meta}, nil)\n"},
	{Name: "id-outlives-disk", What: "a server that lost its disk keeps its ID", File: "replica/directory.go",
		Old: "idSeparator + randomName(env)", New: "idSeparator"},
	{Name: "founds-alone", What: "the first peer forms a cluster although another one has data", File: "replica/join.go",
		Old: "	case c.Cluster == \"\":\n",
		New: "	case c.Cluster != \"\" && s.env.Self == \"a\":\n		k.blank[c.sender], k.contacts = blank{id: c.From}, nil\n" +
			"		k.claims, k.confirmed = map[string]claim{}, 0\n		s.maybeFound()\n	case c.Cluster == \"\":\n"},
	{Name: "removed-not-told", What: "a server that missed its removal is never told", File: "replica/messages.go",
		Old: "		s.sendControl(c.sender, control{Type: removedControl, To: c.From, Cluster: c.Cluster})\n", New: ""},
}
