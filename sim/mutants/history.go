package mutants

var history = []Mutant{
	{Name: "tree-not-recorded", What: "a recursive deletion records none of its keys", Preset: "lite",
		File: "catalog/history_record.go", Old: "	for _, c := range below {\n", New: "	for _, c := range below[:0] {\n"},
	{Name: "restore-keeps-horizon", What: "keys can be read at an index before a restore", Preset: "restore",
		File: "catalog/history.go", Old: "		a.recording.raiseHorizon(a.moment())\n", New: ""},
	{Name: "expiry-keeps-horizon", What: "keys can be read at an index whose records have expired", Preset: "lite",
		File: "catalog/history_expire.go", Old: "		h.raiseHorizon(last.moment())\n", New: ""},
	{Name: "horizon-too-high", What: "an expiry makes the whole past unreadable", Preset: "lite",
		File: "catalog/history_expire.go", Old: "h.raiseHorizon(last.moment())", New: "h.raiseHorizon(a.moment())"},
	{Name: "writes-push-out-deletions", What: "a flood of writes ends the undo of a deleted tree", Preset: "lite",
		File: "catalog/history_budget.go", Old: ", queueTrees: 3}", New: "}"},
	{Name: "history-unbounded", What: "a full history drops no records", Preset: "lite",
		File: "catalog/history.go", Old: "		a.expireBytes(h.end[queueLarge] - before)\n", New: "		_ = before\n"},
	{Name: "use-wakes-watchers", What: "the use of a token counts as a change of it", Preset: "restore",
		File: "catalog/acl_token_use.go", Old: "			a.setRecord(useKey(t), ",
		New: "			a.touchToken(t)\n			a.setRecord(useKey(t), "},
	{Name: "revert-not-weighed", What: "a revert destroys more than the history holds, and does not say so",
		Preset: "lite", File: "agent/node/write_stages.go", Old: "	(*proposals).rehearseRevert,", New: ""},
	{Name: "revert-ignores-changes", What: "a revert overwrites keys that have changed since its dry run", Preset: "lite",
		File: "catalog/history_revert.go", Old: "v.last > c.UnchangedSince {", New: "v.last > now {"},
}
