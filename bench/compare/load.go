package main

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// patience bounds one operation of a load.
const patience = 10 * time.Second

// operation does the ith operation of a load, and checks its response. Each client has one of its own.
type operation func(i int) error

var errBehind = errors.New("the operation was not started in time: the rate is more than the server can do")

// drive warms up, and then measures a load.
func (t *trial) drive(ctx context.Context, clients int, newClient func() operation) error {
	l := &load{fail: t.fail, rate: t.work.paced(t.rate)}
	for range clients {
		l.clients = append(l.clients, newClient())
	}
	l.run(ctx, t.time/4)
	return t.measureLoad(ctx, l)
}

func (t *trial) measureLoad(ctx context.Context, l *load) error {
	var latencies []time.Duration
	var took time.Duration
	c, err := t.measured(ctx, func() error {
		if latencies, took = l.run(ctx, t.time); len(latencies) == 0 {
			return errors.New("no operation succeeded")
		}
		return nil
	})
	t.note(latencies, c)
	t.Values[rate] = float64(len(latencies)) / max(took, t.time).Seconds()
	if t.leader != nil {
		t.Values[memory] = t.leader.Memory()
	}
	return err
}

// load is a closed loop, in which each client starts an operation when its last one has ended. With a rate it is an
// open loop: operations have planned starts, so that a stall also counts for those that it delays.
type load struct {
	clients []operation
	rate    int
	fail    func(error)
	next    atomic.Int64
}

// run returns the latencies of the operations that succeeded, and when the last of them ended. To leave out those
// that end late would be unfair to a slow server.
func (l *load) run(ctx context.Context, length time.Duration) (latencies []time.Duration, took time.Duration) {
	began := time.Now()
	end := began.Add(length)
	start := func(first bool) (time.Time, bool) { // a busy machine may not run a client at all before the end
		now := time.Now()
		return now, (first || now.Before(end)) && ctx.Err() == nil
	}
	if l.rate > 0 {
		plan := make(chan time.Time, len(l.clients))
		go l.pace(ctx, plan, began, end)
		start = func(bool) (time.Time, bool) {
			planned, more := <-plan
			return planned, more
		}
	}
	var all sync.WaitGroup
	each, lasts := make([][]time.Duration, len(l.clients)), make([]time.Duration, len(l.clients))
	for c, do := range l.clients {
		all.Go(func() {
			for from, more := start(true); more; from, more = start(false) {
				if err := do(int(l.next.Add(1))); err != nil {
					l.fail(err)
					continue
				}
				now := time.Now()
				each[c], lasts[c] = append(each[c], now.Sub(from)), now.Sub(began)
			}
		})
	}
	all.Wait()
	return slices.Concat(each...), slices.Max(lasts)
}

// pace hands out the planned starts. Clients that are behind may catch up for a while after the end.
func (l *load) pace(ctx context.Context, plan chan<- time.Time, began, end time.Time) {
	defer close(plan)
	last := end.Add(patience)
	for i := time.Duration(0); ctx.Err() == nil; i++ {
		planned := began.Add(i * time.Second / time.Duration(l.rate))
		if !planned.Before(end) {
			return
		}
		// The timers of an idle Go program are up to a millisecond late, which would count as latency.
		for wait := time.Until(planned); wait > 0; wait = time.Until(planned) {
			sleepPrecisely(wait)
		}
		if time.Now().After(last) {
			l.fail(errBehind)
		} else {
			plan <- planned
		}
	}
}

// fill does n operations that prepare a measurement.
func fill(ctx context.Context, clients, n int, newClient func() operation) error {
	group, ctx := errgroup.WithContext(ctx)
	var next atomic.Int64
	for range clients {
		do := newClient()
		group.Go(func() error {
			for i := int(next.Add(1)) - 1; i < n && ctx.Err() == nil; i = int(next.Add(1)) - 1 {
				if err := do(i); err != nil {
					return err
				}
			}
			return ctx.Err()
		})
	}
	return group.Wait()
}
