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
	{Name: "history-unbounded", What: "a full history drops no records", Preset: "lite",
		File: "catalog/history.go", Old: "		a.expireBytes()\n", New: ""},
}
