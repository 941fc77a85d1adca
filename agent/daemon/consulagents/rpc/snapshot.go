package rpc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"concord/agent/api/endpoint"
	"concord/agent/daemon/consulagents/rpc/codec"
)

// A connection for a snapshot carries a request and an archive to restore, until the agent closes its half. Then come a
// reply and the archive that was saved.

// snapshotRoutes are the endpoints by the number of the operation.
var snapshotRoutes = []string{"GET /v1/snapshot", "PUT /v1/snapshot"}

func (s *Server) serveSnapshot(p *peer) (err error) {
	conn := &watched{p.conn, silence, silence} // the agent's client sets the pace
	var args struct {
		options
		Op uint
	}
	rest, err := readValue(&watched{p.conn, s.patience, s.patience}, &args)
	if err != nil {
		return err
	}
	if args.Op >= uint(len(snapshotRoutes)) {
		return codec.Encode(conn, header{Error: fmt.Sprintf("unrecognized snapshot op %d", args.Op)})
	}
	c := s.cfg.Relay.Begin(context.Background(), "snapshot", endpoint.RemoteAgent{Secret: args.Token, Agent: p.node,
		Address: p.conn.RemoteAddr().String(), Datacenter: args.Datacenter, Consistency: args.consistency()})
	defer c.End()
	defer func() {
		if why := recover(); why != nil {
			s.log.Panicked(panicked, why, "method", "snapshot")
			err = errors.New("the snapshot's handler panicked")
		}
	}()
	out := &saved{to: conn, call: c}
	failed := c.Transfer(snapshotRoutes[args.Op], io.MultiReader(bytes.NewReader(rest), conn), out)
	// The agent reads the reply only when it has sent everything. And with unread bytes, such as those that end TLS, to
	// close would be to reset the connection, which cuts the archive.
	_ = p.conn.SetReadDeadline(time.Now().Add(s.patience))
	_, _ = io.Copy(io.Discard, p.conn)
	if out.begun {
		return failed
	}
	if failed != nil {
		return codec.Encode(conn, header{Error: errorText(failed)})
	}
	return codec.Encode(conn, c.Meta())
}

// readValue reads a small value, and returns the bytes that have come after it.
func readValue(r io.Reader, to any) (rest []byte, err error) {
	p, frame := make([]byte, 0, smallRequest), codec.Frame{Left: 1}
	for len(p) < cap(p) {
		n, err := io.ReadAtLeast(r, p[len(p):cap(p)], 1)
		if err != nil {
			return nil, err
		}
		p = p[:len(p)+n]
		if complete, err := frame.Scan(p); err != nil {
			return nil, err
		} else if complete {
			return p[frame.End:], codec.Decode(p, to)
		}
	}
	return nil, errLarge
}

// saved sends the reply before the first bytes of an archive.
type saved struct {
	to    io.Writer
	call  *endpoint.Relayed
	begun bool
}

func (s *saved) Write(p []byte) (int, error) {
	if !s.begun {
		s.begun = true
		if err := codec.Encode(s.to, s.call.Meta()); err != nil {
			return 0, err
		}
	}
	return s.to.Write(p)
}
