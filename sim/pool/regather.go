package pool

import (
	"fmt"
	"time"

	"concord/gossip"
	"concord/swim"
)

// Regather forms the pool as after a restart of all its machines, each of which has kept a list of all members. It is
// for very large pools. Form takes too long there, because gossip has to tell every member of each join. A pool of
// 10,000 would send a thousand million claims.
func (w *World) Regather(limit time.Duration) error {
	w.StartAcquainted(w.Hosts)
	if took, ok := w.Until(limit, 200*time.Millisecond, w.AtRest); !ok {
		return fmt.Errorf("pool: not all of %d members know all others after %v", len(w.Hosts), took)
	}
	return nil
}

// StartAcquainted starts the members of some hosts, and gives each the list of them all.
func (w *World) StartAcquainted(hosts []*Host) {
	list := swim.Packet{Message: swim.Message{Type: swim.MsgPushPullReply, From: hosts[0].name}}
	for _, h := range hosts {
		h.Start()
		claim := h.Pool.Local().Update
		list.Message.Members = append(list.Message.Members, &claim)
	}
	// No time passes meanwhile. Otherwise gossip would reach members before the list, and they would take it for news.
	for _, h := range hosts {
		h.Do(func(p *gossip.Pool, now time.Duration) { p.HandleStream(now, list) })
		if w.Progress != nil {
			w.Progress(w)
		}
	}
}
