package main

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"strconv"
	"time"
)

var (
	value   = bytes.Repeat([]byte("0123456789abcdef"), 16)
	encoded = base64Of(value)
	yes     = []byte("true")
)

func base64Of(b []byte) []byte { return base64.StdEncoding.AppendEncode(nil, b) }

// kvClient reads and writes keys. putAll writes the usual value, and get expects it.
type kvClient interface {
	put(key string, value []byte) error
	putAll(keys []string) error
	get(key string, consistent bool) error
}

func (h *httpClient) put(key string, value []byte) error {
	return h.do("PUT", "/v1/kv/"+key, value, yes)
}

func (h *httpClient) putAll(keys []string) error {
	txn := []byte("[")
	for _, key := range keys {
		txn = fmt.Appendf(txn, `{"KV":{"Verb":"set","Key":%q,"Value":"%s"}},`, key, encoded)
	}
	txn[len(txn)-1] = ']'
	return h.do("PUT", "/v1/txn", txn, []byte(keys[len(keys)-1]))
}

func (h *httpClient) get(key string, consistent bool) error {
	path := "/v1/kv/" + key
	if consistent {
		path += "?consistent"
	}
	err := h.do("GET", path, nil, encoded)
	if err == nil && !bytes.Contains(h.body.Bytes(), []byte(key)) {
		return fmt.Errorf("GET %s: the response is for another key", path)
	}
	return err
}

// kv returns a source of operations, each with a client of its own.
func (t *trial) kv(ctx context.Context, address string, perConn int, do func(kvClient, int) error) func() operation {
	newEtcd := etcdClients(ctx, address, perConn)
	return func() operation {
		var c kvClient = t.operator(ctx, address)
		if t.Role == etcd {
			c = newEtcd()
		}
		return func(i int) error { return do(c, i) }
	}
}

// loadClients is kv for the clients of a load, which enter where the row wants them.
func (t *trial) loadClients(ctx context.Context, do func(kvClient, int) error) func() operation {
	if t.Role == etcd {
		return t.kv(ctx, t.leader.HTTP, sharing, do)
	}
	return func() operation {
		h := t.entrance(ctx)
		return func(i int) error { return do(h, i) }
	}
}

// newKey spreads keys over the key space as independent clients would.
func newKey(i int) string { return "put/" + strconv.Itoa(i%usualClients) + "/" + strconv.Itoa(i) }

// puts writes new keys.
func (t *trial) puts(ctx context.Context) error {
	put := t.loadClients(ctx, func(c kvClient, i int) error { return c.put(newKey(i), value) })
	if err := t.drive(ctx, t.clients, put); err != nil {
		return err
	}
	return t.check(ctx, newKey(1))
}

// check reads a key that was written.
func (t *trial) check(ctx context.Context, key string) error {
	return t.kv(ctx, t.leader.HTTP, 1, func(c kvClient, _ int) error { return c.get(key, true) })()(0)
}

const keysInFolder = 10_000

func keyName(i int) string { return fmt.Sprintf("load/%03d/%04d", i/keysInFolder, i%keysInFolder) }

// loadKeys writes keys in transactions of the largest size that Consul allows.
func (t *trial) loadKeys(ctx context.Context, n int) error {
	const batch, loaders = 64, 4
	err := fill(ctx, loaders, (n+batch-1)/batch, t.kv(ctx, t.leader.HTTP, 1, func(c kvClient, b int) error {
		var keys []string
		for i := b * batch; i < min(n, (b+1)*batch); i++ {
			keys = append(keys, keyName(i))
		}
		return c.putAll(keys)
	}))
	if err != nil {
		return err
	}
	return t.check(ctx, keyName(n-1))
}

// stride is a prime, so that neighbouring keys are not used together.
const stride = 7919

// loadedKeys loads as many keys as the row has, and returns their names.
func (t *trial) loadedKeys(ctx context.Context) ([]string, error) {
	keys := make([]string, t.sized(t.work.size))
	for i := range keys {
		keys[i] = keyName(i)
	}
	return keys, t.loadKeys(ctx, len(keys))
}

