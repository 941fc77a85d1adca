package socketnode

import (
	"cmp"
	"slices"
	"time"

	"concord/prng"
	"concord/protocol"
	"concord/sim/study/ownnode"
	"concord/transport"
)

// maxCredit bounds the real time that a node makes up for by shorter sleeps. Beyond it, the node is late.
const maxCredit = 25 * time.Millisecond

// host is the runner's protocol.Host in slow motion, and with modelled costs.
//
// A sleep takes up to a millisecond too long, and the protocol's code takes real time. Both are credit, by which later
// sleeps are shorter. So a busy host keeps the modelled pace on average.
type host struct {
	protocol.Host
	cfg   Config
	net   *network
	disk  *prng.Rand
	work  Work
	tally *ownnode.Tally

	scale    float64       // 0 during the start
	slowedAt time.Duration // by the runner's clock, which is the node's clock until then
	timer    time.Duration // by the node's clock

	began        time.Time // the real time at which the present input began
	reached      time.Time // the real time at which the present input's costs so far are paid
	credit       time.Duration
	diskFree     time.Time
	inBackground bool
}

// stretch turns a modelled time into a real time.
func stretch(d time.Duration, scale float64) time.Duration {
	return time.Duration(min(float64(d)*scale, float64(protocol.Never/2)))
}

func (h *host) slowDown(scale float64) {
	h.slowedAt, h.scale, h.net.scale = h.Host.Now(), scale, scale
	h.work, h.credit = Work{}, 0
	h.tally.Take()
	h.armTimer()
}

func (h *host) Now() time.Duration {
	return h.slowedAt + stretch(h.Host.Now()-h.slowedAt, 1/cmp.Or(h.scale, 1))
}

func (h *host) SetTimer(after time.Duration) {
	now := h.Now()
	h.timer = now + min(max(after, 0), protocol.Never-now)
	h.armTimer()
}

func (h *host) armTimer() { h.Host.SetTimer(stretch(h.timer-h.Now(), cmp.Or(h.scale, 1))) }

// paced runs an input, or a flush.
func (h *host) paced(f func()) {
	h.began = time.Now()
	h.reached = h.began.Add(-h.credit)
	f()
	behind := time.Since(h.reached)
	if h.credit = min(behind, maxCredit); h.scale > 0 {
		h.work.Late += stretch(behind-h.credit, 1/h.scale)
	}
}

// reach sleeps until a real time. Background work does not sleep here, but in the runner's worker.
func (h *host) reach(t time.Time) {
	if h.reached = t; !h.inBackground {
		time.Sleep(time.Until(t))
	}
}

// Charge implements protocol.Charger.
func (h *host) Charge(d time.Duration) {
	if d <= 0 || h.scale == 0 {
		return
	}
	if h.reach(h.reached.Add(stretch(d, h.scale))); !h.inBackground {
		h.work.Processor += d
	}
}

// Measure implements protocol.Measurer.
func (h *host) Measure(name string, value float64) {
	if err := h.tally.Measure(name, value); err != nil {
		h.Stop(err)
	}
}

// Region implements protocol.Locator.
func (h *host) Region(peer protocol.Addr) string {
	if place := slices.Index(h.cfg.Names, string(peer)); place >= 0 {
		return h.cfg.Regions[place]
	}
	return ""
}

func (h *host) chargeFor(cost time.Duration, size int) {
	h.Charge(cost + h.cfg.Costs.OfBytes(size+h.cfg.HeaderBytes))
}

func (h *host) SendOn(lane transport.Lane, to protocol.Addr, message []byte) {
	if to != h.net.Address() {
		h.chargeFor(h.cfg.Costs.SendCost, len(message))
		h.work.Messages, h.work.Bytes = h.work.Messages+1, h.work.Bytes+len(message)+h.cfg.HeaderBytes
		h.tally.Sent(ownnode.TypeOf(message), len(message)+h.cfg.HeaderBytes)
	}
	if h.net.departure = h.reached; !h.cfg.Costs.Any() && h.reached.Before(h.began) { // no cost uses the credit up
		h.net.departure = h.began
	}
	h.Host.SendOn(lane, to, message)
}

// sync is memdisk.Disk.BeginSync. As in the simulator, the disk syncs one file at a time, and a directory for free.
func (h *host) sync(dir bool, finish func()) {
	if finish(); dir || h.scale == 0 {
		return
	}
	takes := h.cfg.Disk.Draw(h.disk)
	h.work.Syncs, h.work.Disk = h.work.Syncs+1, h.work.Disk+takes
	if h.diskFree.Before(h.reached) {
		h.diskFree = h.reached
	}
	h.diskFree = h.diskFree.Add(stretch(takes, h.scale))
	h.reach(h.diskFree)
}

// Background does the work at once, because the disk in memory belongs to the turn. The worker sleeps for its time.
func (h *host) Background(work, done func()) {
	foreground := h.reached
	h.inBackground = true
	work()
	ends := h.reached
	h.reached, h.inBackground = foreground, false
	h.Host.Background(func() { time.Sleep(time.Until(ends)) }, func() { h.paced(done) })
}
