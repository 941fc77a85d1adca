//go:build system

package pool_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	tc "concord/agent/test/testcluster"
	"concord/catalog"
	lin "concord/linearizability"
)

// A load has 50 clients that write twice a second each.
const (
	keyClients, lockClients = 44, 6
	writeInterval           = 500 * time.Millisecond
	lockKey                 = "app/lock"
)

// load records what clients at one agent do to keys and to a lock.
type load struct {
	at    *tc.Agent
	ctx   context.Context
	stop  func()
	begun time.Time

	keys  lin.History
	mu    sync.Mutex
	locks []lin.LockOp
	acks  []time.Duration // of all writes, in order
}

func startLoad(t *testing.T, at *tc.Agent) *load {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	l := &load{at: at, ctx: ctx, begun: time.Now(), stop: func() { cancel(); wg.Wait() }}
	t.Cleanup(l.stop)
	for i := range keyClients {
		wg.Go(func() { l.writeKey(i) })
	}
	for range lockClients {
		var session struct{ ID string }
		require.NoError(t, json.Unmarshal(at.Must("PUT", "/v1/session/create", nil), &session))
		wg.Go(func() { l.contend(session.ID) })
	}
	return l
}

func (l *load) now() time.Duration { return time.Since(l.begun) }

// pace returns a function that waits for a client's next turn; false: the load is over.
func (l *load) pace() func() bool {
	turns := time.Tick(writeInterval)
	return func() bool {
		select {
		case <-turns:
		case <-l.ctx.Done():
		}
		return l.ctx.Err() == nil
	}
}

// put returns Failed for the response "false".
func (l *load) put(path, value string) lin.Outcome {
	status, _, out, err := l.at.Try("PUT", "/v1/kv/"+path, value)
	if err != nil || status != 200 {
		return lin.Unknown
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.acks = append(l.acks, l.now()); strings.TrimSpace(string(out)) != "true" {
		return lin.Failed
	}
	return lin.Done
}

// read repeats a consistent read until it succeeds. The entry is empty if the key does not exist.
func (l *load) read(key string, turn func() bool) (e catalog.DirEntry, ok bool) {
	for {
		var found []catalog.DirEntry
		switch status, _, out, _ := l.at.Try("GET", "/v1/kv/"+key+"?consistent", nil); {
		case status == 404:
			return e, true
		case status == 200 && json.Unmarshal(out, &found) == nil:
			return found[0], true
		case !turn():
			return e, false
		}
	}
}

// writeKey reads its key before each write, so that no write can hide the loss of the one before.
func (l *load) writeKey(client int) {
	key, turn := fmt.Sprint("app/load/", client), l.pace()
	for i := 0; turn(); i++ {
		get := lin.Op{Client: client, Kind: lin.Get, Key: key, Call: l.now(), Outcome: lin.Done, Got: map[string]string{}}
		e, ok := l.read(key, turn)
		if !ok {
			return
		}
		if get.Return = l.now(); e.Key != "" {
			get.Got[key] = string(e.Value)
		}
		l.keys.Add(get)
		put := lin.Op{Client: client, Kind: lin.Put, Key: key, Value: fmt.Sprint(client, "-", i), Call: l.now()}
		put.Outcome = l.put(key, put.Value)
		put.Return = l.now()
		l.keys.Add(put)
	}
}

// contend acquires and releases the lock in turns. After an unknown outcome it releases.
func (l *load) contend(session string) {
	mayHold := false
	for turn := l.pace(); turn(); {
		op, verb := lin.LockOp{Kind: lin.Acquire, Key: lockKey, Session: session, Call: l.now()}, "?acquire="
		if mayHold {
			op.Kind, verb = lin.Release, "?release="
		}
		op.Outcome = l.put(lockKey+verb+session, "")
		op.Return = l.now()
		if op.Kind == lin.Acquire && op.Outcome == lin.Done {
			e, ok := l.read(lockKey, turn)
			if op.Token = e.LockIndex; !ok {
				op.Outcome = lin.Unknown
			}
		}
		mayHold = op.Outcome == lin.Unknown || op.Kind == lin.Acquire && op.Outcome == lin.Done
		l.mu.Lock()
		l.locks = append(l.locks, op)
		l.mu.Unlock()
	}
}

// verify ends the load, checks its history, and returns the longest time without an acknowledged write.
func (l *load) verify(t *testing.T, name string) (pause time.Duration) {
	end := l.now()
	l.stop()
	assert.NoError(t, lin.BlackBox(l.keys.Ops(), 64, time.Minute), name)
	assert.NoError(t, lin.Locks(l.locks, time.Minute), name)
	var last, resumed time.Duration
	for _, at := range append(l.acks, end) {
		if at-last > pause {
			pause, resumed = at-last, at
		}
		last = at
	}
	acquired := slices.DeleteFunc(slices.Clone(l.locks), func(op lin.LockOp) bool { return op.Token == 0 })
	require.NotEmpty(t, acquired, name)
	assert.Less(t, acquired[0].Return, resumed, "%s: nobody had the lock before the pause", name)
	assert.Greater(t, acquired[len(acquired)-1].Call, resumed, "%s: nobody got the lock after the pause", name)
	rate := float64(len(l.acks)) / (end - pause).Seconds()
	t.Logf("%s: %d writes, %.0f a second outside the pause; %d acquisitions", name, len(l.acks), rate, len(acquired))
	if *timed {
		assert.Greater(t, rate, 0.9*(keyClients+lockClients)/writeInterval.Seconds(), name)
	}
	return pause
}
