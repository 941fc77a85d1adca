package sim

import (
	"strconv"
	"time"

	"concord/agent/wire"
	"concord/catalog"
)

// ttlWriter writes a key with a TTL, sometimes again before its end, and sometimes not. The key is there until then,
// and not for much longer.
type ttlWriter struct {
	loop
	key   string
	until time.Duration // before when the key cannot end
}

const keyTTL = 2 * time.Second

func ttlWriters(w *World) (all []actor) {
	for id := range 2 {
		name := strconv.Itoa(id)
		x := &ttlWriter{key: "mortal" + name}
		x.loop = w.newLoop("mortal", "mortal-"+name, 10*ms, keyTTL, x.next)
		all = append(all, x)
	}
	return all
}

func (x *ttlWriter) next() {
	switch {
	case x.rng.Chance(1, 3):
		x.write()
	default:
		x.look()
	}
}

func (x *ttlWriter) write() {
	asked := x.w.Now()
	c := &catalog.WriteWithTTL{Write: catalog.KVWrite{Op: catalog.KVSet, Key: x.key}, TTL: keyTTL}
	x.w.askAny(x.rng, command(c), func(resp *wire.Response) {
		if resp.Code == wire.OK {
			x.until = asked + keyTTL
		}
		x.later()
	})
}

func (x *ttlWriter) look() {
	until := x.until
	read := &wire.Read{Query: &catalog.KVGetQuery{Key: x.key}}
	x.w.askAny(x.rng, &wire.Request{Read: read}, func(resp *wire.Response) {
		if resp.Code == wire.OK && x.w.Now() < until && !x.w.replacedSince(until-keyTTL) &&
			resp.Answer.Value.(*catalog.DirEntry) == nil {
			x.w.fail("keys with TTL", "%s ended %v before its time", x.key, until-x.w.Now())
		}
		x.later()
	})
}

func (x *ttlWriter) missed() string {
	answer, err := x.w.readLeader(&catalog.KVGetQuery{Key: x.key})
	if err != nil {
		return err.Error()
	}
	if x.over && answer.Value.(*catalog.DirEntry) != nil {
		return x.key + " has not ended, and nobody writes it"
	}
	return ""
}
