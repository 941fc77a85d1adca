package daemon

import (
	"context"
	"errors"
	"time"

	"concord/agent/node"
	"concord/agent/node/local"
	"concord/agent/node/local/checks"
	"concord/agent/node/local/definitions"
)

// localTasks carries out the local agent's tasks on the machine: it runs checks and keeps definitions.
type localTasks struct {
	agent  *Agent
	checks *checks.Manager
	saver  *saver // nil with -dev

	services, members notifier // ring when the local services or the members of the gossip pools change

}

func newLocalTasks(a *Agent) *localTasks {
	return &localTasks{agent: a, checks: checks.New(checks.Config{TLS: a.certs.CheckHost,
		Metadata: a.cfg.MetadataChecks,
		Network:  a.cfg.Network, Log: a.log})}
}

// restore reads the saved definitions. It returns a function that gives them, and those of the configuration, to the
// local agent.
func (h *localTasks) restore() (func(time.Duration, *local.State) error, error) {
	configured := func(now time.Duration, s *local.State) error {
		s.SetSkipped(h.agent.cfg.SkippedServices)
		return s.LoadConfigServices(now, h.agent.cfg.Services, h.agent.cfg.Checks)
	}
	if h.agent.data == nil {
		return configured, nil
	}
	store, err := definitions.Open(h.agent.data.Path())
	if err != nil {
		return nil, err
	}
	h.saver = newSaver(func(ops []local.PersistOp, now time.Time) (failed []*definitions.SaveError) {
		_ = h.agent.disk.WithRoom(func() error { // all ops are repeated, so that they keep their order
			failed = store.Apply(ops, now)
			return joined(failed)
		})
		return failed
	}, h.agent.log)
	if ops := h.agent.cfg.inherited.unsaved; len(ops) > 0 {
		if err := joined(h.saver.apply(ops, time.Now())); err != nil {
			h.agent.log.Error("agent: the restart has lost local records that could not be saved, such as maintenance mode",
				"error", err)
		}
	}
	kept, problems, err := store.Load(time.Now())
	if err != nil {
		return nil, err
	}
	for _, problem := range problems {
		h.agent.log.Error("agent: skipped a saved service or check definition", "error", problem)
	}
	return func(now time.Duration, s *local.State) error {
		if err := configured(now, s); err != nil {
			return err // Restore would delete the maintenance mode of the services that are missing.
		}
		s.Restore(now, kept)
		return nil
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
	if h.saver != nil {
		h.saver.add(t.Persist)
	}
}

// saved waits until these records are on disk as they were registered. It takes back those that cannot be saved.
func (h *localTasks) saved(ctx context.Context, records []local.Record) error {
	if h.saver == nil {
		return nil
	}
	failed, err := h.saver.await(ctx, records)
	if len(failed) == 0 {
		return err
	}
	return errors.Join(joined(failed), h.agent.runner.Call(h.agent.ctx, func(n *node.Node) {
		n.WithAgent(func(now time.Duration, s *local.State) {
			for _, err := range failed {
				s.TakeBack(now, err.Op, err.Kept)
			}
		})
	}))
}

func joined(failed []*definitions.SaveError) error {
	var errs []error
	for _, err := range failed {
		errs = append(errs, err)
	}
	return errors.Join(errs...)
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
	if h.saver != nil {
		h.saver.close()
	}
	return nil
}
