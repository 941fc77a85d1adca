package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"concord/bench/cluster"
	"concord/internal/sys/sleep"
)

// rest lets a new cluster reach its steady state. The random part puts the failure anywhere between two of its timers.
func rest(ctx context.Context) { sleep.For(ctx, 2*time.Second+rand.N(time.Second)) }

func kill(p *cluster.Process) error {
	p.Kill()
	return nil
}

// failover measures from the failure of the leader until another server has accepted a write.
func failover(fail func(*cluster.Process) error) func(*trial, context.Context) error {
	return func(t *trial, ctx context.Context) error {
		rest(ctx)
		leader, err := t.cluster.Leader(ctx)
		if err != nil {
			return err
		}
		survivors := slices.DeleteFunc(slices.Clone(t.cluster.Servers), func(s *cluster.Process) bool { return s == leader })
		began := time.Now()
		if err := fail(leader); err != nil {
			return err
		}
		return t.timeUntilWrite(ctx, began, survivors)
	}
}

// restart kills all servers, and measures from their start until one has accepted a write. They may start empty.
func restart(empty bool) func(*trial, context.Context) error {
	return func(t *trial, ctx context.Context) error {
		rest(ctx)
		for _, s := range t.cluster.Servers {
			if s.Kill(); !empty {
				continue
			}
			if err := os.RemoveAll(filepath.Join(s.Dir, "data")); err != nil {
				return err
			}
		}
		began := time.Now()
		for _, s := range t.cluster.Servers {
			if err := s.Start(ctx); err != nil {
				return err
			}
		}
		return t.timeUntilWrite(ctx, began, t.cluster.Servers)
	}
}

func (t *trial) timeUntilWrite(ctx context.Context, began time.Time, at []*cluster.Process) error {
	return t.timeUntil(ctx, began, func(ctx context.Context, i int) error {
		return t.kv(ctx, at[i%len(at)].HTTP, 1, func(c kvClient, _ int) error { return c.put("probe", value) })()(0)
	})
}

// hostVanishes measures from the stop of a client agent until DNS has only the other instance of its service.
func (t *trial) hostVanishes(ctx context.Context) error {
	const stays, goes = "10.0.0.1", "10.0.0.2"
	host, err := t.cluster.AddClient(ctx, "host")
	if err != nil {
		return err
	}
	for p, address := range map[*cluster.Process]string{t.leader: stays, host: goes} {
		service := fmt.Appendf(nil, `{"Name":"web","Address":%q}`, address)
		if err := p.Call(ctx, "PUT", "/v1/agent/service/register", service, nil); err != nil {
			return err
		}
	}
	rest(ctx)
	both := func(ctx context.Context) error { return resolves(ctx, t.leader.DNS, stays, goes) }
	if err := t.cluster.Await(ctx, "the service", both); err != nil {
		return err
	}
	began := time.Now()
	if err := host.Freeze(); err != nil {
		return err
	}
	return t.timeUntil(ctx, began, func(ctx context.Context, _ int) error { return resolves(ctx, t.leader.DNS, stays) })
}

// timeUntil notes when a probe first succeeds. No probe waits for an earlier one, which a server may hold. They follow
// each other at 2 % of the time so far.
func (t *trial) timeUntil(ctx context.Context, began time.Time, probe func(ctx context.Context, i int) error) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.Patience)
	defer cancel()
	succeeded := make(chan time.Duration, 1)
	for i := 0; ; i++ {
		go func() {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			if probe(ctx, i) == nil {
				select {
				case succeeded <- time.Since(began):
				default:
				}
			}
		}()
		select {
		case took := <-succeeded:
			t.Values[elapsed] = millis(took)
			return nil
		case <-ctx.Done():
			return errors.New("the cluster did not recover in " + cluster.Patience.String())
		case <-time.After(max(5*time.Millisecond, time.Since(began)/50)):
		}
	}
}
