package mutants

// DutyRetries are bugs of a leader whose own read or proposal fails. The tests of agent/node/duty have to find them:
// go test -tags system ./sim/mutants -run FindMissing -v.
var DutyRetries = []Mutant{
	{Name: "cached-token-not-retried", What: "a cached token keeps revoked permissions after one refused write",
		File: "agent/node/duty/token_cache_refresh.go", Old: "written != nil && written.Code != wire.OK", New: "false"},
	{Name: "failed-read-denies-token", What: "a secondary that cannot read its state calls a valid token unknown",
		File: "agent/node/duty/token_cache.go", Old: "done(stored)", New: "done(&wire.Response{Code: wire.Denied})"},
	{Name: "reconcile-not-retried", What: "a failed node stays healthy for a minute after one refused read",
		File: "agent/node/duty/reconcile.go", Old: "			r.Within(RetryDelay)\n", New: ""},
	{Name: "token-deletion-not-retried", What: "a busy leader does not record that the initial token was deleted",
		File: "agent/node/duty/initial_acls.go", Old: "if a.unrecorded {", New: "if false {"},
	{Name: "recreated-token-expires", What: "the expiry of a token deletes a new one with the same accessor ID",
		File: "agent/node/duty/expiry_token.go", Old: "	delete(e.unchanged, fingerprint)\n", New: ""},
}

// SyncRepairs are bugs of anti-entropy that the tests of agent/node/local have to find, with the same command.
var SyncRepairs = []Mutant{
	{Name: "old-node-meta-stays", What: "a write that is in flight during a reload leaves the old node_meta",
		File: "agent/node/local/sync.go", Old: "!maps.Equal(f.meta, l.cfg.Meta)", New: "false"},
}
