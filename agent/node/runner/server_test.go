package runner

import (
	"context"
	"net/netip"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/agent/internal/waittime"
	"concord/agent/node"
	"concord/agent/node/readers"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/userevent"
	"concord/raft"
	"concord/transport"
)

const serverID = "11111111-0000-4000-8000-000000000002"

// outside records the messages of a node to others.
type outside chan transport.Envelope

func (o outside) Start(transport.Handler)   {}
func (o outside) Close() error              { return nil }
func (o outside) Send(e transport.Envelope) { o <- e }

// server is a cluster of one server, which does not run yet.
func server(t *testing.T, d *Disk, o Options) (*Runner, outside) {
	t.Helper()
	cfg := node.Config{ID: serverID, Name: "server", Address: "127.0.0.1", RPCAddr: "127.0.0.1:8300",
		Server: true, Bootstrap: true}
	cfg.LAN.Swim.Addr = netip.MustParseAddrPort("127.0.0.1:8301")
	cfg.Raft = raft.Config{ElectionTimeout: 50 * time.Millisecond, HeartbeatInterval: 10 * time.Millisecond,
		LeaseTimeout: 40 * time.Millisecond}
	o.Disk, o.Log, o.Host = d, hclog.NewNullLogger(), host{}
	r, err := New(cfg, o)
	require.NoError(t, err)
	out := make(outside, 64)
	r.Attach(out, transport.RPC)
	return r, out
}

// host has no checks and files.
type host struct{}

func (host) Carry(node.AgentTask) {}

func memory(t *testing.T) *Disk {
	t.Helper()
	d, err := OpenMemory(serverID)
	require.NoError(t, err)
	return d
}

func do(t *testing.T, r *Runner, req *wire.Request) *wire.Response {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	resp := r.Do(ctx, req)
	require.Equal(t, wire.OK, resp.Code, resp.Err)
	return resp
}

func set(key string) *wire.Request {
	write := &catalog.KVWrite{Op: catalog.KVSet, Key: key, Value: []byte("value")}
	return &wire.Request{Command: wire.AppendCommand(nil, write)}
}

func get(key string, level wire.Consistency) *wire.Request {
	return &wire.Request{Read: &wire.Read{Query: &catalog.KVGetQuery{Key: key}, Consistency: level}}
}

func value(resp *wire.Response) string {
	if e := resp.Answer.Value.(*catalog.DirEntry); e != nil {
		return string(e.Value)
	}
	return ""
}

// TestServer uses all workers: log, state, reads for callers here and elsewhere, and reads that wait.
func TestServer(t *testing.T) {
	t.Parallel()
	r, out := server(t, memory(t), Options{})
	r.Start()
	require.True(t, do(t, r, set("a")).Result.OK)
	for _, level := range []wire.Consistency{wire.Default, wire.Consistent, wire.Stale} {
		require.Equal(t, "value", value(do(t, r, get("a", level))), level)
	}

	waiting := get("b", wire.Default)
	waiting.Read.MinIndex, waiting.Read.Wait = do(t, r, get("b", wire.Default)).Answer.Index, time.Minute
	woken := make(chan *wire.Response)
	go func() { woken <- r.Do(context.Background(), waiting) }()
	asked := get("b", wire.Default)
	asked.ID, asked.Timeout, asked.Read.MinIndex, asked.Read.Wait = 7, time.Minute, waiting.Read.MinIndex, time.Minute
	ask(r, asked)
	do(t, r, set("b"))
	require.Equal(t, "value", value(<-woken))
	require.Equal(t, "value", value(answered(t, out, 7)))

	asked = get("a", wire.Default)
	asked.ID, asked.Timeout = 8, time.Minute
	ask(r, asked)
	require.Equal(t, "value", value(answered(t, out, 8)))
	require.NoError(t, r.Stop())
	require.Equal(t, ErrStopped.Error(), r.Do(t.Context(), get("a", wire.Stale)).Err)
	require.NoError(t, r.Err())
}

