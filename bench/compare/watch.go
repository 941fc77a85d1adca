package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// watched is something that blocking queries wait for.
type watched struct {
	path string // with a query
	// change writes the mark, and returns how it looks in a response.
	change func(h *httpClient, mark string) (seen []byte, err error)
}

func (t *trial) watchKey(ctx context.Context) error {
	return t.watch(ctx, t.sized(t.work.size), watched{"/v1/kv/watched?", func(h *httpClient, mark string) ([]byte, error) {
		return base64Of([]byte(mark)), h.do("PUT", "/v1/kv/watched", []byte(mark), yes)
	}})
}

// watchService changes a check of the first instance.
func (t *trial) watchService(ctx context.Context, watchers, instances int) error {
	if err := t.registerWeb(ctx, instances); err != nil {
		return err
	}
	return t.watch(ctx, watchers, watched{healthPath("web") + "&", func(h *httpClient, mark string) ([]byte, error) {
		return []byte(mark), h.do("PUT", "/v1/catalog/register", registration(0, "web", 1, mark), yes)
	}})
}

// watch measures the time from the start of a write until the last watcher has it, as the median of a few writes.
// Memory is read while they wait for the last one.
func (t *trial) watch(ctx context.Context, watchers int, w watched) error {
	const writes = 3
	clients := make([]*httpClient, watchers)
	for i := range clients {
		clients[i] = newHTTP(ctx, t.leader.HTTP)
		clients[i].patience, clients[i].keep = trialLimit, 16<<10
	}
	writer := newHTTP(ctx, t.leader.HTTP)
	writer.patience = trialLimit
	if _, err := w.change(writer, "first"); err != nil {
		return err
	}
	var all []time.Duration
	var lasts []float64
	var sum cost
	_, err := t.measured(ctx, func() error {
		for i := range writes {
			latencies, c, err := t.wake(ctx, w, writer, clients, fmt.Sprint("change-", i))
			if err != nil {
				return err
			}
			all, lasts = append(all, latencies...), append(lasts, millis(slices.Max(latencies)))
			sum.servers, sum.clients = sum.servers+c.servers, sum.clients+c.clients
		}
		t.note(all, sum)
		t.Values[elapsed] = median(lasts)
		return nil
	})
	return err
}

// wake lets all clients wait, and makes one change.
func (t *trial) wake(ctx context.Context, w watched, writer *httpClient, clients []*httpClient, mark string) (
	latencies []time.Duration, c cost, err error) {
	if err := writer.do("GET", strings.TrimRight(w.path, "?&"), nil, nil); err != nil {
		return nil, c, err
	}
	index, size := writer.index, writer.size
	path := fmt.Sprintf("%sindex=%d&wait=10m", w.path, index)
	var waiting sync.WaitGroup
	ended, errs := make([]time.Time, len(clients)), make([]error, len(clients))
	for i, h := range clients {
		if err := h.send("GET", path, nil); err != nil {
			return nil, c, err
		}
		waiting.Go(func() { errs[i], ended[i] = h.receive(nil), time.Now() })
	}
	t.settle(ctx)
	t.Values[memory] = t.leader.Memory()
	stop, began := startMeter(t.serverCPU), time.Now()
	seen, err := w.change(writer, mark)
	if err != nil {
		return nil, c, err
	}
	waiting.Wait()
	c = stop()
	for i, h := range clients {
		switch {
		case errs[i] != nil:
			t.fail(errs[i])
		case h.index <= index || h.size < size*9/10 || !strings.Contains(h.body.String(), string(seen)):
			t.fail(fmt.Errorf("a watcher did not get the change: index %d after %d, %.100q", h.index, index, &h.body))
		default:
			latencies = append(latencies, ended[i].Sub(began))
		}
	}
	if latencies == nil {
		return nil, c, errors.New("no watcher got the change")
	}
	return latencies, c, nil
}
