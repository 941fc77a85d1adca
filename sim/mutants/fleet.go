package mutants

// fleet are the bugs by which client agents keep their servers down after an outage.
var fleet = []Mutant{
	{Name: "retry-joins-the-queue", What: "an agent repeats a small write every few seconds, while its first attempt still waits",
		File: "agent/node/forward/overdue.go", Preset: "fleet",
		Old: "	if in.doubted || f.now >= f.probeAt(c) {\n",
		New: `	if a := &c.attempt; isSmallWrite(c) && !c.relayed && !in.doubted {
		at := a.sent + AttemptTimeout<<min(len(c.retries.overdue), 2) + f.host.Clock.RoundTrip(a.target)
		if f.now < at {
			f.overdueIn(c, at-f.now)
			return
		}
		f.giveUpWrite(c)
		return
	}
	if in.doubted || f.now >= f.probeAt(c) {
`,
		Also: &Mutant{File: "agent/node/forward/overdue.go", Old: "if i < 0 || c.BlockUntil != 0 {", New: "if i < 0 || true {",
			Also: &Mutant{File: "agent/node/forward/late.go", Old: "f.now+f.jitter.Duration(0, longest)", New: "f.now+0*longest"}}},
}
