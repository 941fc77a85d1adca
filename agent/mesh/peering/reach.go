package peering

import (
	"context"
	"fmt"
	"iter"
	"time"

	"concord/transport/network"
)

// headStart is how long an address is tried alone, as in RFC 8305. A peer names its WAN and its LAN addresses, and
// often a firewall drops the packets to one kind. Waiting for each of them would delay every reconnection.
const headStart = 250 * time.Millisecond

// reach dials addresses in their order, and yields each connection or failure as it comes. The caller closes the
// connections that it gets.
func reach(ctx context.Context, d *network.Dialer, addresses []string) iter.Seq2[*wire, error] {
	type result struct {
		conn *wire
		err  error
	}
	return func(yield func(*wire, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		results, left := make(chan result), addresses
		for pending := 0; pending > 0 || len(left) > 0; {
			var next <-chan time.Time
			if len(left) > 0 {
				go func(address string) {
					conn, err := open(ctx, d, address)
					select {
					case results <- result{conn, err}:
					case <-ctx.Done():
						if err == nil {
							conn.Close()
						}
					}
				}(left[0])
				pending, left, next = pending+1, left[1:], time.After(headStart)
			}
			select {
			case r := <-results:
				if pending--; !yield(r.conn, r.err) {
					return
				}
			case <-next:
			case <-ctx.Done():
				yield(nil, ctx.Err())
				return
			}
		}
	}
}

// open connects to a server of another cluster, and verifies its certificate.
func open(ctx context.Context, d *network.Dialer, address string) (*wire, error) {
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	raw, err := d.DialContext(ctx, "tcp", address)
	if err == nil && !speaks(raw) {
		raw.Close()
		return nil, errProtocol
	}
	if rejectsProtocol(err) {
		return nil, errProtocol
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errUnreachable, err)
	}
	return &wire{Conn: raw, address: address}, nil
}
