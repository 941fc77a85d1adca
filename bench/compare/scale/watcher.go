package scale

import (
	"context"
	"net"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/mem"

	"concord/agent/daemon/consulagents/pb"
)

// watcher follows the instances of one service.
type watcher struct {
	*play
	service int
	index   uint64 // of what it has
	seen    []int  // the highest version of each instance of the service, or absent
	lacks   int    // instances that it has never seen
}

func (p *play) newWatcher(number int) *watcher {
	w := &watcher{play: p, service: p.watchedBy(number), seen: make([]int, p.PerService), lacks: p.PerService}
	for i := range w.seen {
		w.seen[i] = absent
	}
	return w
}

// read notes the checks in a response, and calls complete if the watcher has seen all instances by now.
func (w *watcher) read(response []byte, complete func()) {
	for instance, version := range outputs(response) {
		seen := &w.seen[w.placeOf(instance)]
		if w.serviceOf(instance) != w.service || version <= *seen {
			continue
		}
		if *seen == absent {
			w.lacks--
		}
		w.ledger.delivered(instance, max(*seen, 0), version)
		*seen = version
	}
	if w.lacks == 0 {
		complete()
	}
}

// block repeats a blocking query until one fails. Any server may respond, as to a subscription.
func (w *watcher) block(ctx context.Context, l *link, complete func()) error {
	s, err := l.open(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	for {
		var meta struct{ Index uint64 }
		response, err := s.call("Health.ServiceNodes", query{Datacenter: datacenter, ServiceName: serviceName(w.service),
			MinQueryIndex: w.index, AllowStale: true}, &meta)
		if err != nil {
			return err
		}
		w.index = meta.Index
		w.read(response, complete)
	}
}

// Fields of a SubscribeRequest and of an Event, and the topic ServiceHealth.
const (
	requestTopic, requestKey, requestIndex, requestDatacenter = 1, 2, 4, 5

	eventIndex  = 1
	topicHealth = 1
)

// subscribe reads the events of a subscription until it fails.
func (w *watcher) subscribe(ctx context.Context, c *grpc.ClientConn, complete func()) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c.ResetConnectBackoff() // the watcher has paused already
	events, err := c.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true},
		"/subscribe.StateChangeSubscription/Subscribe")
	if err != nil {
		return err
	}
	// If sending fails, receiving says why.
	_ = events.SendMsg(pb.Fields{}.WithUint(requestTopic, topicHealth).WithText(requestKey, serviceName(w.service)).
		WithUint(requestIndex, w.index).WithText(requestDatacenter, datacenter))
	for {
		var event pb.Fields
		if err := events.RecvMsg(&event); err != nil {
			return err
		}
		w.index = event.Uint(eventIndex)
		w.read(event, complete)
	}
}

// window is fixed, so that gRPC does not follow each event with a ping to estimate the bandwidth.
const window = 1 << 20

// connectTimeout is the default of gRPC.
const connectTimeout = 20 * time.Second

// subscriptions returns a connection for subscriptions, which is opened by the first of them.
func (r route) subscriptions(e Estate) (*grpc.ClientConn, error) {
	pause := backoff.Config{BaseDelay: e.retryStagger(), Multiplier: 1, MaxDelay: e.retryStagger()}
	return grpc.NewClient("passthrough:///"+r.server, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return r.dial(ctx, speaksGRPC) }),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: pause, MinConnectTimeout: connectTimeout}),
		grpc.WithStaticStreamWindowSize(window), grpc.WithStaticConnWindowSize(window),
		grpc.WithReadBufferSize(4<<10),
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(encoded{}), grpc.MaxCallRecvMsgSize(64<<20)))
}

// encoded is a codec that passes messages through.
type encoded struct{}

func (encoded) Name() string { return "proto" }

func (encoded) Marshal(v any) (mem.BufferSlice, error) {
	return mem.BufferSlice{mem.SliceBuffer(v.(pb.Fields))}, nil
}

func (encoded) Unmarshal(data mem.BufferSlice, v any) error {
	*v.(*pb.Fields) = data.Materialize()
	return nil
}