// The first byte of an RPC payload must not change, because agents of other versions run beside this one.
const (
	request  = 1
	response = 2
)

// ask has another node ask.
func ask(r *Runner, req *wire.Request) {
	payload := wire.AppendRequest([]byte{request}, req)
	r.Deliver(transport.Envelope{From: "node:other", Conn: 3, Class: transport.RPC, Payload: payload})
}

// TestAbandoned: the node forgets a caller that no longer waits.
func TestAbandoned(t *testing.T) {
	t.Parallel()
	r, _ := server(t, memory(t), Options{})
	r.Start()
	do(t, r, set("a"))
	waiting := get("a", wire.Default)
	waiting.Read.MinIndex, waiting.Read.Wait = 1<<40, time.Hour
	ctx, cancel := context.WithCancel(t.Context())
	answer := make(chan *wire.Response)
	go func() { answer <- r.Do(ctx, waiting) }()
	callers := func() (n int) {
		require.NoError(t, r.Call(t.Context(), func(*node.Node) { n = len(r.waiters) }))
		return n
	}
	for callers() == 0 {
		runtime.Gosched()
	}
	cancel()
	require.Equal(t, wire.Unknown, (<-answer).Code)
	require.Zero(t, callers())
	require.NoError(t, r.Stop())
}

// answered is the answer that goes to another node.
func answered(t *testing.T, out outside, id uint64) *wire.Response {
	t.Helper()
	e := <-out
	require.Equal(t, transport.Envelope{To: "node:other", Conn: 3, Class: transport.RPC, Payload: e.Payload}, e)
	require.EqualValues(t, response, e.Payload[0])
	resp, err := wire.DecodeResponse(e.Payload[1:])
	require.NoError(t, err)
	require.Equal(t, id, resp.ID)
	return &resp
}

// TestRestart: acknowledged writes are there again.
func TestRestart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	open := func() *Runner {
		d, err := OpenDisk(dir, serverID, nil)
		require.NoError(t, err)
		r, _ := server(t, d, Options{})
		r.Start()
		return r
	}
	r := open()
	do(t, r, set("a"))
	require.NoError(t, r.Stop())
	r = open()
	require.Equal(t, "value", value(do(t, r, get("a", wire.Default))))
	require.NoError(t, r.Stop())
}

// TestFailure: a server that cannot write its log or state ends, and says why.
func TestFailure(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(*Disk) error{
		"log":   func(d *Disk) error { return d.Log.Close() },
		"state": func(d *Disk) error { return d.Machine.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := memory(t)
			r, _ := server(t, d, Options{})
			require.NoError(t, fail(d))
			r.Start()
			require.NotEqual(t, wire.OK, r.Do(t.Context(), set("a")).Code)
			<-r.Stopped()
			require.Error(t, r.Err())
			require.NoError(t, r.Stop(), "it was told already")
		})
	}
}

func TestAWaitBeforeTheCallCounts(t *testing.T) {
	t.Parallel()
	r, _ := server(t, memory(t), Options{}) // it does not run, so the request stays in the inbox
	ctx := waittime.WithArrival(t.Context(), time.Now().Add(-time.Minute))
	done := make(chan *wire.Response)
	go func() { done <- r.Do(ctx, set("a")) }()
	<-r.inbox.ready
	w := r.inbox.take()[0].request
	require.GreaterOrEqual(t, w.waited, time.Minute)
	w.reply <- result{}
	<-done
}

