package daemon

import (
	"context"
	"errors"

	dnsapi "concord/agent/api/dns"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
)

// ExplainDNS needs no permission of its own, because it names only the instances that the client may read.
func (c *authorizedAgent) ExplainDNS(ctx context.Context, name, datacenter string, kind uint16) (*dnsapi.Explanation, error) {
	a := c.agent
	own, err := c.rights(ctx)
	if err != nil {
		return nil, err
	}
	e := &dnsapi.Explainer{Config: a.dnsOverGRPC.Config(), Caller: callerReads{c},
		DNS: a.asks(func(t *Tokens) string { return t.DNS })}
	if e.Token, e.Rights, err = a.dnsRights(ctx); errors.As(err, new(*catalog.Denied)) {
		e.Rights = nil
	} else if err != nil {
		return nil, err
	}
	out, err := e.Explain(name, datacenter, kind)
	if err != nil {
		return nil, err
	}
	if own.NeedAll(acl.Node, acl.Read) != nil || own.NeedAll(acl.Service, acl.Read) != nil {
		out.Notes = append(out.Notes, "Your token may not read all nodes and services, so DNS may have other instances.")
	}
	if len(a.cfg.DNSAddrs) == 0 {
		out.Notes = append(out.Notes, "This agent has no port for DNS (ports.dns).")
	}
	return out, nil
}

// callerReads count as the reads of an HTTP client, and not as those of DNS.
type callerReads struct{ *authorizedAgent }

func (c callerReads) Do(ctx context.Context, req *wire.Request) *wire.Response {
	req.Origin = wire.Origin{}
	return c.authorizedAgent.Do(ctx, req)
}

func (callerReads) Quick(*wire.Request) *wire.Response { return nil }
