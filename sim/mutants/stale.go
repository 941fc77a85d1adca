package mutants

// Stale are the bugs of a client agent's stale DNS answers. The tests of agent/api/dns/stale have to find them:
// go test -tags system ./sim/mutants -run StaleAnswers -v.
var Stale = []Mutant{
	{Name: "stale-after-refusal", What: "an answer that ACLs have refused is served during the next outage",
		File: "agent/api/dns/stale/store.go", Old: "now; e.data != nil {", New: "now; false {"},
	{Name: "stale-file-outlives-drop", What: "a write that was under way brings dropped answers back to the disk",
		File: "agent/api/dns/stale/file.go", Old: "if s.revocations == revocations {", New: "if true {"},
	{Name: "stale-outlives-token", What: "an answer is served after the token that got it has expired",
		File: "agent/api/dns/stale/store.go", Old: "e.ends.IsZero() || now.Before(e.ends)", New: "true"},
	{Name: "stale-file-keeps-hidden", What: "a crash brings back an instance that ACLs have hidden",
		File: "agent/api/dns/stale/store.go", Old: "on == &s.proven && s.hides(e, a, data)", New: "false"},
}
