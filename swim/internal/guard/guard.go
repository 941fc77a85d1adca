// Package guard tells a killed process from a silent one, by what happens to an idle TCP connection.
//
// The host of a killed process closes its connections and refuses new ones, which packet loss never does. So each
// member keeps a connection to a few others, its wards. A [Ring] tracks these connections, and decides when a ward is
// suspect and when it has failed. It sends nothing itself. swim/DESIGN.md explains why the evidence suffices.
package guard

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"concord/internal/prng"
	"concord/internal/tick"
)

const (
	// MaxWards is how many others a member guards, and so how many guard it.
	MaxWards = 3
	// PingEvery is the longest time between two pings of a ward. Transports close idle connections after some minutes.
	PingEvery = time.Minute
	// RestartTime is how long a host must refuse connections, so that a restart within a second is no failure.
	RestartTime = 1100 * time.Millisecond
	// CanvassEvery is the time between two attempts to find witnesses, of which there are at most maxRounds.
	CanvassEvery = 250 * time.Millisecond
	maxRounds    = 6
	// maxWitnesses is how many other members the host must refuse as well, if the pool has so many.
	maxWitnesses = 2
	// retryAfter is the longest wait before a failed attempt to connect is repeated.
	retryAfter = 10 * time.Second
)

// link is the state of the connection to a ward.
type link uint8

const (
	none    link = iota // there is no connection, or its state is unknown
	pending             // a request has no response yet
	idle                // all requests have responses, so if it closes now, the ward's host has closed it
	closed              // it closed while it was idle, and the guard connects again to find out why
	refused             // the host refuses the new connection: the ward is suspect
)

// Ward is a member that this one guards.
type Ward struct {
	Name        string
	Addr        netip.AddrPort
	Seq         uint64   // of the last request about it; the caller sets it
	Incarnation uint64   // the one that is suspected; the caller sets it
	ID          string   // of the node that is suspected; the caller sets it
	Witnesses   []string // other members that its host has refused

	place  uint64 // how far it is behind this member on the ring
	link   link
	next   time.Duration // when to act
	since  time.Duration // when the host first refused
	rounds int           // attempts to find witnesses
	again  bool          // the host also refused this member after RestartTime
}

// Ring has the wards of a member: those that follow it on a ring of hashed names. So each member has as many guards as
// wards, and all members agree on who they are.
type Ring struct {
	Wards []Ward // the nearest first

	place   uint64
	period  time.Duration
	rng     *prng.Rand
	due     time.Duration
	vacancy bool // a ward was removed
	stopped bool
}

// New returns the ring of the member whose name has the given hash. period is the protocol period.
func New(hash uint64, period time.Duration, rng *prng.Rand) Ring {
	return Ring{place: hash, period: period, rng: rng, due: tick.Never}
}

// Add makes a live member a ward, if the hash of its name is near enough.
func (r *Ring) Add(now time.Duration, name string, hash uint64, addr netip.AddrPort) {
	place := hash - r.place
	if len(r.Wards) == MaxWards && place > r.Wards[MaxWards-1].place {
		return
	}
	i, known := slices.BinarySearchFunc(r.Wards, place, func(w Ward, p uint64) int { return cmp.Compare(w.place, p) })
	if !known {
		r.Wards = slices.Insert(r.Wards, i, Ward{})[:min(len(r.Wards)+1, MaxWards)]
	}
	if w := &r.Wards[i]; w.Name != name || w.Addr != addr {
		*w = Ward{Name: name, Addr: addr, place: place, next: r.soon(now)}
	}
	r.arm(now)
}

// soon returns when to connect to a ward. The delay saves connections while many members join and the wards change.
func (r *Ring) soon(now time.Duration) time.Duration {
	return now + r.rng.Duration(r.period, 3*r.period)
}

// Remove forgets a member that is gone.
func (r *Ring) Remove(now time.Duration, name string) {
	if i := slices.IndexFunc(r.Wards, func(w Ward) bool { return w.Name == name }); i >= 0 {
		r.Wards, r.vacancy = slices.Delete(r.Wards, i, i+1), true
		r.arm(now)
	}
}

// TakeVacancy reports whether a ward was removed since the last call. The caller then adds all live members again.
func (r *Ring) TakeVacancy() (vacancy bool) {
	vacancy, r.vacancy = r.vacancy, false
	return vacancy
}

// Stop ends all guarding, because this member leaves.
func (r *Ring) Stop() { r.stopped, r.due = true, tick.Never }

// Due returns when Visit must be called next.
func (r *Ring) Due() time.Duration { return r.due }

func (r *Ring) arm(now time.Duration) {
	if r.due = tick.Never; r.stopped {
		return
	}
	if r.vacancy {
		r.due = now + r.period
	}
	for i := range r.Wards {
		r.due = min(r.due, r.Wards[i].next)
	}
}

