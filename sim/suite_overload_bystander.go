package sim

import (
	"fmt"
	"time"

	"concord/agent/wire"
	"concord/catalog"
)

// bystander is a modest client beside the floods. It writes a small key, reads it, and renews a session.
type bystander struct {
	*overload
	host    *Host
	session string
	count   int
}

const (
	bystanderNode    = "bystanders"
	bystanderAddress = "192.0.2.99"
)

func (x *bystander) begin() {
	x.session = fmt.Sprintf("%08d-0002-4000-8000-000000000000", x.host.index)
	create := &catalog.CreateSession{Session: catalog.Session{ID: x.session, Node: bystanderNode,
		TTL: sessionTTL.String(), Behavior: catalog.BehaviorRelease}}
	x.ask("registration", command(&catalog.Register{Node: bystanderNode, Address: bystanderAddress}), 0, func() {
		x.ask("creation of a session", command(create), 0, x.renew)
		x.write()
		if !x.host.server { // a server's own clients need no worker
			x.lookUp()
		}
	})
}

func (x *bystander) write() {
	x.count++
	value := fmt.Sprintf("%d.%d", firstFlooder-1-x.host.index, x.count)
	x.ask("write", set("bystander/"+x.host.name, value), 300*ms, x.write)
}

func (x *bystander) lookUp() {
	x.ask("lookup", x.readAtLeader(&catalog.KVGetQuery{Key: "bystander/" + x.host.name}), 300*ms, x.lookUp)
}

func (x *bystander) renew() {
	x.ask("session renewal", &wire.Request{Procedure: &wire.RenewSession{ID: x.session}}, sessionTTL/2, x.renew)
}

// ask makes a request, which must succeed in time. It goes on after a pause, as long as the floods last.
func (x *bystander) ask(what string, req *wire.Request, pause time.Duration, then func()) {
	req.Origin.Address = bystanderAddress
	asked, answered := x.w.Now(), false
	done := func(resp *wire.Response) {
		answered = true
		x.checkResponse(what, x.host, resp, x.w.Now()-asked)
		x.w.After(pause, "bystander", -1, func() {
			if x.floods() {
				then()
			}
		})
	}
	if req.Command == nil {
		x.host.request(req, done)
	} else {
		x.admit(x.host, req.Origin, len(req.Command), func() *wire.Request { return req }, done)
	}
	x.w.After(maxBystanderWait, "bystander", -1, func() {
		if !answered {
			x.w.fail("bystander", "a %s at %s has had no response for %v", what, x.host.name, maxBystanderWait)
		}
	})
}
