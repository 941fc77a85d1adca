package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"concord/bench/cluster"
	"concord/bench/compare/scale"
	"concord/internal/sys/sleep"
)

const (
	followingAgents = 8
	changeInterval  = 250 * time.Millisecond
)

// followWork is a row in which real client agents follow one service, while one of its checks changes.
func followWork(instances int) *work {
	return &work{name: fmt.Sprint("follow", instances), title: "a change among # instances, to 8 client agents",
		size: instances, run: (*trial).follow, main: sentBytes, also: []metric{changeCPU, agentCPU}, servers: 1,
		onRequest: true}
}

func (t *trial) follow(ctx context.Context) error {
	if err := t.registerWeb(ctx, t.sized(t.work.size)); err != nil {
		return err
	}
	var watchers []*httpClient
	for i := range followingAgents {
		agent, err := t.cluster.AddClient(ctx, fmt.Sprint("client", i+1))
		if err != nil {
			return err
		}
		h := newHTTP(ctx, agent.HTTP)
		h.patience, h.keep, h.buffer = cluster.Patience, pageSize, 64<<10
		h.index = 1 // Consul's agents use streaming only for a query with an index
		watchers = append(watchers, h)
	}
	const warmUp = 4
	if err := t.flap(ctx, watchers, 0, warmUp); err != nil {
		return err
	}
	before, err := bytesSent(ctx, t.leader.RPC)
	if err != nil {
		return err
	}
	changes := max(1, int(t.time/changeInterval))
	var server time.Duration
	c, err := t.measured(ctx, func() error {
		defer func(from time.Duration) { server = t.leader.CPU() - from }(t.leader.CPU())
		return t.flap(ctx, watchers, warmUp, changes)
	})
	if err != nil {
		return err
	}
	after, err := bytesSent(ctx, t.leader.RPC)
	deliveries := float64(changes * followingAgents)
	for peer, sent := range after {
		t.Values[sentBytes] += (sent - before[peer]) / deliveries
	}
	t.Values[changeCPU], t.Values[agentCPU] = millis(server)/float64(changes), millis(c.servers-server)/deliveries
	return err
}

// flap lets the check of the first instance pass and fail in turns. Each change waits until all watchers have the one
// before, so that a slow product cannot save work by skipping some.
func (t *trial) flap(ctx context.Context, watchers []*httpClient, first, changes int) error {
	writer, next := newHTTP(ctx, t.leader.HTTP), time.Now().Add(changeInterval)
	for i := first; i < first+changes; i++ {
		passes := i%2 == 0
		body := registration(0, "web", 1, flapping)
		if !passes {
			body = bytes.Replace(body, []byte("passing"), []byte("critical"), 1)
		}
		var watching errgroup.Group
		for _, h := range watchers {
			watching.Go(func() error { return t.awaitFlap(h, passes) })
		}
		sleep.For(ctx, max(time.Until(next), changeInterval/10)) // the queries need a moment to arrive
		next = time.Now().Add(changeInterval)
		if err := writer.do("PUT", "/v1/catalog/register", body, yes); err != nil {
			return err
		}
		if err := watching.Wait(); err != nil {
			return fmt.Errorf("a watcher did not get change %d: %w", i+1, err)
		}
	}
	return nil
}

// flapping is the output of the check that changes.
const flapping = "flapping"

// awaitFlap repeats a blocking query until the first instance is listed, or until it is not.
func (t *trial) awaitFlap(h *httpClient, listed bool) error {
	const leastInstance = 500 // bytes of JSON
	for {
		switch err := h.do("GET", fmt.Sprint(healthPath("web"), "&stale&index=", h.index), nil, nil); {
		case err != nil:
			return err
		case t.Role == consul && !h.streamed:
			return errors.New("the agent of Consul does not use streaming")
		case h.size < int64(t.sized(t.work.size)-1)*leastInstance:
			return fmt.Errorf("a list of %d bytes cannot have all instances", h.size)
		case bytes.Contains(h.body.Bytes(), []byte(flapping)) == listed:
			return nil
		}
	}
}

// socketLine finds the peer and the bytes of a connection in the output of ss.
var socketLine = regexp.MustCompile(`(?m)^\d+ +\d+ +\S+ +(\S+).* bytes_acked:(\d+)`)

// bytesSent asks the kernel what the open connections of a listener have sent, by their peers. It counts no TCP headers.
func bytesSent(ctx context.Context, listener string) (map[string]float64, error) {
	text, err := cluster.Output(ctx, "ss", "-tinHO", "state", "established", "src", listener)
	if err != nil {
		return nil, fmt.Errorf("this row needs ss of iproute2: %w", err)
	}
	sent := map[string]float64{}
	for _, m := range socketLine.FindAllStringSubmatch(text, -1) {
		sent[m[1]], _ = strconv.ParseFloat(m[2], 64)
	}
	return sent, nil
}

// fleetWork is a row with the usual estate of the subcommand scale.
func fleetWork(agents int) *work {
	return &work{name: fmt.Sprint("fleet", agents), title: "a change among # played client agents", size: agents,
		run: (*trial).fleet, main: changeCPU, also: []metric{sentBytes, storedShare, p99, memory, recovery}, servers: 3,
		defaultTimers: true, onRequest: true}
}

func (t *trial) fleet(ctx context.Context) error {
	r, err := scale.Play(ctx, t.cluster, scale.Options{Estate: scale.Usual(t.sized(t.work.size)), Duration: t.time,
		Patience: trialLimit / 3, Progress: func(string) {},
		Measure: func(part func() error) error {
			_, err := t.measured(ctx, part)
			return err
		}})
	if err != nil {
		return err
	}
	if r.Stored == 0 {
		return errors.New("no change was stored within -time")
	}
	t.Values[changeCPU], t.Values[sentBytes] = r.ChangeCPU(), r.Bytes
	t.Values[storedShare], t.Values[p99] = 100*r.Stored/r.Offered, millis(r.P99)
	t.Values[memory], t.Values[recovery] = r.LeaderMiB, r.UntilCurrent.Seconds()
	return nil
}