// TestTooManyReads: the loop does not wait for the reads of others.
func TestTooManyReads(t *testing.T) {
	t.Parallel()
	r, out := server(t, memory(t), Options{}) // nobody reads: it does not run
	task := node.ReadTask{To: node.Origin{Peer: "node:other", Conn: 3, ID: 9}, Query: &catalog.NodesQuery{}}
	for range readers.DefaultWorkers + readers.MaxQueued {
		(*env)(r).Read(task)
	}
	require.Empty(t, out)
	(*env)(r).Read(task)
	require.Equal(t, wire.Busy, answered(t, out, 9).Code)
	(*env)(r).Read(node.ReadTask{Internal: 1, Query: task.Query})
	require.Len(t, r.reads.started, readers.DefaultWorkers+1, "the node's own reads are not refused")
	(*env)(r).Read(node.ReadTask{To: node.Origin{Token: 5}, Query: &catalog.KVKeysQuery{}})
	require.Len(t, r.reads.started, readers.DefaultWorkers+1, "its caller is gone")
}

// The readers of clients are busy for good, and their queue is full.
func TestReadsForWritesPassThoseOfClients(t *testing.T) {
	t.Parallel()
	r, out := server(t, memory(t), Options{})
	for range readers.MaxQueued {
		(*env)(r).Read(node.ReadTask{Internal: 1, Query: &catalog.NodesQuery{}})
		(*env)(r).Read(node.ReadTask{To: node.Origin{Peer: "node:other"}, Query: &catalog.NodesQuery{}})
	}
	for len(r.reads.started) > 0 {
		<-r.reads.started
	}
	(*env)(r).Read(node.ReadTask{Internal: 2, Queue: node.OwnReads, Query: &catalog.NodesQuery{},
		Response: &wire.Response{}})
	(*env)(r).Read(node.ReadTask{To: node.Origin{Peer: "node:other", Conn: 3, ID: 9}, Queue: node.AgentReads,
		Query: &catalog.NodeChecksQuery{Node: "other"}, Response: &wire.Response{}})
	close(r.reads.started)
	r.readWorker()
	require.Equal(t, wire.OK, answered(t, out, 9).Code)
	require.EqualValues(t, 2, r.inbox.take()[0].done.(*node.ReadTask).Internal)
}

// After a restore, each group of blocking queries is evaluated again. The loop must go on sending heartbeats.
func TestTheLoopDoesNotWaitForItsOwnReads(t *testing.T) {
	t.Parallel()
	r, _ := server(t, memory(t), Options{}) // nobody reads: it does not run
	for i := range 2 * readers.MaxQueued {
		(*env)(r).Read(node.ReadTask{Internal: uint64(i + 1), Query: &catalog.NodesQuery{}, Response: &wire.Response{}})
	}
	close(r.reads.started)
	r.readWorker()
	done := r.inbox.take()
	require.Len(t, done, 2*readers.MaxQueued)
	require.NotNil(t, done[2].done.(*node.ReadTask).Response.Answer)
}

// Raft and gossip find room in a full inbox, and wait only for one turn of the slow inputs before them.
func TestRaftAndGossipOvertakeRequests(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, handled, before := client(t), 0, 0
		arrive := func() {
			for r.inbox.offer(event{do: func() {}}) {
			}
			r.Deliver(transport.Envelope{Class: transport.Raft})
			r.Deliver(transport.Envelope{Class: transport.Gossip})
			assert.Len(t, r.inboxes[node.Vital].items, 2)
			r.inboxes[node.Vital].put(event{do: func() { before = handled }})
		}
		r.inbox.put(event{do: arrive})
		for range 1000 {
			r.inbox.put(event{do: func() { handled++; time.Sleep(time.Millisecond) }})
		}
		r.Start()
		time.Sleep(2 * time.Second)
		require.NoError(t, r.Stop())
		require.Equal(t, 1000, handled)
		require.InDelta(t, node.LongestTurn.Milliseconds(), before, lookEvery)
	})
}

