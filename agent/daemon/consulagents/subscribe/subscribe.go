package subscribe

import (
	"cmp"
	"context"
	"math"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"concord/catalog"
)

// The topics that client agents follow: the instances of a service, and those that serve it in the mesh.
const topicHealth, topicConnect = 1, 2

// subject is what a subscription is about.
type subject struct {
	service string // in lower case
	peer    string
	mesh    bool
}

func (s subject) query() catalog.Query {
	q := &catalog.HealthServiceQuery{Service: s.service, Mesh: s.mesh}
	if s.peer != "" {
		return &catalog.PeerQuery{Peer: s.peer, Query: q}
	}
	return q
}

// subscription is a SubscribeRequest.
type subscription struct {
	subject
	datacenter, secret string
	index              uint64 // of what the client has; 0: nothing
}

// maxName bounds the names in a subscription, which last as long as it does.
const maxName = 1024

func parseSubscription(r fields) (subscription, error) {
	topic, named := r.Uint(1), r.Message(10) // older agents have the names in the request itself
	s := subscription{datacenter: r.Text(5), secret: r.Text(3), index: r.Uint(4), subject: subject{
		service: strings.ToLower(cmp.Or(named.Text(1), r.Text(2))), peer: cmp.Or(named.Text(4), r.Text(8)),
		mesh: topic == topicConnect}}
	switch {
	case topic != topicHealth && topic != topicConnect:
		return s, status.Errorf(codes.InvalidArgument,
			"Concord's servers stream only the topics ServiceHealth and ServiceHealthConnect, not topic %d", topic)
	case s.service == "" || max(len(s.service), len(s.peer), len(s.datacenter)) > maxName:
		return s, status.Errorf(codes.InvalidArgument, "a subscription needs a service, and names of at most %d bytes",
			maxName)
	case s.index > math.MaxInt64:
		return s, status.Error(codes.InvalidArgument, "the index is out of range")
	}
	return s, onlyDefault(named.Text(2), named.Text(3), r.Text(6), r.Text(7))
}

// onlyDefault refuses other namespaces and partitions.
func onlyDefault(names ...string) error {
	for _, name := range names {
		if name != "" && !strings.EqualFold(name, "default") {
			return status.Error(codes.InvalidArgument, "Namespaces and partitions are Consul Enterprise features")
		}
	}
	return nil
}

// subscribe sends the instances of a service, and then those that change. A client that reads slowly has no queue: it
// gets the difference between what it has and what is newest.
//
// Indexes are those of blocking reads, so they are the same at all servers. But an agent only wakes its own clients
// for a higher one. So a change without one gets the next number: after a change of permissions, or after a restore.
func (s *Server) subscribe(c *call, request fields) error {
	sub, err := parseSubscription(request)
	if err != nil {
		return err
	}
	by := s.relay.Origin("", c.conn.RemoteAddr().String())
	f := s.feeds.join(s.asker(sub.datacenter, sub.secret), sub.subject, by)
	defer s.feeds.leave(f)
	if sub.index == 0 {
		f.hurry()
	}
	has, err := f.since(c.Context(), sub.index)
	if err != nil {
		return err
	}
	index := has.index
	if index < sub.index {
		index = sub.index + 1
	}
	if err := c.sendSnapshot(has.list, index, sub.index > 0); err != nil {
		return err
	}
	for {
		now, err := f.after(c.Context(), has)
		if err != nil {
			return err
		}
		if batch := now.changesFrom(has); len(batch) > 0 {
			before := index
			index = max(now.index, index+1)
			if err := c.sendBatch(batch, before, index); err != nil {
				return err
			}
		}
		has = now
	}
}

// endSilentRetries makes an agent report that its subscription has failed. Until it has the headers, it retries in
// silence, and answers the blocking queries that time out with the list that it has. That only helps if it has one, and
// if another server may succeed.
func (c *call) endSilentRetries(request fields, err error) {
	if sub, _ := parseSubscription(request); sub.index == 0 || status.Code(err) == codes.Unknown {
		_ = c.SendHeader(nil) // it fails only if they are sent already, or the stream has ended
	}
}

// since waits for a state that is not older than an index. A server that lags would take back what the client has
// heard from another one. If the leader lacks the index, too, it is of an earlier cluster.
func (f *feed) since(ctx context.Context, index uint64) (*state, error) {
	var asked uint64
	for s := f.now.Load(); ; {
		switch {
		case s.err != nil:
			return nil, s.err
		case s.version == 0:
		case s.applied >= index || asked > 0 && s.confirmed >= asked:
			return s, nil
		case asked == 0:
			asked = f.confirm()
		}
		var err error
		if s, err = f.after(ctx, s); err != nil {
			return nil, err
		}
	}
}

// after waits for the newest state behind one.
func (f *feed) after(ctx context.Context, s *state) (*state, error) {
	select {
	case <-s.outdated:
		s = f.now.Load()
		return s, s.err
	case <-ctx.Done():
		return nil, status.FromContextError(ctx.Err()).Err()
	}
}
