package agenttest

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"maps"
	"net"
	"sync/atomic"
	"time"

	"github.com/vmihailenco/msgpack/v5"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/emptypb"

	"concord/daemon/consulagents/pb"
	"concord/transport/network"
)

// consulReads speaks the protocols of Consul's client agents, which cannot run in virtual time themselves.
func (g readerGroup) consulReads(host *Agent, servers []*Agent) {
	caller := func() *consulCaller { return &consulCaller{host: host, servers: servers} }
	for kind := range consulQueries {
		g.block("stale RPC watch", kind, caller().look(kind, true))
	}
	g.block("default RPC watch", changedKey, caller().look(changedKey, false))
	g.poll("stale RPC", failedCheck, caller().look(failedCheck, true))
	g.subscribe("subscription", failedCheck, caller().subscribe)
}

var consulQueries = map[changeKind]struct {
	method string
	args   map[string]any
}{
	failedCheck: {"Health.ServiceNodes", map[string]any{"ServiceName": "db"}},
	changedKey:  {"KVS.Get", map[string]any{"Key": "news"}},
	newDeny: {"Intention.Match", map[string]any{"Match": map[string]any{"Type": "destination",
		"Entries": []map[string]string{{"Namespace": "default", "Name": "web"}}}}},
}

// consulCaller stays with the first server until a call fails.
type consulCaller struct {
	host     *Agent
	servers  []*Agent
	tls      *tls.Config // nil: none
	failures atomic.Int64
}

// The first byte of a connection selects its protocol.
const consulRPCByte, consulTLSByte, consulGRPCByte = 0, 3, 8

func (c *consulCaller) dial(ctx context.Context, protocol byte) (net.Conn, error) {
	server := c.servers[int(c.failures.Load())%len(c.servers)]
	conn, err := c.host.Host.Dial(ctx, "tcp", server.rpcAddr(), network.Options{})
	if err == nil && c.tls != nil {
		_, err = conn.Write([]byte{consulTLSByte})
		conn = tls.Client(conn, c.tls)
	}
	if err == nil {
		_, err = conn.Write([]byte{protocol})
	}
	return conn, err
}

func (c *consulCaller) look(kind changeKind, stale bool) look {
	return func(ctx context.Context, index uint64) glimpse {
		args := map[string]any{"Datacenter": "dc1", "Token": RootToken, "AllowStale": stale, "MinQueryIndex": index}
		maps.Copy(args, consulQueries[kind].args)
		before := c.failures.Load()
		reply, err := c.call(ctx, consulQueries[kind].method, args)
		var meta struct {
			Index       uint64
			LastContact time.Duration
		}
		if err = cmp.Or(err, msgpack.Unmarshal(reply, &meta)); err != nil {
			c.failures.CompareAndSwap(before, before+1)
		}
		return glimpse{err: err, round: markIn(string(reply)), index: meta.Index, age: meta.LastContact, hasAge: true}
	}
}

func (c *consulCaller) call(ctx context.Context, method string, args any) (reply msgpack.RawMessage, err error) {
	conn, err := c.dial(ctx, consulRPCByte)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	out := bufio.NewWriter(conn)
	err = msgpack.NewEncoder(out).EncodeMulti(map[string]any{"ServiceMethod": method, "Seq": 1}, args)
	if err = cmp.Or(err, out.Flush()); err != nil {
		return nil, err
	}
	var header struct{ Error string }
	if err = msgpack.NewDecoder(conn).DecodeMulti(&header, &reply); header.Error != "" {
		err = errors.New(header.Error)
	}
	return reply, err
}

// subscribe follows the instances of db. An empty message carries the fields, as ones that it does not know.
func (c *consulCaller) subscribe(ctx context.Context, see func(glimpse)) error {
	defer c.failures.Add(1)
	conn, err := grpc.NewClient("passthrough:///server", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return c.dial(ctx, consulGRPCByte) }))
	if err != nil {
		return err
	}
	defer conn.Close()
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, "/subscribe.StateChangeSubscription/Subscribe")
	if err != nil {
		return err
	}
	const topicField, serviceField, tokenField, serviceHealth = 1, 2, 3, 1
	var request, event emptypb.Empty
	request.ProtoReflect().SetUnknown([]byte(pb.Fields{}.WithUint(topicField, serviceHealth).WithText(serviceField, "db").
		WithText(tokenField, RootToken)))
	err = stream.SendMsg(&request)
	for round := 0; err == nil; {
		if err = stream.RecvMsg(&event); err == nil {
			round = max(round, markIn(string(event.ProtoReflect().GetUnknown()))) // An event has only what has changed.
			see(glimpse{round: round})
		}
	}
	return err
}
