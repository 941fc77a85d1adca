package mutants

var foreign = []Mutant{
	{Name: "one-pool", What: "a leader looks for Consul's agents in its own gossip, and fails all that it does not hear",
		File: "node/duty/reconcile.go", Preset: "foreign",
		Old: "		case r.isForeign(name, reg):\n", New: "		case false:\n"},
	{Name: "deaf-leader-believes", What: "a leader believes a failure that nobody else has seen",
		File: "node/duty/reconcile_foreign.go", Preset: "foreign",
		Old: "	case found == Vouched || !t.Agent && !c.servers:\n		return false\n",
		New: "	case found == Vouched:\n		return false\n	case !d.unmet():\n		return true\n"},
	{Name: "witness-ignored", What: "a leader fails an agent for which a witness vouches",
		File: "node/duty/reconcile_foreign.go", Preset: "foreign",
		Old: "	case found == Vouched || !t.Agent", New: "	case !t.Agent"},
	{Name: "servers-suffice", What: "servers that are all cut off from the agents fail them at once",
		File: "node/duty/reconcile_foreign.go", Preset: "foreign",
		Old: "	case t.Agent || found == Ended ||", New: "	case c.servers || t.Agent || found == Ended ||"},
	{Name: "former-agent-fails-host", What: "a host that has changed to Consul's agent fails with its former agent",
		File: "node/duty/reconcile_foreign.go", Preset: "foreign",
		Old: "m.State != swim.StateAlive && (marked || !m", New: "m.State != swim.StateAlive && (marked && false || !m"},
	{Name: "lost-in-the-move", What: "an agent that died before the servers met it stays healthy",
		File: "node/duty/reconcile_foreign.go", Preset: "foreign",
		Old: "		if t.Agent && 2*c.unmet <= c.passing {\n", New: "		if false {\n"},
}
