package swim

import (
	"maps"
	"slices"
)

// view returns the member as the driver sees it.
func (e *env) view(m *member) Member {
	v := Member{Update: *m.claim}
	if !e.cfg.ShareResults {
		v.Tags = maps.Clone(v.Tags)
	}
	if m.deadline != nil {
		if v.Since = m.deadline.since; m.isLeaving() {
			v.State = StateLeaving
		}
	}
	return v
}

// handOut returns a payload for the driver, which the node goes on to gossip.
func (e *env) handOut(payload []byte) []byte {
	if e.cfg.ShareResults {
		return payload
	}
	return slices.Clone(payload)
}
