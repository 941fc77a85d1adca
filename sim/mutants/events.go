package mutants

var events = []Mutant{
	{Name: "event-again-after-restart", What: "an agent that restarts delivers events of its former life again", File: "swim/event.go",
		Old: "since: e.now, recent: newHistory[*heardEvent](e.cfg.EventBuffer, e.cfg.EventClock)}",
		New: "since: beginning, recent: newHistory[*heardEvent](e.cfg.EventBuffer, 0)}"},
	{Name: "old-events-replayed", What: "an agent delivers events from before it began", File: "swim/event.go",
		Old: "	h.skipped = h.fired < s.since\n", New: ""},
	{Name: "step-back-drops-events", What: "an agent whose wall clock is set back takes new events for old",
		File: "agent/node/clock.go", Preset: "turnover", Old: "		if err := p.NewSessions()",
		New:  "		p.ClockAhead(max(0, ahead))\n		if err := p.NewSessions()",
		Also: &Mutant{File: "swim/event_start.go", Old: "	s.since = min(s.since, s.now)\n", New: ""}},
	{Name: "suspend-drops-events", What: "an agent takes the events that were fired during a long suspend for old",
		File: "swim/event_start.go", Preset: "turnover", Old: "missed >= minSuspend {", New: "false {"},
	{Name: "event-stays-at-home", What: "an event never leaves its agent, and no member notices a difference", File: "swim/event.go",
		Old: "	n.events.last = n.rememberEvent(e, true)\n",
		New: "	n.events.deliver(&heardEvent{UserEvent: e, fired: n.now})\n"},
}
