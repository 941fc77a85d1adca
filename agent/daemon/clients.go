package daemon

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"concord/agent/daemon/tally"
	"concord/agent/node"
	"concord/agent/node/machine"
	"concord/agent/wire"
	"concord/internal/sys/sleep"
)

// counts tells whether this agent counts a request: each datacenter does so once, at the first server.
func (a *Agent) counts(req *wire.Request) bool {
	if a.tally == nil || req.Forwarded || req.Counted {
		return false
	}
	// What a server asks for itself is no client's load. That includes looking up the tokens of its clients.
	return req.Origin.Address != "" || req.Origin.Agent != a.cfg.Node.Name && req.Origin.Agent != ""
}

// count counts a request of this server's own client, which has its response.
func (a *Agent) count(req *wire.Request, resp *wire.Response) {
	if a.uses.note(req); a.counts(req) {
		k, c := tally.Describe(req)
		size := tally.Size(resp)
		a.tally.Add(&k, tally.Outcome(c, resp, size))
		a.limits.weigh(req, resp, size)
	}
}

// Count implements call.Tally.
func (a *Agent) Count(req *wire.Request, resp *wire.Response, clients ...*wire.Origin) {
	a.uses.note(req)
	k, c := tally.Describe(req)
	c = tally.Outcome(c, resp, tally.Size(resp))
	for _, o := range clients {
		k.From(o)
		a.tally.Add(&k, c)
	}
}

// countUnread counts a DNS query that has needed no read.
func (a *Agent) countUnread(client wire.Origin) {
	token := asker{a, func(t *Tokens) string { return t.DNS }}.fingerprint()
	a.count(&wire.Request{Origin: client, Token: token, Read: &wire.Read{}}, &wire.Response{})
}

// meter begins to count a request of another agent; nil: it does not count.
func (a *Agent) meter(req *wire.Request) node.Meter {
	if req.Forwarded {
		return nil
	}
	a.uses.note(req)
	m := &meter{agent: a, req: req}
	m.key, m.counts = tally.Describe(req)
	return m
}

type meter struct {
	agent  *Agent
	req    *wire.Request
	key    tally.Key
	counts wire.Counts
	done   atomic.Bool // a large response may be encoded twice
}

func (m *meter) Responded(resp *wire.Response, size int) {
	again := resp.Code == wire.Late || resp.Code == wire.Missing || resp.Code == wire.NotLeader // it comes once more
	if !again && !m.done.Swap(true) {
		m.agent.tally.Add(&m.key, tally.Outcome(m.counts, resp, size))
		m.agent.limits.weigh(m.req, resp, size)
	}
}

func (a *Agent) advanceTally() {
	for sleep.For(a.ctx, tally.Period) {
		a.tally.Advance(time.Now())
	}
}

// Clients implements endpoint.Agent. Each server checks the permission itself, and no rate limit is in the way.
func (c *authorizedAgent) Clients(ctx context.Context, datacenter string, window time.Duration) *wire.Response {
	if datacenter == "" {
		return c.agent.collectClients(ctx, c.token, window)
	}
	return c.agent.runner.Do(ctx, &wire.Request{Datacenter: datacenter, Token: c.token, Origin: c.from,
		Procedure: &wire.Clients{Window: window}})
}

// countsPatience is how long a server may take to tell its counts.
const countsPatience = 3 * time.Second

// collectClients asks all servers of this datacenter. It fails only if those that respond refuse the token.
func (a *Agent) collectClients(ctx context.Context, token string, window time.Duration) *wire.Response {
	servers, err := a.serversByName(ctx)
	if err != nil {
		return &wire.Response{Code: wire.Failed, Err: err.Error()}
	}
	responses := make([]*wire.Response, len(servers))
	var asking sync.WaitGroup
	for i, s := range servers {
		responses[i] = &wire.Response{Code: wire.Failed, Err: "gossip reports it as failed"}
		if s.Live {
			asking.Go(func() {
				responses[i] = a.runner.Do(ctx, &wire.Request{At: string(s.Addr), Token: token, Timeout: countsPatience,
					Procedure: &wire.Clients{Server: s.ID, Window: window}})
			})
		}
	}
	asking.Wait()
	return mergeClients(servers, responses)
}

func (a *Agent) serversByName(ctx context.Context) ([]node.KnownServer, error) {
	var servers []node.KnownServer
	if err := a.runner.Call(ctx, func(n *node.Node) { servers = n.KnownServers() }); err != nil {
		return nil, err
	}
	slices.SortFunc(servers, func(a, b node.KnownServer) int { return cmp.Compare(a.Name, b.Name) })
	return servers, nil
}

