package mutants

var syncTokens = []Mutant{
	{Name: "denied-read-stops-sync", What: "an agent whose own token is unknown syncs nothing", Preset: "tokens",
		File: "agent/node/local/diff.go", Old: "		l.readDenied(err.Error())\n",
		New: "		l.agentDenied(\"denied\", err.Error())\n		l.failed(err)\n"},
	{Name: "failure-needs-own-token", What: "a failing instance stays healthy if no token may write its check",
		Preset: "tokens", File: "agent/node/local/change.go", Old: "	return l.withdrawal(f, s)\n", New: "	return nil\n"},
	{Name: "agent-token-registers", What: "an agent registers the service of a revoked token with its own",
		Preset: "tokens", File: "agent/node/local/token.go",
		Old: "	tokens := []string{own}\n", New: "	tokens := []string{own, l.tokens.Agent}\n"},
	{Name: "denials-unreported", What: "an agent does not say which of its tokens is denied", Preset: "tokens",
		File: "agent/node/local/denial.go", Old: "	return all\n", New: "	return nil\n"},
}
