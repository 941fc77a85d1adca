package mutants

var events = []Mutant{
	{Name: "event-again-after-restart", What: "an agent that restarts delivers events of its former life again", File: "swim/event.go",
		Old: "since: e.now, recent: newHistory[*heardEvent](e.cfg.EventBuffer, e.cfg.EventClock)}",
		New: "since: beginning, recent: newHistory[*heardEvent](e.cfg.EventBuffer, 0)}"},
	{Name: "old-events-replayed", What: "an agent delivers events from before it began", File: "swim/event.go",
		Old: "	h.skipped = h.fired < s.since\n", New: ""},
	{Name: "event-stays-at-home", What: "an event never leaves its agent, and no member notices a difference", File: "swim/event.go",
		Old: "	n.events.last = n.rememberEvent(e, true)\n",
		New: "	n.events.deliver(&heardEvent{UserEvent: e, fired: n.now})\n"},
}
