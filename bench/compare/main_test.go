package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/bench/cluster"
	"concord/store/files"
)

func TestRedoReplacesADisturbedRow(t *testing.T) {
	t.Parallel()
	quiet, busy := sample{Values: map[metric]float64{others: 10}}, sample{Values: map[metric]float64{others: 11}}
	failed := sample{Errors: 1}
	for name, c := range map[string]struct {
		redo int
		rows [][]sample // what is measured, of which the last stays
	}{
		"quiet":         {3, [][]sample{{quiet, quiet}}},
		"not asked for": {0, [][]sample{{busy, quiet}}},
		"until quiet":   {3, [][]sample{{quiet, busy}, {busy, quiet}, {quiet, quiet}}},
		"never quiet":   {1, [][]sample{{busy, busy}, {quiet, busy}}},
		"an error":      {3, [][]sample{{busy, failed}}},
	} {
		var r results
		r.addQuiet(c.redo, func(attempt int) ([]sample, bool) { return c.rows[attempt], true })
		require.Equal(t, c.rows[len(c.rows)-1], r.Samples, name)
		require.Equal(t, 2*(len(c.rows)-1), r.Discarded, name)
		require.Equal(t, r.Discarded > 0, strings.Contains(r.warnings(nil), "`-redo` discarded"), name)
	}
}

func TestAnInterruptedRedoKeepsTheRowOrAnError(t *testing.T) {
	t.Parallel()
	busy := sample{Values: map[metric]float64{others: 11}}
	row, failed := []sample{busy, busy}, []sample{{Errors: 1}}
	for name, c := range map[string]struct{ part, want []sample }{
		"nothing": {nil, row}, "a part": {row[:1], row}, "an error": {failed, failed},
	} {
		var r results
		r.addQuiet(3, func(attempt int) ([]sample, bool) { return [][]sample{row, c.part}[attempt], attempt == 0 })
		require.Equal(t, c.want, r.Samples, name)
	}
}

func TestOptionsOfTheReleaseRunGoBenchmarks(t *testing.T) {
	t.Parallel()
	o, err := parse([]string{"-least=0.8", "-record", "-history=h"}, io.Discard)
	require.NoError(t, err)
	require.Empty(t, o.works)
	require.Equal(t, []any{"HEAD~1", "HTTP|DNS|Health|Register", 5, time.Second}, []any{o.base, o.bench, o.rounds, o.time})
}

func TestReport(t *testing.T) {
	t.Parallel()
	r := &results{Rounds: 3, Clients: usualClients, Scale: usualScale, Programs: map[role]cluster.Program{
		concord: {Product: "Concord", Version: "new"}, consul: {Product: "Consul", Version: "1"}}}
	add := func(row string, who role, m metric, values ...float64) {
		for round, v := range values {
			r.Samples = append(r.Samples, sample{Row: row, Role: who, Round: round, Values: map[metric]float64{m: v}})
		}
	}
	add("get", concord, rate, 40_000, 20_000, 35_000)
	add("get", consul, rate, 10_000, 10_000, 10_000)
	add("get", concord, serverCPU, 30)
	add("history-put1", concord, rate, 8800)
	add("history-put1", noHistory, rate, 10_000)
	add("watch-key", concord, elapsed, 50)
	add("watch-key", consul, elapsed, 100)
	add("leader-vanishes", concord, elapsed, 1500)
	add("consistent", concord, rate, 900)
	add("consistent", consul, rate, 100)
	r.Samples = append(r.Samples, sample{Row: "consistent", Role: concord, Round: 1, Errors: 7, FirstError: "broken"})
	text := strings.Join(strings.Fields(r.markdown()), " ")
	for _, want := range []string{
		"| 35,000 (20,000–40,000) | 10,000, **3.50×** (2.00–4.00) |",
		"| CPU µs | 30 | |", "| 8,800 | 10,000, **0.88×** |",
		"| 50 | 100, **2.00×** |",
		"| ms | 1,500 | |",
		"| 900, errors: 7 | 100, **9.00×** |", `The first: "broken"`,
	} {
		require.Contains(t, text, want)
	}
	require.ErrorContains(t, r.failures(), "consistent")
}

// syncedFile ends each sync with the result that it is sent.
type syncedFile struct {
	files.File
	syncs chan error
}

func (syncedFile) WriteAt(p []byte, _ int64) (int, error) { return len(p), nil }
func (f syncedFile) SyncData() error                      { return <-f.syncs }

func TestBareWritesWaitForOneSharedSync(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		file, results := syncedFile{syncs: make(chan error)}, make(chan error, 4)
		l := startBareLog(t.Context(), &bareDisk{file: file}, &bareFollowers{})
		for range cap(results) { // the first is in its sync when the others come
			go func() { results <- l.append("k", value) }()
			synctest.Wait()
		}
		require.Empty(t, results)
		file.syncs <- nil
		require.NoError(t, <-results)
		file.syncs <- io.ErrShortWrite
		for range 3 {
			require.ErrorIs(t, <-results, io.ErrShortWrite)
		}
	})
}

