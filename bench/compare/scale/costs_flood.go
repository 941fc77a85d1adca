package scale

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"concord/agent/node"
	"concord/agent/wire"
	"concord/bench/cluster"
	"concord/catalog"
	"concord/internal/sys/sleep"
	"concord/transport"
	"concord/transport/network"
	"concord/transport/tcp"
)

// requestKind is a request of a client agent, and the code of the response whose cost is wanted.
type requestKind struct {
	what       string
	atFollower bool
	make       func(e Estate, agent, number int) *wire.Request
	want       wire.Code
}

// requestKinds begin with the writes, so that the reads find something.
var requestKinds = []requestKind{
	{"write", false, checkWrite, wire.OK},
	{"write through the follower", true, checkWrite, wire.OK},
	{"probe", false, func(Estate, int, int) *wire.Request { return &wire.Request{Procedure: &wire.WhoAreYou{}} }, wire.OK},
	{"refusal of a late write", false, lateWrite, wire.Late},
	{"read of a full sync", false, syncRead, wire.OK},
	{"read of a full sync at the follower", true, syncRead, wire.OK},
}

// checkWrite changes the status of a check. An agent's first writes also register its instances.
func checkWrite(e Estate, agent, number int) *wire.Request {
	instances := e.firstOf(agent+1) - e.firstOf(agent)
	r := e.instanceRecord(e.firstOf(agent)+number%instances, number/instances)
	cmd := &catalog.Register{ID: r.ID, Node: r.Node, Address: r.Address, Datacenter: datacenter,
		TaggedAddresses: r.TaggedAddresses, NodeMeta: r.NodeMeta,
		Checks: []*catalog.HealthCheck{{Node: r.Node, CheckID: r.Check.CheckID, Name: r.Check.Name, Status: r.Check.Status,
			Output: r.Check.Output, ServiceID: r.Service.ID}}}
	if number <= instances {
		cmd.Service = &catalog.NodeService{ID: r.Service.ID, Service: r.Service.Service, Tags: r.Service.Tags,
			Meta: r.Service.Meta, Port: r.Service.Port}
	}
	req := &wire.Request{Command: wire.AppendCommand(nil, cmd)}
	rand.Read(req.Write.ID[:])
	return req
}

func lateWrite(e Estate, agent, number int) *wire.Request {
	req := checkWrite(e, agent, number)
	req.Until = 1 // which is over on every clock
	return req
}

func syncRead(_ Estate, agent, _ int) *wire.Request {
	return &wire.Request{Read: &wire.Read{Query: &catalog.NodeChecksQuery{Node: nodeName(agent)}, ForWrite: true}}
}

// flood has one request of each agent under way at a server, without the retries of a node.
type flood struct {
	expected atomic.Int64 // responses
	others   failures
	sockets  []*tcp.Transport
}

// flooder is one agent of a flood.
type flooder struct {
	*flood
	next func()
	want wire.Code
}

// startFlood returns when all instances could be registered. The flood must be stopped also after an error.
func startFlood(ctx context.Context, e Estate, kind requestKind, server *cluster.Process) (*flood, error) {
	f := &flood{}
	for agent := range e.Agents {
		socket, err := tcp.New(tcp.Config{Advertise: transport.Addr("node:" + nodeRecord(agent).ID),
			Network: ownAddress{network.Or(nil), addressOf(agent)}})
		if err != nil {
			return f, err
		}
		var sent atomic.Int64
		x := flooder{flood: f, want: kind.want, next: func() {
			number := sent.Add(1)
			req := kind.make(e, agent, int(number))
			req.ID, req.Hops, req.Timeout = uint64(number), 1, node.DefaultRPCTimeout
			const requestMark = 1
			socket.Send(transport.Envelope{To: transport.Addr(server.RPC), Class: transport.RPC,
				Payload: wire.AppendRequest([]byte{requestMark}, req)})
		}}
		f.sockets = append(f.sockets, socket)
		socket.Start(x)
		x.next()
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	for f.expected.Load() < int64(e.Instances) {
		if !sleep.For(ctx, pollInterval) {
			return f, context.Cause(ctx)
		}
	}
	return f, nil
}

// Deliver counts a response, and sends the next request.
func (x flooder) Deliver(e transport.Envelope) {
	resp, err := wire.DecodeResponse(e.Payload[1:])
	switch {
	case err != nil:
		x.others.note(err)
	case resp.Code != x.want:
		x.others.note(fmt.Errorf("the code %v: %s", resp.Code, resp.Err))
	case resp.Result != nil && resp.Result.Err != "":
		x.others.note(errors.New(resp.Result.Err))
	default:
		x.expected.Add(1)
	}
	x.next()
}

// PeerEvent counts a broken connection.
func (x flooder) PeerEvent(transport.Event) { x.others.note(errors.New("a connection has failed")) }

// stop fails if more than a hundredth of the requests had another fate than the measured one.
func (f *flood) stop() (err error) {
	if others := f.others.count.Load(); others > f.expected.Load()/100 {
		err = fmt.Errorf("%d requests ended otherwise, the last with: %w", others, *f.others.last.Load())
	}
	for _, socket := range f.sockets {
		err = errors.Join(err, socket.Close())
	}
	return err
}
