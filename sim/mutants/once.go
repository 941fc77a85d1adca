package mutants

var exactlyOnce = []Mutant{
	{Name: "id-ends-in-secondary", What: "a secondary forwards a write without its ID, so the agent's retry is applied again",
		File: "node/remote_primary.go", Preset: "wan",
		Old: "	c.req, c.toPrimary = &req, true\n",
		New: "	c.req, c.toPrimary = &req, true\n	if c.relayed && c.write.Key == nil {\n		c.write = wire.Write{}\n	}\n"},
	{Name: "receipt-not-found", What: "the leader does not look for the receipt of a write",
		File: "node/machine/receipts.go", Old: "w.Age == 0 && w.Key == nil && !g.retried[w.ID]", New: "w.Key == nil"},
	{Name: "running-write-not-found", What: "the leader proposes a write again that waits to be committed",
		File: "node/write_once.go", Old: "first != nil {", New: "first != nil && first.write.Key != nil {"},
	{Name: "earlier-terms-not-applied", What: "a new leader takes writes before it has the receipts of earlier terms",
		File: "node/write_once.go", Old: "return d.s.leadsIn(d.term)", New: "return d.s.leads()"},
	{Name: "receipts-lost-in-restart", What: "a server that starts again has no receipts",
		File: "node/machine/receipts.go", Preset: "torture", Old: "recent.load(st, tableRecent), ", New: ""},
	{Name: "earlier-attempt-forgotten", What: "a client hears that its write failed, although an earlier attempt was applied",
		File: "node/call.go", Preset: "torture", Old: "c.trail.on(inDoubt(c, resp))", New: "c.trail.on(resp)"},
	{Name: "abandoned-write-retried", What: "an agent retries a write whose client is gone",
		File: "node/call.go", Preset: "lite", Old: "		c.abandoned = true\n", New: ""},
	{Name: "late-window-grows", What: "each attempt of a write may take as long as its client has waited",
		File: "node/call_late.go", Preset: "lite",
		Old: "left, way := promptly,", New: "left, way := max(promptly, n.elapsed()-c.arrived),"},
}
