package node

import (
	"time"

	"concord/agent/node/forward"
	"concord/agent/wire"
)

// reservedFor is how long room is kept for the next attempt of a write. None comes if its client has left.
const reservedFor = forward.MaxTransit / 2

// reservations keep the turns of late writes. A relayed write that has waited long in the backlog is late when its turn
// comes, because only its first agent knows whether the client still waits. If the next attempt queued again, it would
// be late again, for as long as the overload lasts. So the leader keeps the room, and proposes that attempt at once.
type reservations struct {
	until map[reservation]time.Duration
	order []reservation // by that time; it also has those that were used
	bytes int
}

// reservation has the size of the command, so that no larger one can take its room.
type reservation struct {
	id   wire.WriteID
	size int
}

func reservationOf(c *call) reservation { return reservation{c.Write.ID, len(c.Req.Command)} }

// notLate refuses a write that is late, and keeps the write's turn.
func (p *proposals) notLate(w *write) decision {
	n := p.s.n
	if !n.calls.IsLate(w.call) {
		return pass()
	}
	w.late = true
	p.reserved.add(n.now, w.call)
	return refuseAsLate()
}

// has reports whether the turn of a late call is still kept.
func (rs *reservations) has(c *call) bool {
	_, has := rs.until[reservationOf(c)]
	return has
}

// add keeps room for a write that was refused as late. Without an ID, its next attempt could not be recognized.
func (rs *reservations) add(now time.Duration, c *call) {
	if rs.has(c) || !c.Write.HasID() {
		return
	}
	r := reservationOf(c)
	if rs.until == nil {
		rs.until = map[reservation]time.Duration{}
	}
	rs.until[r], rs.order, rs.bytes = now+reservedFor, append(rs.order, r), rs.bytes+r.size
}

// remove reports whether there was such a reservation.
func (rs *reservations) remove(r reservation) bool {
	_, has := rs.until[r]
	if has {
		delete(rs.until, r)
		rs.bytes -= r.size
	}
	return has
}

// expire ends the reservations whose time is over.
func (rs *reservations) expire(now time.Duration) {
	for len(rs.order) > 0 && rs.until[rs.order[0]] <= now {
		rs.remove(rs.order[0])
		rs.order = rs.order[1:]
	}
}

// deadline is when expire is due.
func (rs *reservations) deadline() time.Duration {
	if len(rs.order) == 0 {
		return never
	}
	return rs.until[rs.order[0]]
}
