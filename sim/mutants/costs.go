package mutants

// Costs are bugs with which a client uses up a server's memory, time or room for keys. The simulator's states are too
// small for them, so tests of agent/node/machine have to find them: go test -tags system ./sim/mutants -run OfCosts -v.
var Costs = []Mutant{
	{Name: "hog-takes-all-keys", What: "one token can fill the whole room for idempotency keys",
		File: "agent/node/machine/receipts_room.go", Old: "shareAt(used) - old[owner] - young[owner]",
		New: "maxKeyBytes - used + 0*old[owner]*young[owner]"},
	{Name: "no-op-takes-keys", What: "a client that may write nothing takes the room for idempotency keys",
		File: "agent/node/machine/receipts.go", Old: " || result.Powerless {", New: " {"},
	{Name: "denial-takes-keys", What: "a denied transaction takes the room for idempotency keys",
		File: "agent/node/machine/receipts.go", Old: "result.IsDenial()", New: "result.Denied"},
	{Name: "past-pages-rescan", What: "each page of past keys scans the whole history",
		File: "agent/node/machine/lists.go", Old: "	m.lists.setWindow(l, window)\n", New: "	_ = window\n"},
	{Name: "scan-before-denial", What: "a query about the history runs before its permission is checked",
		File: "agent/node/machine/rights.go", Old: "catalog.Admit(rights, now, q)", New: "rights.Valid(now)"},
}
