package admission

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/hashicorp/go-hclog"

	"concord/internal/loglimit"
)

// maxGuests is how many agents a server lets in at once. Only those count that know the secret, so strangers hold up
// nobody.
const maxGuests = 16

// Gatekeeper lets new members in at a running server, while there is an invitation.
type Gatekeeper struct {
	Folder     Folder
	Datacenter string
	// GossipKey is the one in use. It may have changed since this server came in.
	GossipKey func() (string, error)
	// Token makes an ACL token for a client agent, and returns its secret. It fails with ErrTaken if another has the name.
	Token func(ctx context.Context, node string) (string, error)

	host  *host
	log   *loglimit.Log
	slots chan struct{}
}

// Open makes it ready to serve.
func (d *Gatekeeper) Open(log hclog.Logger) (err error) {
	d.log, d.slots = loglimit.New(log), make(chan struct{}, maxGuests)
	d.host, err = newHost(func() (s Secret, open bool) {
		i := d.Folder.invited(time.Now())
		if i == nil {
			return s, false
		}
		s, err := ParseSecret(i.Secret)
		return s, err == nil
	}, d.admit)
	return err
}

// Serve answers the question on a connection.
func (d *Gatekeeper) Serve(ctx context.Context, c net.Conn) {
	q, verdict, err := d.host.serve(ctx, c)
	switch {
	case err != nil:
		d.log.Warn("secure: failed to respond to a joining agent", "from", c.RemoteAddr().String(), "error", err)
	case verdict == welcome:
		d.log.Tell(hclog.Info, "welcome", "secure: admitted an agent", "node", q.Node, "server", q.Server, "from",
			c.RemoteAddr().String())
	default:
		d.log.Warn("secure: refused a joining agent", "from", c.RemoteAddr().String(), "reason", string(verdict))
	}
}

// admit gives a guest that knows the secret what it needs.
func (d *Gatekeeper) admit(ctx context.Context, q *question) answer {
	select {
	case d.slots <- struct{}{}:
		defer func() { <-d.slots }()
	case <-ctx.Done(): // it asks again
		return answer{Verdict: failed}
	}
	i := d.Folder.invited(time.Now())
	switch {
	case i == nil:
		return answer{Verdict: closed}
	case q.Server && !i.Servers:
		return answer{Verdict: notServers}
	case q.Datacenter != d.Datacenter:
		return answer{Verdict: otherCenter}
	}
	m, err := d.Folder.Member()
	if err == nil && m != nil {
		m.GossipKey, err = d.GossipKey()
	}
	if err == nil && m != nil && !q.Server {
		m.Server = nil
		m.Token, err = d.Token(ctx, q.Node)
	}
	if errors.Is(err, ErrTaken) {
		return answer{Verdict: taken}
	}
	if err != nil || m == nil {
		d.log.Warn("secure: failed to admit an agent", "node", q.Node, "error", err)
		return answer{Verdict: failed}
	}
	if m.Server != nil {
		m.Server.Invitation = *i
	}
	return answer{Verdict: welcome, Member: m}
}
