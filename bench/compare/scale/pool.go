package scale

import (
	"context"
	"errors"
	"slices"

	"concord/agent/node"
	"concord/bench/cluster"
	"concord/swim"
	"concord/transport"
	"concord/transport/tcp"
	"concord/wire/swimwire"
)

// pool takes the place of an agent's sockets for gossip, and responds for the servers. So the agent knows them, but
// they do not know it. Real gossip would need a list of all members in each played agent.
type pool struct {
	id      uint64
	servers []*swim.Update
	agent   transport.Handler
}

func (p *pool) Start(agent transport.Handler) { p.agent = agent }
func (p *pool) Close() error                  { return nil }

// Send responds to a join, and to the pings by which an agent has the servers confirm their tags.
func (p *pool) Send(e transport.Envelope) {
	packet, err := swimwire.DecodePacket(e.Payload)
	i := slices.IndexFunc(p.servers, func(s *swim.Update) bool { return s.Addr.String() == string(e.To) })
	if err != nil || i < 0 {
		return
	}
	reply := swim.Message{Seq: packet.Message.Seq, From: p.servers[i].Name}
	switch packet.Message.Type {
	case swim.MsgPing:
		reply.Type = swim.MsgAck
	case swim.MsgPushPull:
		reply.Type, reply.Join, reply.Members = swim.MsgPushPullReply, packet.Message.Join, p.servers
	default:
		return
	}
	p.agent.Deliver(transport.Envelope{From: e.To, Class: e.Class,
		Payload: swimwire.AppendPacket(nil, &swim.Packet{Message: reply, Pool: p.id})})
}

// readPool asks a server for the members of its pool without joining it. The HTTP API hides some of their tags.
func readPool(ctx context.Context, c *cluster.Cluster) (p pool, _ error) {
	socket, err := tcp.New(tcp.Config{Advertise: transport.Addr(gossipAddressOf(0).String())})
	if err != nil {
		return p, err
	}
	defer socket.Close()
	replies := make(inbox, 1)
	socket.Start(replies)
	request := swimwire.AppendPacket(nil, &swim.Packet{Message: swim.Message{Type: swim.MsgPushPull, From: nodeName(0)}})
	err = c.Await(ctx, "the tags of the servers", func(ctx context.Context) error {
		socket.Send(transport.Envelope{To: transport.Addr(c.Servers[0].LAN), Class: transport.GossipStream, Payload: request})
		select {
		case <-ctx.Done():
			return ctx.Err()
		case payload := <-replies:
			reply, err := swimwire.DecodePacket(payload)
			p.id, p.servers = reply.Pool, slices.DeleteFunc(reply.Message.Members, func(s *swim.Update) bool {
				return s.State != swim.StateAlive || s.Tags[node.TagCluster] == ""
			})
			if err == nil && len(p.servers) < len(c.Servers) {
				return errors.New("not all servers name their cluster")
			}
			return err
		}
	})
	return p, err
}

// inbox gets the payload of a response, or nil if the request has failed.
type inbox chan []byte

func (in inbox) PeerEvent(transport.Event) { in.Deliver(transport.Envelope{}) }

func (in inbox) Deliver(e transport.Envelope) {
	select {
	case in <- e.Payload:
	default:
	}
}
