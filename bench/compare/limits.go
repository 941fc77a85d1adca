package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"concord/bench/cluster"
	"concord/internal/sys/sleep"
	"concord/internal/test/freeport"
)

const (
	hello    = "hello"
	pageSize = 4096
	// bareGCPercent gives a tiny heap as much room for garbage as Concord has, so that a limit is not set too low.
	bareGCPercent = 600
)

// bareFollower is the argument that makes a bare server a follower.
const bareFollower = "follower"

// bareHandler returns the handler of a row. It may keep a file in dir, and replicate it to followers.
func bareHandler(ctx context.Context, row, dir string, followers []string) (http.Handler, error) {
	switch row {
	case bareRow, bareUDPRow:
		return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, hello) }), nil
	case bareGetRow:
		return newBareKeys(), nil
	}
	disk, err := createBareDisk(row, dir)
	if err != nil {
		return nil, err
	}
	dialed, err := dialFollowers(followers)
	if err != nil {
		return nil, err
	}
	l := startBareLog(ctx, disk, dialed)
	if row == bareConsistentRow {
		return l.confirmed(newBareKeys()), nil
	}
	return l, nil
}

// serveBare is a server that does nothing: it has a bare HTTP handler and a UDP echo at a port of loopback.
func serveBare(ctx context.Context, args []string) error {
	if len(args) < 3 {
		return errors.New("bare takes an address, a row, a folder, and the addresses of followers or `follower`")
	}
	address, row, dir := args[0], args[1], args[2]
	if row != bareRow && row != bareUDPRow {
		debug.SetGCPercent(bareGCPercent)
	}
	if slices.Contains(args[3:], bareFollower) {
		return serveBareFollower(address, row, dir)
	}
	handler, err := bareHandler(ctx, row, dir, args[3:])
	if err != nil {
		return err
	}
	packets, err := net.ListenPacket("udp", address)
	if err != nil {
		return err
	}
	defer packets.Close()
	for range runtime.GOMAXPROCS(0) {
		go func() {
			udp, packet := packets.(*net.UDPConn), make([]byte, dns.DefaultMsgSize)
			for {
				n, from, err := udp.ReadFromUDPAddrPort(packet)
				if err != nil {
					return
				}
				udp.WriteToUDPAddrPort(packet[:n], from)
			}
		}()
	}
	server := &http.Server{Addr: address, Handler: handler}
	context.AfterFunc(ctx, func() { server.Close() })
	return server.ListenAndServe()
}

func serveBareFollower(address, row, dir string) error {
	disk, err := createBareDisk(row, dir)
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	fmt.Println(bareReady)
	leader, err := l.Accept()
	if err != nil {
		return err
	}
	return followBare(leader, disk)
}

// bareReady is what a bare follower prints when its leader may connect.
const bareReady = "ready"

// startBare runs serveBare in a process of its own, as a server would be, until the trial ends.
func (t *trial) startBare(ctx context.Context, args ...string) (*cluster.Process, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	port, err := freeport.Find()
	if err != nil {
		return nil, err
	}
	p := &cluster.Process{Name: "the bare server", HTTP: fmt.Sprint("127.0.0.1:", port)}
	if p.Dir, err = os.MkdirTemp(t.temp, "bare"); err != nil {
		return nil, err
	}
	p.Command = append([]string{self, "bare", p.HTTP, t.Row, p.Dir}, args...)
	if err := p.Start(ctx); err != nil {
		return nil, err
	}
	t.cluster.Servers = append(t.cluster.Servers, p)
	ready := func() bool { return p.Call(ctx, "GET", "/", nil, nil) == nil }
	if slices.Contains(args, bareFollower) {
		ready = func() bool { return strings.Contains(p.Log(), bareReady) }
	}
	for !ready() {
		if !sleep.For(ctx, 10*time.Millisecond) || !p.Alive() {
			return nil, fmt.Errorf("%s has ended: %s", p.Name, p.Log())
		}
	}
	return p, nil
}

// bare measures the bare server of the row.
func (t *trial) bare(ctx context.Context, clients func(address string) func() operation) (err error) {
	t.cluster = &cluster.Cluster{}
	defer t.cluster.Close()
	var followers []string
	replicated := t.Row == bareReplicatedRow || t.Row == bareStoredRow || t.Row == bareConsistentRow
	for replicated && len(followers) < 2 {
		p, err := t.startBare(ctx, bareFollower)
		if err != nil {
			return err
		}
		followers = append(followers, p.HTTP)
	}
	if t.leader, err = t.startBare(ctx, followers...); err != nil {
		return err
	}
	return t.drive(ctx, t.clients, clients(t.leader.HTTP))
}

func (t *trial) bareHTTP(ctx context.Context) error {
	return t.bare(ctx, func(address string) func() operation {
		return func() operation {
			h, want := newHTTP(ctx, address), []byte(hello)
			return func(int) error { return h.do("GET", "/", nil, want) }
		}
	})
}

func (t *trial) bareGets(ctx context.Context) error {
	var keys []string
	for i := range keysInFolder {
		keys = append(keys, keyName(i))
	}
	return t.bare(ctx, func(address string) func() operation {
		return t.kv(ctx, address, 1, func(c kvClient, i int) error {
			return c.get(keys[i*stride%len(keys)], t.Row == bareConsistentRow)
		})
	})
}

func (t *trial) barePuts(ctx context.Context) error {
	return t.bare(ctx, func(address string) func() operation {
		return t.kv(ctx, address, 1, func(c kvClient, i int) error { return c.put(newKey(i), value) })
	})
}

func (t *trial) bareUDP(ctx context.Context) error {
	return t.bare(ctx, func(address string) func() operation { return datagrams(ctx, address, dns.TypeA, 0) })
}

func (t *trial) fsync(ctx context.Context) error {
	f, err := os.Create(filepath.Join(t.temp, "fsync"))
	if err != nil {
		return err
	}
	defer f.Close()
	page := make([]byte, pageSize)
	return t.drive(ctx, 1, func() operation {
		return func(int) error {
			_, err := f.Write(page)
			return errors.Join(err, f.Sync())
		}
	})
}