func mergeClients(servers []node.KnownServer, responses []*wire.Response) *wire.Response {
	reply, counted := &wire.Reply{}, false
	var denial *wire.Response
	var reasons []string
	for i, resp := range responses {
		load := wire.ServerLoad{Error: "it did not respond in time"}
		switch {
		case resp.Code == wire.OK && resp.Reply != nil && len(resp.Reply.Loads) == 1:
			load, counted = resp.Reply.Loads[0], true
		case resp.Code == wire.Denied:
			load.Error, denial = resp.Err, resp
		case resp.Code == wire.Refused || resp.Code == wire.Busy || !servers[i].Live || resp.From != "":
			load.Error = resp.Err
		}
		load.Name = servers[i].Name
		reply.Loads, reasons = append(reply.Loads, load), append(reasons, string(servers[i].Addr)+": "+load.Error)
	}
	switch {
	case counted:
		return &wire.Response{Reply: reply}
	case denial != nil:
		return denial
	}
	// No server has checked the token, so this names only what /v1/status/peers does.
	return &wire.Response{Code: wire.Failed,
		Err: "No server has reported its clients: " + cmp.Or(strings.Join(reasons, "; "), "none is known")}
}

// tellClients carries out the procedure, for a token that has operator:read.
func (a *Agent) tellClients(ctx context.Context, token string, p *wire.Clients) *wire.Response {
	if p.Server == "" {
		return a.collectClients(ctx, token, p.Window)
	}
	if p.Server != a.id {
		return &wire.Response{Code: wire.Refused, Err: "the request is for another server"}
	}
	reader, err := a.resolver.rights(ctx, token)
	if err != nil {
		return &wire.Response{Code: wire.Denied, Err: err.Error()}
	}
	waiting, err := a.waitingClients(ctx)
	if err != nil {
		return &wire.Response{Code: wire.Failed, Err: err.Error()}
	}
	rows, covered := a.tally.Read(time.Now(), p.Window, waiting)
	load, accessors := wire.ServerLoad{Covered: covered}, map[string]string{}
	for k, counts := range rows {
		if _, known := accessors[k.Token()]; !known {
			accessors[k.Token()] = a.reportedAccessor(k.Token())
		}
		row, hidden := k.Row(accessors[k.Token()], reader)
		row.Counts = counts
		load.Rows, load.Filtered = append(load.Rows, row), load.Filtered || hidden
	}
	room, err := a.keyRoom(ctx)
	if err != nil {
		return &wire.Response{Code: wire.Failed, Err: err.Error()}
	}
	load.FullKeyShares, load.KeysFull = room.FullShares, room.Share == 0
	return &wire.Response{Reply: &wire.Reply{Loads: []wire.ServerLoad{load}}}
}

func (a *Agent) keyRoom(ctx context.Context) (machine.KeyRoom, error) {
	var room machine.KeyRoom
	if err := a.runner.Call(ctx, func(n *node.Node) { room = n.KeyRoom() }); err != nil {
		return machine.KeyRoom{}, err
	}
	return room, nil
}

// waitingClients counts the blocking queries that wait now.
func (a *Agent) waitingClients(ctx context.Context) (map[tally.Key]uint64, error) {
	waiting := map[tally.Key]uint64{}
	var keys []tally.Key // the loop does only what it must
	if err := a.runner.Call(ctx, func(n *node.Node) {
		n.EachWaiting(func(req *wire.Request) {
			if a.counts(req) {
				k, _ := tally.Describe(req)
				keys = append(keys, k)
			}
		})
	}); err != nil {
		return nil, err
	}
	for _, k := range keys {
		waiting[k]++
	}
	if api := a.sharing.Load(); api != nil {
		api.EachWaiting(func(req *wire.Request, clients []*wire.Origin) {
			k, _ := tally.Describe(req)
			for _, o := range clients {
				k.From(o)
				waiting[k]++
			}
		})
	}
	return waiting, nil
}

// reportedAccessor names a token by this server's own state. It asks nobody, because a flood may be of unknown tokens.
func (a *Agent) reportedAccessor(token string) string {
	switch {
	case !a.cfg.Node.ACL.Enabled:
		return ""
	case token == wire.Several:
		return token
	}
	return cmp.Or(a.accessorOf(token), wire.UnknownToken)
}
