package sim

import (
	"fmt"

	"concord/agent/wire"
	"concord/catalog"
)

// onOffWriter turns a key on and off, so that it soon writes the same again. What was acknowledged last is there.
type onOffWriter struct {
	loop
	key int
	on  bool
}

func onOffWriters(w *World) []actor {
	x := &onOffWriter{}
	x.loop = w.newLoop("toggler", "toggler", 10*ms, 300*ms, x.next)
	return []actor{x}
}

func (x *onOffWriter) next() {
	key, value := fmt.Sprint("toggler/", x.key), fmt.Sprint(x.on)
	x.w.askAny(x.rng, set(key, value), func(resp *wire.Response) {
		switch resp.Code {
		case wire.OK:
			x.on = !x.on
			x.look(key, value)
			return
		case wire.Unknown:
			x.key++ // the write may still come
		}
		x.later()
	})
}

func (x *onOffWriter) look(key, value string) {
	read := &wire.Read{Query: &catalog.KVGetQuery{Key: key}, Consistency: wire.Consistent}
	x.w.askAny(x.rng, &wire.Request{Read: read}, func(resp *wire.Response) {
		if resp.Code == wire.OK {
			x.w.cover("a key turned on or off")
			if e := resp.Answer.Value.(*catalog.DirEntry); e == nil || string(e.Value) != value {
				x.w.fail("late writes", "%s is not %s, although its only client wrote that last, and has the answer", key, value)
			}
		}
		x.later()
	})
}