// TestSave: the newest version of each piece is kept, and the node learns whether its keys were saved.
func TestSave(t *testing.T) {
	t.Parallel()
	files, err := OpenFiles(t.TempDir())
	require.NoError(t, err)
	r, _ := server(t, memory(t), Options{Files: files})
	e := (*env)(r)
	e.Save("a", []byte("old"))
	e.Save("b", []byte("b"))
	e.Save("a", []byte("new"))
	e.SaveKeyring(node.KeyringTask{Name: "ring", Seq: 3, Data: []byte("keys")})
	e.SaveKeyring(node.KeyringTask{Name: "no/such/folder", Seq: 4})
	r.save(r.saves.take())
	for name, want := range map[string]string{"a": "new", "b": "b", "ring": "keys"} {
		got, err := files.Read(name)
		require.NoError(t, err)
		require.Equal(t, want, string(got))
	}
	told := r.inbox.take()
	require.Len(t, told, 2)
	require.NoError(t, told[0].done.(*node.KeyringDone).Err)
	require.Error(t, told[1].done.(*node.KeyringDone).Err)
}

// TestEvents: a runner with an Event function gets user events.
func TestEvents(t *testing.T) {
	t.Parallel()
	var got []string
	r, _ := server(t, memory(t), Options{Event: func(e userevent.Event) { got = append(got, e.Name) }})
	r.Start()
	require.NoError(t, r.Call(t.Context(), func(n *node.Node) {
		require.NoError(t, n.FireEvent(userevent.Event{ID: serverID, Name: "deploy"}))
	}))
	require.NoError(t, r.Settled(t.Context()))
	require.NoError(t, r.Stop())
	require.Equal(t, []string{"deploy"}, got)
	require.ErrorIs(t, r.Settled(t.Context()), ErrStopped)
}

// A sole voter answers simple reads without its loop.
func TestQuickReads(t *testing.T) {
	t.Parallel()
	r, _ := server(t, memory(t), Options{})
	r.Start()
	do(t, r, set("a"))
	for _, level := range []wire.Consistency{wire.Default, wire.Stale} {
		require.Eventually(t, func() bool { return r.Quick(get("a", level)) != nil }, 20*time.Second, time.Millisecond)
	}
	require.Equal(t, "value", value(r.Quick(get("a", wire.Stale))))
	abroad, waits := get("a", wire.Stale), get("a", wire.Stale)
	abroad.Datacenter, waits.Read.MinIndex = "dc2", 1
	for _, req := range []*wire.Request{abroad, waits, set("a")} {
		require.Nil(t, r.Quick(req))
	}
	require.NoError(t, r.Stop())
	require.Nil(t, r.Quick(get("a", wire.Stale)))
}

// A renewal waits for one turn of the requests before it, and a flood of renewals keeps none of those out.
func TestRenewalsAndRequestsTakeTurns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := client(t)
		var order []node.Priority
		for _, p := range []node.Priority{node.Ordinary, node.Prompt, node.Bulk} {
			for range 100 {
				r.inboxes[p].force(event{do: func() { order = append(order, p); time.Sleep(time.Millisecond) }})
			}
		}
		r.Start()
		time.Sleep(time.Second)
		require.NoError(t, r.Stop())
		require.Len(t, order, 300)
		turns := slices.Compact(order)
		require.Equal(t, []node.Priority{node.Prompt, node.Ordinary, node.Bulk, node.Prompt}, turns[:4])
	})
}

func TestTheCommandsOfAProcedureEndWithItsClient(t *testing.T) {
	t.Parallel()
	var r *Runner
	client, leave := context.WithCancel(t.Context())
	left, codes := make(chan struct{}), make(chan wire.Code, 2)
	r, _ = server(t, memory(t), Options{Certify: func(ctx context.Context, _ node.CertifyTask) *wire.Response {
		codes <- r.Do(ctx, set("in time")).Code
		leave()
		<-left
		codes <- r.Do(ctx, set("late")).Code
		return &wire.Response{}
	}})
	r.Start()
	resp := r.Do(client, &wire.Request{Procedure: &wire.ConfigureAuthority{}})
	close(left)
	require.Contains(t, resp.Err, "the write may still take effect")
	require.Equal(t, wire.OK, <-codes)
	require.NotEqual(t, wire.OK, <-codes)
	require.Empty(t, value(do(t, r, get("late", wire.Consistent))))
	require.NoError(t, r.Stop())
}
