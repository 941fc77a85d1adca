package gossipstudy

import (
	"slices"
	"time"

	"concord/internal/setting"
	"concord/sim/study"
)

var verbs = []study.Verb{study.Crash, study.Kill, study.Restart, study.Cut, study.Delay, study.Loss, study.Join,
	study.Update}

// is tells whether the run has one of the scenarios. With the user's own events it has none.
func (s *Setup) is(scenarios ...string) bool {
	return s.Events == nil && slices.Contains(scenarios, s.Scenario)
}

// expand returns the user's events, or else those that the scenario stands for.
func (s *Setup) expand() (all study.Events) {
	if s.Events != nil {
		return s.Events
	}
	last := study.Group(setting.Numbered(s.Members - 1))
	switch s.Scenario {
	case update:
		return study.Events{{Verb: study.Update, Who: last}}
	case failure:
		return study.Events{{Verb: study.Crash, Who: last}}
	case kill:
		return study.Events{{Verb: study.Kill, Who: last}}
	case partition:
		return study.Events{{Verb: study.Cut, Who: "even", To: "odd", For: s.Cut}}
	case joins:
		for i := range s.Members {
			all = append(all,
				study.Event{At: time.Duration(i) * s.JoinInterval, Verb: study.Join, Who: study.Group(setting.Numbered(i))})
		}
	}
	return all
}

// formed tells whether there is a pool before time zero.
func (s *Setup) formed() bool { return len(s.script.Joining(s.Members)) < s.Members }

// firstUpdater is the first of the pool's first members that has an update, or -1.
func (s *Setup) firstUpdater() int {
	joining := s.script.Joining(s.Members)
	for _, e := range s.script {
		if e.Verb != study.Update {
			continue
		}
		for _, host := range e.Who.Hosts(s.Members, study.Roles{}) {
			if !slices.Contains(joining, host) {
				return host
			}
		}
	}
	return -1
}

// restarts tells whether a member comes back.
func (s *Setup) restarts() bool {
	return slices.ContainsFunc(s.script, func(e study.Event) bool {
		return e.Verb == study.Restart || e.For > 0 && (e.Verb == study.Crash || e.Verb == study.Kill)
	})
}

// lastEvent is when all events are over, if those that repeat do so once.
func (s *Setup) lastEvent() (at time.Duration) {
	for _, e := range s.script {
		at = max(at, e.At+e.Every+e.For)
	}
	return at
}

// lastRepair is when a fault ends for the last time. It is 0 if none ends, or if one ends again and again.
func (s *Setup) lastRepair() (at time.Duration) {
	for _, e := range s.script {
		if e.For > 0 || e.Verb == study.Restart {
			if e.Every > 0 {
				return 0
			}
			at = max(at, e.At+e.For)
		}
	}
	return at
}