func TestBareReplicationWaitsForOneFollower(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		followers, syncs := &bareFollowers{acks: make(chan int, 4)}, make(chan error)
		for range 2 {
			near, far := net.Pipe()
			defer far.Close()
			followers.conns = append(followers.conns, near)
			go followers.readAcks(bufio.NewReader(near))
			go followBare(far, &bareDisk{file: syncedFile{syncs: syncs}})
		}
		committed := make(chan error, 1)
		go func() { committed <- errors.Join(followers.send(value), followers.await()) }()
		synctest.Wait()
		require.Empty(t, committed)
		syncs <- nil
		require.NoError(t, <-committed)
		close(syncs)
	})
}

func TestBareWritesAreStored(t *testing.T) {
	t.Parallel()
	disk, err := createBareDisk(bareStoredRow, t.TempDir())
	require.NoError(t, err)
	defer disk.file.Close()
	defer disk.state.Close()
	w := httptest.NewRecorder()
	startBareLog(t.Context(), disk, &bareFollowers{}).ServeHTTP(w, httptest.NewRequest("PUT", "/v1/kv/a/b", bytes.NewReader(value)))
	require.Equal(t, yes, w.Body.Bytes())
	stored, _, err := disk.state.Get([]byte("a/b"))
	require.NoError(t, err)
	require.Equal(t, value, stored)
}

func TestBareConsistentReadWaitsForAFollower(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer far.Close()
		followers, w := &bareFollowers{conns: []net.Conn{near}, acks: make(chan int, 1)}, httptest.NewRecorder()
		go io.Copy(io.Discard, far)
		read := startBareLog(t.Context(), &bareDisk{}, followers).confirmed(newBareKeys())
		go read.ServeHTTP(w, httptest.NewRequest("GET", "/v1/kv/"+keyName(1), nil))
		synctest.Wait()
		require.Empty(t, w.Body.String())
		followers.acks <- 1
		synctest.Wait()
		require.Contains(t, w.Body.String(), keyName(1))
	})
}

func TestProfileCountsEachTraceOnce(t *testing.T) {
	t.Parallel()
	const rule = "\n-----------+-------------------------------------------------------\n"
	traces := strings.Join([]string{"File: concord\nDuration: 2s, Total samples = 2s",
		"     1.20s   syscall.write\n   net.(*netFD).Write\n   net/http.(*conn).serve",
		"       key:  value\n     400ms   runtime.memmove\n   concord/agent/api/http.(*Server).serve (inline)\n   net/http.(*conn).serve",
		"     300ms   runtime.mallocgcTiny\n   concord/catalog.key",
		"     100ms   runtime._System", ""}, rule)
	r := &results{Samples: []sample{{Row: "get", Role: concord, Profile: secondsByStage(traces)}}}
	require.Contains(t, r.markdown(), "| sockets 60, `agent/api/http` 20, allocation and GC 15, other 5 |")
}

func TestWrongResponsesAreNoSpeed(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch key := filepath.Base(r.URL.Path); key {
		case "good":
			io.WriteString(w, key+strings.Repeat(" ", 9000)+string(encoded)) // in chunks
		case "refused":
			http.Error(w, key+string(encoded), http.StatusTooManyRequests)
		case "empty":
			io.WriteString(w, key)
		case "cut":
			w.Header().Set("Content-Length", "9000")
			io.WriteString(w, key+string(encoded))
		default:
			w.Write(encoded)
		}
	}))
	defer server.Close()
	h := newHTTP(t.Context(), server.Listener.Addr().String())
	for _, key := range []string{"refused", "empty", "cut", "other"} {
		require.Error(t, h.get(key, false), key)
		require.NoError(t, h.get("good", false))
	}

	s := &sample{Role: machine, Values: map[metric]float64{}}
	b := &bench{options: options{time: 50 * time.Millisecond, rate: 1000}, progress: io.Discard}
	b.together(t.Context(), &trial{bench: b, sample: s,
		work: &work{run: func(t *trial, ctx context.Context) error {
			return t.drive(ctx, 1, func() operation { return func(i int) error { return []error{nil, io.EOF}[i%2] } })
		}}})
	require.Positive(t, s.Errors)
	require.Empty(t, s.Values)
}

// A closed loop would show a stall in one operation only.
func TestEachClientOfAClosedLoopRunsOnceHoweverLateItStarts(t *testing.T) {
	t.Parallel()
	succeed := func(int) error { return nil }
	latencies, _ := (&load{clients: []operation{succeed, succeed}}).run(t.Context(), 0)
	require.Len(t, latencies, 2)
}

func TestOpenLoopCountsFromThePlannedStart(t *testing.T) {
	t.Parallel()
	const stall = 100 * time.Millisecond
	var behind atomic.Int64
	l := &load{rate: 1000, clients: []operation{func(i int) error {
		if i == 1 {
			time.Sleep(stall)
		}
		return nil
	}}, fail: func(err error) {
		if errors.Is(err, errBehind) {
			behind.Add(1)
		}
	}}
	latencies, _ := l.run(t.Context(), stall/2)
	require.Len(t, latencies, 50-int(behind.Load()))
	for _, latency := range latencies {
		require.Greater(t, latency, stall/2)
	}
}
