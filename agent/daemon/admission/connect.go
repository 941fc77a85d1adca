package admission

import (
	"context"
	"crypto/tls"
	"iter"
	"net"
	"sync"
	"time"

	"concord/transport/network"
)

// patience is how long a silent address holds up the others.
const patience = time.Second

// connection is one to an agent that is to be asked, or why there is none.
type connection struct {
	addr string
	conn net.Conn
	err  error
}

func connect(ctx context.Context, n network.Network, addr string) connection {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	// Proofs take the place of a certificate.
	d := network.Dialer{Network: n, TLS: &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS13,
		NextProtos: []string{protocol}}}
	conn, err := d.DialContext(ctx, "tcp", addr)
	return connection{addr, conn, err}
}

// connectEach yields a connection for each address, and does not wait for a silent one before it tries the next. It
// yields one at a time, because each server that admits a client agent replaces the token that another has given it.
func connectEach(ctx context.Context, n network.Network, addrs []string) iter.Seq[connection] {
	return func(yield func(connection) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		made := make(chan connection)
		for begun, ended := 0, 0; ended < len(addrs); {
			var next <-chan time.Time
			if begun < len(addrs) {
				go func(addr string) {
					c := connect(ctx, n, addr)
					select {
					case made <- c:
					case <-ctx.Done():
						if c.err == nil {
							c.conn.Close()
						}
					}
				}(addrs[begun])
				begun, next = begun+1, time.After(patience)
			}
			select {
			case c := <-made:
				if ended++; !yield(c) {
					return
				}
			case <-next:
			case <-ctx.Done():
				yield(connection{addr: addrs[begun-1], err: ctx.Err()})
				return
			}
		}
	}
}

// askAll puts one question to several agents at once. After a response that is enough, the others get a moment to
// finish, because a server logs an exchange that is broken off.
func askAll(ctx context.Context, addrs []string, enough func(*answer) bool,
	ask func(ctx context.Context, addr string) (*answer, error)) ([]*answer, []error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers, errs := make([]*answer, len(addrs)), make([]error, len(addrs))
	var wg sync.WaitGroup
	for i, addr := range addrs {
		wg.Go(func() {
			if answers[i], errs[i] = ask(ctx, addr); errs[i] == nil && enough(answers[i]) {
				time.AfterFunc(patience, cancel)
			}
		})
	}
	wg.Wait()
	return answers, errs
}
