package mutants

var exactlyOnce = []Mutant{
	{Name: "id-ends-in-secondary", What: "the primary cannot tell a retry that a secondary forwards from a new write",
		File: "agent/node/forward/late.go", Preset: "wan", Old: "	if r.idOnly && !f.",
		New: "	if c.Home == HomePrimary && c.Write.Key == nil {\n		req.Write.ID[0] ^= byte(c.attempt.id)\n	}\n	if r.idOnly && !f."},
	{Name: "receipt-not-found", What: "the leader does not look for the receipt of a write",
		File: "agent/node/machine/receipts.go", Old: "w.Age == 0 && w.Key == nil", New: "w.Key == nil"},
	{Name: "running-write-not-found", What: "the leader proposes a write again that waits to be committed",
		File: "agent/node/forward/duplicate.go", Old: "first != nil:", New: "first != nil && first.Write.Key != nil:"},
	{Name: "earlier-terms-not-applied", What: "a new leader takes writes before it has the receipts of earlier terms",
		File: "agent/node/write_once.go", Old: "leadsIn: s.leadsIn,", New: "leadsIn: func(uint64) bool { return s.leads() },"},
	{Name: "receipts-lost-in-restart", What: "a server that starts again has no receipts",
		File: "agent/node/machine/receipts.go", Old: "loadReceipts(&recent, st, tableRecent, nil), ", New: ""},
	{Name: "age-of-keys-ignored", What: "the leader takes a retry whose key has expired for a new write",
		File: "agent/node/write_once.go", Preset: "turnover", Old: "case id.Age > 0 &&", New: "case id.Key == nil && id.Age > 0 &&",
		Missed: "no machine is suspended for ten minutes; TestRetryAfterASuspension in agent/node finds it"},
	{Name: "earlier-attempt-forgotten", What: "a client hears that its write failed, although an earlier attempt was applied",
		File: "agent/node/forward/retry.go", Preset: "procedures", Old: "On(keepUnknown(c, resp))", New: "On(resp)"},
	{Name: "procedure-taken-for-a-read", What: "a change of the CA is sent again, and has no deadline",
		File: "agent/wire/effect.go", Preset: "procedures",
		Old: "case *SignLeaf, *SignAuthority:", New: "case *SignLeaf, *SignAuthority, *ConfigureAuthority:"},
	{Name: "late-window-grows", What: "each attempt of a write may take as long as its client has waited",
		File: "agent/node/forward/late.go", Preset: "real",
		Old: "left, trip := MaxTransit,", New: "left, trip := max(MaxTransit, f.elapsed()-c.times.arrived),",
		Missed: "the retry of an abandoned write is hardly ever that late; " +
			"TestAbandonedWriteNeverOverwrites in agent/node finds it"},
}