// Visit acts on the wards that are due. It calls ping to keep a connection open. For a ward whose host refuses
// connections it calls canvass to find witnesses, as long as the ward is still suspect.
func (r *Ring) Visit(now time.Duration, suspect func(*Ward) bool, ping, canvass func(*Ward)) {
	for i := range r.Wards {
		switch w := &r.Wards[i]; {
		case w.next > now:
		case w.link != refused:
			w.next = now + r.rng.Duration(PingEvery/2, PingEvery)
			if w.link == pending {
				w.link = none // the response was lost with the connection
			}
			ping(w)
		case suspect(w) && w.rounds < maxRounds:
			w.rounds, w.next = w.rounds+1, now+CanvassEvery
			canvass(w)
		default:
			w.link, w.next = none, r.soon(now)
		}
	}
	r.arm(now)
}

// At returns the ward at an address, or nil.
func (r *Ring) At(addr netip.AddrPort) *Ward {
	return r.find(func(w *Ward) bool { return w.Addr == addr })
}

// BySeq returns the ward that the request with this number was about, or nil.
func (r *Ring) BySeq(seq uint64) *Ward {
	return r.find(func(w *Ward) bool { return w.Seq == seq && seq != 0 })
}

func (r *Ring) find(matches func(*Ward) bool) *Ward {
	for i := range r.Wards {
		if matches(&r.Wards[i]) {
			return &r.Wards[i]
		}
	}
	return nil
}

// Idle returns the number of wards whose death would be noticed now.
func (r *Ring) Idle() (count int) {
	for i := range r.Wards {
		if r.Wards[i].link == idle {
			count++
		}
	}
	return count
}

// Sent notes a message on the connection to addr. If it is oneWay, a ping follows, so that the link gets idle again.
func (r *Ring) Sent(now time.Duration, addr netip.AddrPort, oneWay bool) {
	w := r.At(addr)
	if w == nil || w.link >= closed {
		return
	}
	if oneWay && w.link == idle {
		w.next = now
		r.arm(now)
	}
	w.link = pending
}

// Received notes a response on the connection to addr.
func (r *Ring) Received(addr netip.AddrPort) {
	if w := r.At(addr); w != nil {
		w.link = idle
	}
}

// Closed notes that the connection to addr has closed, and that the host has not refused a new one. If the link was
// idle, the process may just be exiting, so the guard connects again soon.
func (r *Ring) Closed(now time.Duration, addr netip.AddrPort) {
	switch w := r.At(addr); {
	case w == nil || w.link == refused: // after a refusal, a transport does not dial again at once
	case w.link == idle:
		w.link, w.next = closed, now+CanvassEvery/2
		r.arm(now)
	default:
		r.retry(now, w)
	}
}

// Refused notes that the host at addr refuses connections. It returns the ward if that is evidence against it, and
// whether it is the first, which makes the ward suspect.
func (r *Ring) Refused(now time.Duration, addr netip.AddrPort) (w *Ward, first bool) {
	switch w = r.At(addr); {
	case w == nil || r.stopped:
	case w.link == idle || w.link == closed:
		w.link, w.since, w.next = refused, now, now+RestartTime+r.rng.Duration(0, RestartTime/10)
		w.rounds, w.again, w.Witnesses = 0, false, nil
		r.arm(now)
		return w, true
	case w.link == refused:
		w.again = w.again || now >= w.since+RestartTime
		return w, false
	default: // A firewall refuses connections too, so an idle connection must have closed first.
		r.retry(now, w)
	}
	return nil, false
}

// Acked reports whether an ack is from a ward. By whatever route it came, it voids the evidence against the ward.
func (r *Ring) Acked(now time.Duration, seq uint64) bool {
	w := r.BySeq(seq)
	if w != nil && w.link == refused {
		r.retry(now, w)
	}
	return w != nil
}

func (r *Ring) retry(now time.Duration, w *Ward) {
	w.link, w.next = none, now+r.rng.Duration(retryAfter/2, retryAfter)
	r.arm(now)
}

// AddWitness notes that the ward's host has refused the named member too, and reports whether that is new evidence.
func (w *Ward) AddWitness(name string) bool {
	if w.link != refused || name == w.Name || slices.Contains(w.Witnesses, name) {
		return false
	}
	w.Witnesses = append(w.Witnesses, name)
	return true
}

// Killed reports whether the evidence is complete, in a pool of the given size.
func (w *Ward) Killed(size int) bool {
	needed := min(maxWitnesses, size-2) // all but the guard and the ward
	return w.again && needed >= 1 && len(w.Witnesses) >= needed
}
