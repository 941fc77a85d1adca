package daemon

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"concord/agent/node"
	"concord/agent/wire"
	"concord/internal/sys/sleep"
)

const (
	// copiesPatience is how long a server may take to act on its copies. A trial flushes its store.
	copiesPatience = 20 * time.Second
	// copiesReview is how often a server looks for expired copies.
	copiesReview = 10 * time.Minute
)

// keepCopies reports on the copies of replaced states, and deletes those that have expired.
func (a *Agent) keepCopies() error {
	if a.disk == nil {
		return nil
	}
	if err := a.disk.CopiesErr; err != nil {
		a.log.Error("agent: failed to list the copies of states that restores have replaced", "error", err)
	}
	a.disk.Copies.OnKept = func(index uint64, err error) {
		if err != nil {
			a.log.Error("agent: failed to keep a copy of the state that a restore replaces", "index", index, "error", err)
		} else {
			a.log.Info("agent: kept a copy of the state that a restore replaces, for 'snapshot undo'", "index", index)
		}
	}
	ctx, stop := context.WithCancel(a.ctx)
	var reviewing sync.WaitGroup
	reviewing.Go(func() {
		for due := true; due; due = sleep.For(ctx, copiesReview) {
			deleted, err := a.disk.Copies.Expire(time.Now())
			if len(deleted) > 0 {
				a.log.Info("agent: deleted expired copies of replaced states", "indexes", deleted)
			}
			if err != nil {
				a.log.Error("agent: failed to delete an expired copy of a replaced state", "error", err)
			}
		}
	})
	a.onClose(func() error { stop(); reviewing.Wait(); return nil })
	return nil
}

// actOnCopies carries out the procedure, for a token that has acl:write.
func (a *Agent) actOnCopies(ctx context.Context, token string, p *wire.Copies) *wire.Response {
	if p.Server == a.id {
		return &wire.Response{Reply: &wire.Reply{Copies: []wire.ServerCopies{a.ownCopies(p)}}}
	}
	if p.Server != "" {
		return &wire.Response{Code: wire.Refused, Err: "the request is for another server"}
	}
	servers, err := a.serversByName(ctx)
	if err != nil {
		return &wire.Response{Code: wire.Failed, Err: err.Error()}
	}
	if p.Action == wire.ReadCopy {
		return &wire.Response{Reply: &wire.Reply{Copies: a.readCopy(ctx, token, *p, servers)}}
	}
	all := make([]wire.ServerCopies, len(servers))
	var asking sync.WaitGroup
	for i, s := range servers {
		asking.Go(func() { all[i] = a.copiesAt(ctx, token, *p, s) })
	}
	asking.Wait()
	return &wire.Response{Reply: &wire.Reply{Copies: all}}
}

// readCopy asks one server after another, this one first. All copies with one index have the same pages.
func (a *Agent) readCopy(ctx context.Context, token string, p wire.Copies, servers []node.KnownServer) (
	all []wire.ServerCopies) {
	if own := slices.IndexFunc(servers, func(s node.KnownServer) bool { return s.ID == a.id }); own > 0 {
		servers[0], servers[own] = servers[own], servers[0]
	}
	for _, s := range servers {
		if all = append(all, a.copiesAt(ctx, token, p, s)); all[len(all)-1].Page != nil {
			break
		}
	}
	return all
}

func (a *Agent) copiesAt(ctx context.Context, token string, p wire.Copies, s node.KnownServer) wire.ServerCopies {
	if s.ID == a.id {
		return a.ownCopies(&p)
	}
	if !s.Live {
		return wire.ServerCopies{Name: s.Name, Error: "gossip reports it as failed"}
	}
	p.Server = s.ID
	resp := a.runner.Do(ctx, &wire.Request{At: string(s.Addr), Token: token, Timeout: copiesPatience, Procedure: &p})
	if resp.Code != wire.OK || resp.Reply == nil || len(resp.Reply.Copies) != 1 {
		return wire.ServerCopies{Name: s.Name, Error: cmp.Or(resp.Err, "it did not respond")}
	}
	return resp.Reply.Copies[0]
}

func (a *Agent) ownCopies(p *wire.Copies) wire.ServerCopies {
	copies := a.disk.Copies
	own := wire.ServerCopies{Name: a.cfg.Node.Name, Copies: copies.List()}
	var err error
	switch p.Action {
	case wire.TryCopy:
		err = a.disk.Machine.WithStore(copies.Try)
	case wire.DeleteCopy:
		err = copies.Delete(p.Index)
	case wire.ReadCopy:
		own.Page, err = copies.Page(p.Index, p.Cursor)
	}
	if err != nil {
		own.Page, own.Error = nil, err.Error()
	}
	return own
}
