package judge

import "concord/spec/raftspec"

// A TimeoutNow may wait in its sender, which meanwhile appends entries or steps down. So it is also right if it was
// right at the time in its "sent_at".

// timeoutNowsIn returns the positions of those that tell their time.
func (t *survey) timeoutNowsIn(steps []step) (positions []int) {
	for _, st := range steps {
		for _, at := range st.sends {
			if e := &t.events[at]; e.SentAt > 0 && t.messages[e.ID].sent.Type == raftspec.TimeoutNow {
				positions = append(positions, at)
			}
		}
	}
	return positions
}

// allowWaiting notes each TimeoutNow that the server may have made between the step just judged and the next.
func (s *server) allowWaiting(timeoutNows []int, judged, next *step) {
	for _, at := range timeoutNows {
		e := &s.events[at]
		between := s.beginning(judged) <= e.SentAt && e.SentAt <= s.clocks[next.last()]
		if between && s.follows && s.judge.MayHandOver(&s.messages[e.ID].sent) {
			s.waited[at] = true
		}
	}
}
