package admission

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/hashicorp/go-hclog"

	"concord/agent/node/clusterid"
	"concord/internal/loglimit"
)

// maxGuests is how many agents a server lets in at once. Only those count that know the secret, so strangers hold up
// nobody.
const maxGuests = 16

// Gatekeeper lets new members in at a running server, while there is an invitation. It tells the
// cluster's present keys to client agents that prove their token, and to servers that prove the key of the CA.
type Gatekeeper struct {
	Folder     Folder
	Datacenter string
	// GossipKey is the one in use. It may have changed since this server came in.
	GossipKey func() (string, error)
	// Token makes an ACL token for a client agent, and returns its secret. It fails with ErrTaken if another has the name.
	// The ID is that of an agent that runs already, and empty for a new one.
	Token func(ctx context.Context, node, id string) (string, error)
	// TokenOf returns the secret that Token has made for a node; empty: the cluster does not have it.
	TokenOf func(ctx context.Context, node string) (string, error)
	// InQuorum tells whether this server has a leader, and gossips with most voters. Otherwise its key may be outdated.
	InQuorum func() bool
	// Cluster returns this server's. OnRival takes a client agent's report of a second one.
	Cluster func() clusterid.ID
	OnRival func(witness string, rival Side)

	host  *host
	log   *loglimit.Log
	slots chan struct{}
}

// Open makes it ready to serve.
func (d *Gatekeeper) Open(log hclog.Logger) (err error) {
	d.log, d.slots = loglimit.New(log), make(chan struct{}, maxGuests)
	d.host, err = newHost(d.secret, func(ctx context.Context, q *question) answer {
		if q.ByAuthority && !d.InQuorum() {
			return answer{Verdict: wait}
		}
		if q.ByToken || q.ByAuthority {
			return d.renew(q)
		}
		return d.admit(ctx, q)
	})
	return err
}

// secret is the one of the open invitation, or of the guest's token. A name without a token gets the same refusal as a
// wrong proof, so strangers learn no names.
func (d *Gatekeeper) secret(ctx context.Context, q *question) (s Secret, refusal verdict) {
	if q.ByAuthority {
		m, _ := d.Folder.Member() // the next start or reload explains a damaged file
		if m == nil || m.Server == nil {
			return s, failed
		}
		return secretOf(m.Server.AuthorityKey), ""
	}
	if q.ByToken {
		switch token, err := d.TokenOf(ctx, q.Node); {
		case err != nil:
			d.log.Warn("secure: failed to look up the token of an agent", "error", err)
			return s, failed
		case token == "":
			return s, noToken
		default:
			return secretOf(token), ""
		}
	}
	if i := d.Folder.invited(time.Now()); i != nil {
		if s, err := ParseSecret(i.Secret); err == nil {
			return s, ""
		}
	}
	return s, closed
}

// renew gives an agent that has proven its membership what all members know.
func (d *Gatekeeper) renew(q *question) answer {
	if q.Datacenter != d.Datacenter {
		return answer{Verdict: otherCenter}
	}
	m, err := d.member()
	if err != nil {
		d.log.Warn("secure: failed to renew the credentials of an agent", "node", q.Node, "error", err)
		return answer{Verdict: failed}
	}
	if q.Compares {
		if q.Rival != nil && q.Rival.valid() {
			d.OnRival(q.Node, *q.Rival)
		}
		return answer{Verdict: welcome, Member: &Member{Authority: m.Authority}, Cluster: d.Cluster()}
	}
	return answer{Verdict: welcome, Member: &Member{Authority: m.Authority, GossipKey: m.GossipKey}}
}

// member is what this server knows, with the gossip key in use.
func (d *Gatekeeper) member() (*Member, error) {
	m, err := d.Folder.Member()
	if err != nil || m == nil {
		return nil, cmp.Or(err, fmt.Errorf("%s is missing", d.Folder.member()))
	}
	m.Used = ""
	m.GossipKey, err = d.GossipKey()
	return m, err
}

// Serve answers the question on a connection.
func (d *Gatekeeper) Serve(ctx context.Context, c net.Conn) {
	q, verdict, err := d.host.serve(ctx, c)
	switch {
	case err != nil:
		d.log.Warn("secure: failed to respond to a joining agent", "from", c.RemoteAddr().String(), "error", err)
	case verdict == wait, verdict == welcome && q.Compares: // a member has asked, and got no credentials
	case verdict == welcome && (q.ByToken || q.ByAuthority):
		d.log.Tell(hclog.Info, "renewed", "secure: renewed the credentials of an agent", "node", q.Node, "from",
			c.RemoteAddr().String())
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
	m, err := d.member()
	if err == nil && !q.Server {
		m.Server = nil
		m.Token, err = d.Token(ctx, q.Node, q.NodeID)
	}
	if errors.Is(err, ErrTaken) {
		return answer{Verdict: taken}
	}
	if err != nil {
		d.log.Warn("secure: failed to admit an agent", "node", q.Node, "error", err)
		return answer{Verdict: failed}
	}
	if m.Server != nil {
		m.Server.Invitation = *i
	}
	return answer{Verdict: welcome, Member: m}
}
