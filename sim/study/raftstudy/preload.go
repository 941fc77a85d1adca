package raftstudy

import (
	"errors"
	"slices"
	"time"
)

// preloadsAtOnce bounds the open writes of a preload.
const preloadsAtOnce = 100

// preloaded returns the number of keys that are written before the load starts. Raft's servers have no state, so they need no
// such write.
func (s *setup) preloaded() int {
	switch {
	case !s.Load.Preload || s.Own() == nil:
		return 0
	case s.keyed():
		return s.Keys.Keys
	}
	return 1
}

func (l *clients) preload() {
	c := l.c
	keys := make([]int, c.preloaded())
	for key := range keys {
		keys[key] = key
	}
	for some := range slices.Chunk(keys, preloadsAtOnce) {
		for giveUp := c.Now() + c.patience(); c.err == nil; c.run(maxBackoff) {
			if some = l.write(some, giveUp); len(some) == 0 {
				c.commits = true
				break
			}
			if c.Now() >= giveUp {
				c.fail(errors.New("preload: a write did not succeed: test the protocol with lab.Test, or raise duration"))
			}
		}
	}
}

// write writes each of some keys once, and returns the keys whose write has not succeeded by a time.
func (l *clients) write(keys []int, until time.Duration) (failed []int) {
	var writes []*request
	for _, key := range keys {
		writes = append(writes, &request{preloads: true, key: key})
		l.send(writes[len(writes)-1])
	}
	for _, r := range writes {
		if l.c.until(until-l.c.Now(), func() bool { return r.ended }); !r.succeeded {
			failed = append(failed, r.key)
		}
	}
	return failed
}
