package daemon

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"concord/internal/loglimit"
	"concord/node"
	"concord/node/local"
	"concord/node/local/checks"
	"concord/node/local/definitions"
)

// localTasks carries out the local agent's tasks on the machine: it runs checks and keeps definitions.
type localTasks struct {
	agent  *Agent
	checks *checks.Manager
	store  *definitions.Store // nil with -dev

	services, members notifier // ring when the local services or the members of the gossip pools change

	log *loglimit.Log

	mu      sync.Mutex                              // also guards the store
	unsaved map[local.Record]*definitions.SaveError // registrations that have to be taken back
	overdue map[local.Record]local.PersistOp        // maintenance that is in force, but not on the disk yet
	retry   *time.Timer                             // saves that; nil: none is set
}

// saveRetry is the pause between attempts to save maintenance mode.
const saveRetry = 10 * time.Second

func newLocalTasks(a *Agent) *localTasks {
	return &localTasks{agent: a, checks: checks.New(checks.Config{TLS: a.certs.CheckHost,
		Metadata: a.cfg.MetadataChecks,
		Network:  a.cfg.Network, Log: a.log}),
		log: loglimit.New(a.log), unsaved: map[local.Record]*definitions.SaveError{},
		overdue: map[local.Record]local.PersistOp{}}
}

// restore reads the saved definitions. It returns a function that gives them, and those of the configuration, to the
// local agent.
func (h *localTasks) restore() (func(time.Duration, *local.State) error, error) {
	configured := func(now time.Duration, s *local.State) error {
		return s.LoadConfigServices(now, h.agent.cfg.Services, h.agent.cfg.Checks)
	}
	if h.agent.data == nil {
		return configured, nil
	}
	var err error
	if h.store, err = definitions.Open(h.agent.data.Path()); err != nil {
		return nil, err
	}
	kept, problems, err := h.store.Load(time.Now())
	if err != nil {
		return nil, err
	}
	for _, problem := range problems {
		h.agent.log.Error("agent: skipped a saved service or check definition", "error", problem)
	}
	return func(now time.Duration, s *local.State) error {
		err := configured(now, s)
		s.Restore(now, kept)
		return err
	}, nil
}

// Carry carries out a task (runner.AgentHost).
func (h *localTasks) Carry(t node.AgentTask) {
	if t.ServicesChanged {
		h.services.notify()
	}
	if t.MembersChanged {
		h.members.notify()
	}
	for _, id := range t.Stop {
		h.checks.Stop(id)
	}
	for _, def := range t.Start {
		h.checks.Start(def, h.result)
	}
	if h.store == nil || len(t.Persist) == 0 {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.save(t.Persist)
}

// save writes records. If that fails, maintenance mode and the status of TTL checks stay in force: a host with a full
// disk must be able to drain, and its services to report their health. mu is held.
func (h *localTasks) save(ops []local.PersistOp) {
	for i := range ops {
		delete(h.unsaved, ops[i].Record())
		delete(h.overdue, ops[i].Record())
	}
	for _, err := range h.store.Apply(ops, time.Now()) {
		switch op := err.Op; {
		case op.Kind == local.PersistCheckState:
			h.log.Warn("agent: failed to save the status of a TTL check, which a restart would lose", "error", err)
		case op.Check != nil && op.Check.Kind() == local.KindMaintenance:
			h.overdue[op.Record()] = op
			h.log.Warn("agent: maintenance mode is enabled, but would not survive a restart: free some disk space",
				"error", err, "retry", saveRetry)
		default:
			h.unsaved[op.Record()] = err
			h.agent.log.Error("agent: failed to save a definition", "error", err)
		}
	}
	if len(h.overdue) > 0 && h.retry == nil && h.agent.ctx.Err() == nil {
		h.retry = time.AfterFunc(saveRetry, h.saveOverdue)
	}
}

func (h *localTasks) saveOverdue() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.retry != nil {
		h.retry.Stop()
		h.retry = nil
		h.save(slices.Collect(maps.Values(h.overdue)))
	}
}

// saved tells whether these records are on disk as they were registered. It takes the others back.
func (h *localTasks) saved(records []local.Record) error {
	var failed []*definitions.SaveError
	var errs []error
	h.mu.Lock()
	for _, r := range records {
		if err := h.unsaved[r]; err != nil {
			failed, errs = append(failed, err), append(errs, err)
		}
	}
	h.mu.Unlock()
	if len(failed) == 0 {
		return nil
	}
	return errors.Join(append(errs, h.agent.runner.Call(h.agent.ctx, func(n *node.Node) {
		n.WithAgent(func(now time.Duration, s *local.State) {
			for _, err := range failed {
				s.TakeBack(now, err.Op, err.Kept)
			}
		})
	}))...)
}

// result takes a check's result.
func (h *localTasks) result(id, status, output string) {
	err := h.agent.runner.Call(h.agent.ctx, func(n *node.Node) {
		n.WithAgent(func(now time.Duration, s *local.State) {
			var unknown *local.NotFoundError
			if err := s.UpdateCheck(now, id, status, output); err != nil && !errors.As(err, &unknown) {
				h.agent.log.Warn("agent: failed to update a check", "check", id, "error", err)
			}
		})
	})
	if err != nil && !errors.Is(err, context.Canceled) {
		h.agent.log.Debug("agent: dropped a check result", "check", id, "error", err)
	}
}

func (h *localTasks) close() error {
	h.checks.Close()
	h.saveOverdue()
	return nil
}