// readers loads the row's keys, and returns a source of clients that read them.
func (t *trial) readers(ctx context.Context, consistent bool) (func() operation, error) {
	keys, err := t.loadedKeys(ctx)
	return t.loadClients(ctx, func(c kvClient, i int) error { return c.get(keys[i*stride%len(keys)], consistent) }), err
}

func gets(consistent bool) func(*trial, context.Context) error {
	return func(t *trial, ctx context.Context) error {
		readers, err := t.readers(ctx, consistent)
		if err != nil {
			return err
		}
		return t.drive(ctx, t.clients, readers)
	}
}

// loneGets has one client, which shares no round of heartbeats with another.
func (t *trial) loneGets(ctx context.Context) error {
	readers, err := t.readers(ctx, false)
	if err != nil {
		return err
	}
	return t.drive(ctx, 1, readers)
}

// floodedGets measures reads while far more clients write new keys.
func (t *trial) floodedGets(ctx context.Context) error {
	readers, err := t.readers(ctx, false)
	if err != nil {
		return err
	}
	writers, flood := t.loadClients(ctx, func(c kvClient, i int) error { return c.put(newKey(i), value) }), &load{fail: t.fail}
	for range t.sized(1000) {
		flood.clients = append(flood.clients, writers())
	}
	flooding, stop := context.WithCancel(ctx)
	written := make(chan float64)
	go func() {
		latencies, took := flood.run(flooding, trialLimit)
		written <- float64(len(latencies)) / max(took, t.time).Seconds()
	}()
	err = t.drive(ctx, t.clients, readers)
	stop()
	t.Values[writeRate] = <-written
	return err
}

func (t *trial) memoryOfKeys(ctx context.Context) error {
	n, noteDisk := t.sized(t.work.size), t.watchDisk()
	_, err := t.measured(ctx, func() error {
		err := t.loadKeys(ctx, n)
		t.Values[memory] = t.leader.Memory()
		return err
	})
	noteDisk(ctx, int64(n*(len(keyName(0))+len(value))))
	return err
}

// folders lists the folders of many keys.
func (t *trial) folders(ctx context.Context) error {
	n := t.sized(t.work.size)
	if err := t.loadKeys(ctx, n); err != nil {
		return err
	}
	return t.list(ctx, "/v1/kv/load/?keys&separator=/", (n+keysInFolder-1)/keysInFolder)
}

// names lists the names of keys whose values have the given size.
func names(size int) func(*trial, context.Context) error {
	return func(t *trial, ctx context.Context) error {
		n := t.sized(t.work.size)
		put := t.loadClients(ctx, func(c kvClient, i int) error { return c.put(keyName(i), randomValue(i, size)) })
		if err := fill(ctx, usualClients, n, put); err != nil {
			return err
		}
		return t.list(ctx, "/v1/kv/load/?keys", n)
	}
}

// list measures a list of names. A write comes before each request, so that no cache has the response.
func (t *trial) list(ctx context.Context, path string, want int) error {
	const requests = 5
	t.settle(ctx)
	h := newHTTP(ctx, t.leader.HTTP)
	var latencies []time.Duration
	c, err := t.measured(ctx, func() error {
		for i := range requests {
			if err := h.put(keyName(0), []byte(strconv.Itoa(i))); err != nil {
				return err
			}
			began := time.Now()
			if err := h.do("GET", path, nil, nil); err != nil {
				return err
			}
			latencies = append(latencies, time.Since(began))
			if got := bytes.Count(h.body.Bytes(), []byte(`"load/`)); got != want {
				return fmt.Errorf("%d names instead of %d", got, want)
			}
		}
		return nil
	})
	t.note(latencies, c)
	t.Values[elapsed], t.Values[memory] = t.Values[p50], t.leader.Memory()
	return err
}
