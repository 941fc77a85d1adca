package agenttest

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"maps"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/vmihailenco/msgpack/v5"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/emptypb"

	"concord/agent/daemon/consulagents/pb"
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

type rpcArgs = map[string]any

// decodeReply also unpacks a reply about config entries. That is a string of values, whose last one has the metadata.
func decodeReply(t require.TestingT, method string, raw []byte) (reply any) {
	require.NoError(t, msgpack.Unmarshal(raw, &reply), method)
	if !strings.HasPrefix(method, "ConfigEntry.") {
		return reply
	}
	var entry any
	for packed := strings.NewReader(reply.(string)); packed.Len() > 0; {
		entry, reply = reply, nil
		require.NoError(t, msgpack.NewDecoder(packed).Decode(&reply), method)
	}
	reply.(rpcArgs)["Entry"] = entry
	return reply
}

const subscribePath = "/subscribe.StateChangeSubscription/Subscribe"

// subscription asks for the events of a topic about a service.
func subscription(topic uint64, service string) pb.Fields {
	const topicField, serviceField, tokenField = 1, 2, 3
	return pb.Fields{}.WithUint(topicField, topic).WithText(serviceField, service).WithText(tokenField, RootToken)
}

const serviceHealthTopic, meshHealthTopic = 1, 2

// subscribe follows the instances of db.
func (c *consulCaller) subscribe(ctx context.Context, see func(glimpse)) error {
	defer c.failures.Add(1)
	round := 0
	return c.stream(ctx, subscribePath, subscription(serviceHealthTopic, "db"), func(event string, _ metadata.MD) {
		round = max(round, markIn(event)) // An event has only what has changed.
		see(glimpse{round: round})
	})
}

// stream makes a call of gRPC, and passes on each message with the header. It ends with an error, which may be io.EOF.
// An empty message carries the fields, as ones that it does not know.
func (c *consulCaller) stream(ctx context.Context, path string, fields pb.Fields, see func(string, metadata.MD)) error {
	conn, err := grpc.NewClient("passthrough:///server", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return c.dial(ctx, consulGRPCByte) }))
	if err != nil {
		return err
	}
	defer conn.Close()
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, path)
	if err != nil {
		return err
	}
	var request, reply emptypb.Empty
	request.ProtoReflect().SetUnknown([]byte(fields))
	for err = stream.SendMsg(&request); err == nil; {
		if err = stream.RecvMsg(&reply); err == nil {
			header, _ := stream.Header() // It has come before the message.
			see(string(reply.ProtoReflect().GetUnknown()), header)
		}
	}
	return err
}
