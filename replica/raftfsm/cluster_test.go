package raftfsm_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"concord/prng"
	"concord/replica"
	"concord/replica/raftfsm"
	"concord/transport"
	"concord/transport/memory"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal(t *testing.T, what string, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("%s: got %#v, want %#v", what, got, want)
	}
}

func mentions(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("got the error %v, want one with %q", err, want)
	}
}

// original is one server of hashicorp/raft, whose stores outlive a restart.
type original struct {
	*raft.Raft
	fsm       *bank
	log       *raft.InmemStore
	snapshots *raft.InmemSnapshotStore
}

func startOriginal(t *testing.T) *original {
	o := &original{log: raft.NewInmemStore(), snapshots: raft.NewInmemSnapshotStore()}
	o.restart(t)
	t.Cleanup(func() { check(t, o.Shutdown().Error()) })
	return o
}

func (o *original) restart(t *testing.T) {
	config := raft.DefaultConfig()
	config.LocalID, config.LogOutput, config.TrailingLogs = "a", io.Discard, 0
	address, network := raft.NewInmemTransport("a")
	if o.Raft != nil {
		check(t, o.Shutdown().Error())
	} else {
		check(t, raft.BootstrapCluster(config, o.log, o.log, o.snapshots, network,
			raft.Configuration{Servers: []raft.Server{{ID: "a", Address: address}}}))
	}
	var err error
	o.fsm = newBank()
	o.Raft, err = raft.NewRaft(config, o.fsm, o.log, o.log, o.snapshots, network)
	check(t, err)
	<-o.LeaderCh()
	check(t, o.Barrier(0).Error())
}

// cluster is three replicas of the bank, which take a snapshot every few commands.
type cluster struct {
	dir     string
	network *memory.Network
	servers [3]*replica.Replica
	banks   [3]*bank
	// restored counts the calls of Restore with a state after the first command.
	restored atomic.Int32
}

var peers = []string{"a", "b", "c"}

type counted struct {
	*bank
	restored *atomic.Int32
}

func (c counted) Restore(r io.ReadCloser) error {
	err := c.bank.Restore(r)
	if c.books.Applied > 0 {
		c.restored.Add(1)
	}
	return err
}

func startCluster(t *testing.T, prepare func(*raftfsm.Machine[counted])) *cluster {
	c := &cluster{dir: t.TempDir(), network: memory.New()}
	for i := range peers {
		c.start(t, i, prepare)
		t.Cleanup(func() { check(t, c.servers[i].Close()) })
	}
	return c
}

func (c *cluster) start(t *testing.T, i int, prepare func(*raftfsm.Machine[counted])) {
	c.banks[i] = newBank()
	m := raftfsm.New(counted{c.banks[i], &c.restored}, raftfsm.Options{})
	if prepare != nil {
		prepare(m)
	}
	var err error
	c.servers[i], err = replica.Start(replica.Config{Machine: m, Dir: filepath.Join(c.dir, peers[i]), Peers: peers,
		Transport: c.network.Endpoint(transport.Addr(peers[i])), Log: slog.New(slog.DiscardHandler),
		Options: replica.Options{SnapshotBytes: 1 << 10}})
	check(t, err)
}

// compare gives both libraries the same orders. Between rounds it restarts the original and one of the replicas.
func compare(t *testing.T, o *original, c *cluster) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	r, kinds := prng.New(1), map[string]bool{}
	for round := range 4 {
		down := round % len(peers)
		check(t, c.servers[down].Read(ctx, func() {}))
		synctest.Wait() // for its snapshot
		check(t, c.servers[down].Close())
		for i := range 40 {
			command := drawOrder(r).bytes()
			future := o.Apply(command, 0)
			check(t, future.Error())
			result, err := c.servers[(down+1+i%2)%len(peers)].Apply(ctx, command)
			check(t, err)
			sameResponse(t, result, future.Response())
			if kinds[fmt.Sprintf("%T", future.Response())] = true; i == 30 {
				check(t, o.Snapshot().Error())
			}
		}
		o.restart(t)
		c.start(t, down, nil)
		for i, server := range c.servers {
			var got map[string]int
			check(t, server.Read(ctx, func() { got = c.banks[i].balances() }))
			equal(t, "balances", got, o.fsm.balances())
		}
	}
	equal(t, "kinds of responses", len(kinds), 4)
	if n := c.restored.Load(); n < 3 { // the server of the first round has none
		t.Fatalf("only %d snapshots were restored", n)
	}
}

func sameResponse(t *testing.T, result []byte, want any) {
	var got any
	var err error
	switch want := want.(type) {
	case error:
		_, err = raftfsm.Response[any](result, nil)
		equal(t, "the error", fmt.Sprint(err), want.Error())
		equal(t, "the sentinel", errors.Is(err, errFunds), true)
		return
	case *receipt:
		got, err = raftfsm.Response[*receipt](result, nil)
	default:
		got, err = raftfsm.Response[any](result, nil)
	}
	check(t, err)
	equal(t, "the response", got, want)
}

func TestSameAsUnderHashicorpRaft(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { compare(t, startOriginal(t), startCluster(t, nil)) })
}

// The bank skips indexes that it has seen, so it would ignore the new cluster's commands if they counted from 1.
func TestImportContinuesTheOriginal(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := startOriginal(t)
		for range 50 {
			check(t, o.Apply(order{"pay", "old", 1}.bytes(), 0).Error())
		}
		check(t, o.Snapshot().Error())
		saved, err := o.snapshots.List()
		check(t, err)
		compare(t, o, startCluster(t, func(m *raftfsm.Machine[counted]) {
			meta, state, err := o.snapshots.Open(saved[0].ID)
			check(t, err)
			defer state.Close()
			check(t, m.Import(meta, state))
		}))
	})
}
