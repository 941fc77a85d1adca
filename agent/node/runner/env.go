package runner

import (
	"context"
	"strings"
	"time"

	"concord/agent/node"
	"concord/agent/wire"
	"concord/catalog/userevent"
	"concord/transport"
)

// env is the loop's view of the Runner: the node's world.
type env Runner

func (e *env) Clocks() (now, wall time.Duration) { return (*Runner)(e).clocks() }

func (e *env) Send(m transport.Envelope) {
	if t := e.transports[m.Class]; t != nil {
		t.Send(m)
		e.meters.sent(m.Class)
	}
}

// Trust is for the transports, whose goroutines read it.
func (e *env) Trust(c transport.Credentials) { e.credentials.Store(&c) }

// View is for callers that read without the loop.
func (e *env) View(v node.ReadView) { e.view.Store(&v) }

func (e *env) Fetch(t node.FetchTask) { e.fetches.force(t) }
func (e *env) Agent(t node.AgentTask) { e.hosts.force(hostJob{task: t}) }

func (e *env) Persist(t node.PersistTask) {
	(*Runner)(e).proposing(t.Entries)
	e.writes.force(t)
}

func (e *env) Apply(t node.ApplyTask) {
	(*Runner)(e).committed(t.Entries)
	e.applies.force(t)
}

// Event hands over a user event.
func (e *env) Event(ev userevent.Event) {
	if e.opts.Event != nil {
		e.opts.Event(ev)
	}
}

func (e *env) Foreign(t node.ForeignTask) {
	if e.opts.Foreign != nil {
		e.opts.Foreign(t)
	}
}

// Prove has a goroutine for each client, because the check may wait for another server.
func (e *env) Prove(t node.ProofTask) {
	r := (*Runner)(e)
	r.goWorker(func() { r.complete(r.opts.Prove(r.proofs, t)) })
}

// Certify has a goroutine for each client, too, because the authority may be another program.
func (e *env) Certify(t node.CertifyTask) {
	r := (*Runner)(e)
	r.goWorker(func() {
		ctx := r.proofs
		if t.Timeout > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(context.WithValue(ctx, taskKey{}, t.Number), t.Timeout)
			defer cancel()
		}
		r.complete(&node.CertifyDone{Number: t.Number, Response: r.opts.Certify(ctx, t)})
	})
}

func (e *env) Save(name string, data []byte)  { e.saves.force(save{name: name, data: data}) }
func (e *env) SaveKeyring(t node.KeyringTask) { e.saves.force(save{keyring: &t}) }

// Read makes a caller on this machine read by itself. For all others a worker reads.
func (e *env) Read(t node.ReadTask) {
	if w := e.waiters[t.To.Token]; w != nil {
		delete(e.waiters, t.To.Token)
		w.reply <- result{read: &t}
		return
	}
	if t.To.Token == 0 { // otherwise the caller is gone
		(*Runner)(e).schedule(&t)
	}
}

// Stop ends the loop. Later effects of the node are not carried out.
func (e *env) Stop(why error) { (*Runner)(e).end(why) }

func (e *env) Reply(token uint64, resp *wire.Response) {
	if w := e.waiters[token]; w != nil {
		delete(e.waiters, token)
		w.reply <- result{resp: resp}
	}
}

// Tell hands the answers to a worker.
func (e *env) Tell(told []node.Told) {
	out := make([]answer, 0, len(told))
	for _, t := range told {
		w := e.waiters[t.To.Token]
		delete(e.waiters, t.To.Token)
		if w != nil || t.To.Peer != "" {
			out = append(out, answer{w, t})
		}
	}
	e.tells.force(out...)
}

// loggerName is the name that a part of a node has in Consul's log, since operators search for it.
func loggerName(component string, server bool) string {
	role := "agent.client"
	if server {
		role = "agent.server"
	}
	switch component {
	case "agent":
		return component
	case "server":
		return role
	case "swim":
		return role + ".serf.lan"
	case "swim.wan":
		return role + ".serf.wan"
	}
	return role + "." + component
}

func (e *env) Log(level node.Level, component, message string, args ...any) {
	l := e.named[component]
	if l == nil {
		l = e.log.Named(loggerName(component, e.opts.Disk != nil))
		e.named[component] = l
	}
	if strings.HasPrefix(component, "swim") {
		message = "serf: " + message
	}
	switch level {
	case node.Trace:
		l.Trace(message, args...)
	case node.Debug:
		l.Debug(message, args...)
	case node.Info:
		l.Info(message, args...)
	case node.Warn:
		l.Warn(message, args...)
	case node.Error:
		l.Error(message, args...)
	}
}
