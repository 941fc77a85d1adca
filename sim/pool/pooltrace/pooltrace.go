// Package pooltrace records a trial of package pool, for the viewer.
package pooltrace

import (
	"bytes"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"concord/gossip"
	"concord/prng"
	"concord/sim/pool"
	"concord/sim/trace"
	"concord/sim/trace/swimtrace"
	"concord/swim"
)

// Record runs a seed, and returns its events. Each machine has one lane, also if its member is renamed.
func Record(mode pool.Mode, seed uint64) (pool.Report, []trace.Event) {
	t := &tap{watches: map[*pool.Host]*swimtrace.Watch{}}
	mode.Attach = func(w *pool.World) {
		t.w, w.Tap, w.Log = w, t, t.note
		for line := range strings.Lines(mode.Variant.Summary("")) {
			t.Add(0, trace.Note, "", strings.TrimSpace(line))
		}
	}
	report := mode.Run(seed, nil)
	if f := report.Failure; f != nil {
		events := t.Events()
		for len(events) > 0 && events[len(events)-1].Time > f.At { // a phase goes on after a failure
			events = events[:len(events)-1]
		}
		violation := trace.ViolationOf(f.Checker+": "+f.Err.Error(), f.Err)
		violation.Time = f.At
		return report, append(events, violation)
	}
	return report, t.Events()
}

// tap implements pool.Tap.
type tap struct {
	trace.Recorder
	w       *pool.World
	watches map[*pool.Host]*swimtrace.Watch

	reader *gossip.Pool // it has the pool's key, and decodes each message into read
	read   trace.Detail
}

// note records a line of the log about the whole pool, such as a fault. Those of single members repeat their states.
func (t *tap) note(format string, args ...any) {
	_, text, _ := strings.Cut(strings.TrimSpace(fmt.Sprintf(format, args...)), "  ") // it begins with the time
	if member, _, _ := strings.Cut(text, ": "); t.w.Host(member) == nil {
		t.Add(t.w.Now(), trace.Note, "", text)
	}
}

func (t *tap) Stepped(h *pool.Host, o *swim.Observation) {
	if o.Started != nil {
		t.watches[h] = &swimtrace.Watch{}
	}
	watch, lane := t.watches[h], h.Machine()
	switch watch.Observe(o); {
	case o.Started != nil:
		start := trace.Event{Kind: trace.Start, Node: lane}
		watch.Start(&start)
		t.Append(t.w.Now(), start)
	case o.Ticked && len(o.Changed)+len(o.Forgotten)+len(o.Sent.Packets)+len(o.Sent.Streams) > 0:
		t.Add(t.w.Now(), trace.Timer, lane, "")
	case o.Received != nil && !t.hasDelivered(lane):
		packet := swimtrace.Packet(o.Received)
		t.Add(t.w.Now(), trace.Note, lane, "the trial makes up a "+strings.TrimSpace(packet.Type+" "+packet.Text))
	case o.Left:
		t.Add(t.w.Now(), trace.Note, lane, "leave")
	case o.Retagged:
		t.Add(t.w.Now(), trace.Note, lane, "new tags")
	case o.Expelled:
		t.Add(t.w.Now(), trace.Note, lane, "expel")
	case o.Forced != "":
		t.Add(t.w.Now(), trace.Note, lane, "force-leave "+o.Forced)
	case o.Refused.IsValid():
		t.Add(t.w.Now(), trace.Note, lane, fmt.Sprint(o.Refused, " refuses a connection"))
	}
	status := swimtrace.Node(o.Node)
	watch.Complete(&status)
	t.State(t.w.Now(), lane, status)
}

func (t *tap) Sent(from, to *pool.Host, s *gossip.Send) uint64 {
	if t.reader == nil {
		t.newReader(from.Pool.Keyring())
	}
	if err := t.reader.Receive(t.w.Now(), from.Addr(), s.Stream, bytes.Clone(s.Payload)); err != nil {
		t.read = trace.Detail{Type: "unreadable", Text: err.Error()}
	}
	lane := "nobody"
	if to != nil {
		lane = to.Machine()
	}
	return t.Send(t.w.Now(), from.Machine(), lane, t.read)
}

func (t *tap) newReader(keys *gossip.Keyring) {
	cfg := gossip.Config{Swim: swim.Config{Name: "reader", Addr: netip.MustParseAddrPort("192.0.2.1:1")}, Keyring: keys,
		Random: prng.New(0), Admit: func(p *swim.Packet, _ bool) bool {
			t.read = swimtrace.Packet(p)
			return false
		}}
	var err error
	if t.reader, err = gossip.New(cfg, prng.New(0), t.w.Now()); err != nil {
		panic(err) // the configuration is constant
	}
}

func (t *tap) Delivered(number uint64) { t.Deliver(t.w.Now(), number) }

func (t *tap) Dropped(number uint64, why string) { t.Drop(t.w.Now(), number, why) }

func (t *tap) Crashed(h *pool.Host) { t.Add(t.w.Now(), trace.Crash, h.Machine(), "") }

// hasDelivered tells whether the present step of a member began with a message from the network.
func (t *tap) hasDelivered(lane string) bool {
	for _, e := range slices.Backward(t.Events()) {
		if e.Time != t.w.Now() || e.Node == lane && e.Kind != trace.State && e.Kind != trace.Send && e.Kind != trace.Drop {
			return e.Kind == trace.Deliver && e.Time == t.w.Now()
		}
	}
	return false
}
