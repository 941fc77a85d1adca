package sim

import (
	"fmt"

	"concord/agent/wire"
	"concord/catalog"
)

// authorityCreator is a server that looks for the certificate authority of its cluster, and creates one if there is
// none. Several do so at once. All of them must come to the same one.
type authorityCreator struct {
	loop
	id   string
	seen *string // ID of the authority that one of them saw first
}

func authorityCreators(w *World) (all []actor) {
	seen := new(string)
	for n := range 2 {
		x := &authorityCreator{id: fmt.Sprint("authority-", n), seen: seen}
		x.loop = w.newLoop("founder", x.id, 100*ms, 5*second, x.next)
		all = append(all, x)
	}
	return all
}

func (x *authorityCreator) next() {
	if x.rng.Chance(1, 3) { // as if it had looked before another one created it
		x.create()
		return
	}
	h := x.w.hosts[x.rng.IntN(len(x.w.hosts))]
	if !h.server || h.state != hostUp {
		x.later()
		return
	}
	// Each server reads its own state, which may be old.
	read := &wire.Read{Query: &catalog.AuthorityQuery{}, Consistency: wire.Stale}
	h.request(&wire.Request{Trusted: true, Read: read}, func(resp *wire.Response) {
		if resp.Code == wire.OK {
			x.found(resp.Answer.Value.(*catalog.Authority))
		}
		x.later()
	})
}

func (x *authorityCreator) found(a *catalog.Authority) {
	if a != nil && *x.seen != "" && a.ID != *x.seen {
		x.w.fail("one authority", "%q was seen, and now there is %q", *x.seen, a.ID)
	}
	if a != nil {
		*x.seen = a.ID
	}
}

func (x *authorityCreator) create() {
	c := &catalog.WriteAuthority{Authority: catalog.Authority{ID: x.id, PrivateKey: "key", RootCert: "certificate"}}
	x.w.askAny(x.rng, command(c), func(*wire.Response) { x.later() })
}
