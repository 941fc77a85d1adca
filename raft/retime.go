package raft

import "time"

// Retime gives a running server the ElectionTimeout, ElectionSpread, HeartbeatInterval and LeaseTimeout of cfg, and
// returns the ElectionTimeout that is then in force. After an error nothing has changed.
//
// Servers are retimed one after the other, and a follower must never refuse votes for a shorter time than its leader's
// lease lasts. So until it restarts, a server uses the shortest LeaseTimeout that it has had when it leads, and the
// longest when it follows. Its ElectionTimeout is at least that longest LeaseTimeout.
func (n *Node) Retime(now time.Duration, cfg Config) (time.Duration, error) {
	cfg.ID, cfg.Without = n.cfg.ID, n.cfg.Without
	cfg = cfg.WithDefaults()
	next, promised := n.cfg, max(n.promised, cfg.promise())
	next.ElectionTimeout, next.ElectionSpread = max(cfg.ElectionTimeout, promised), cfg.ElectionSpread
	next.HeartbeatInterval, next.LeaseTimeout = cfg.HeartbeatInterval, min(n.cfg.LeaseTimeout, cfg.LeaseTimeout)
	for _, c := range []Config{cfg, next} {
		if err := c.Validate(); err != nil {
			return 0, err
		}
	}
	n.advance(now)
	n.cfg, n.promised = next, promised // a running timer ends as it was set
	n.finish(Input{Config: observed(n, &cfg)})
	return next.ElectionTimeout, nil
}
