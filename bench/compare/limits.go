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
	"time"

	"github.com/miekg/dns"

	"concord/bench/cluster"
	"concord/internal/freeport"
	"concord/internal/sleep"
	"concord/store/files"
)

const (
	hello    = "hello"
	pageSize = 4096
	// bareGCPercent gives a tiny heap as much room for garbage as Concord has, so that a limit is not set too low.
	bareGCPercent = 600
)

// bareHandler returns the handler of a row. It may keep a file in dir.
func bareHandler(ctx context.Context, row, dir string) (http.Handler, error) {
	switch row {
	case bareGetRow:
		debug.SetGCPercent(bareGCPercent)
		return http.HandlerFunc(bareGet), nil
	case barePutRow:
		debug.SetGCPercent(bareGCPercent)
		file, err := files.OS.Create(filepath.Join(dir, "bare.log"))
		if err != nil {
			return nil, err
		}
		return startBareLog(ctx, file)
	}
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, hello) }), nil
}

// serveBare is a server that does nothing: it has a bare HTTP handler and a UDP echo at a port of loopback.
func serveBare(ctx context.Context, args []string) error {
	if len(args) != 3 {
		return errors.New("bare takes a port, a row and a folder")
	}
	handler, err := bareHandler(ctx, args[1], args[2])
	if err != nil {
		return err
	}
	address := "127.0.0.1:" + args[0]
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

// bare measures serveBare in a process of its own, as a server would be.
func (t *trial) bare(ctx context.Context, clients func(address string) func() operation) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	port, err := freeport.Find()
	if err != nil {
		return err
	}
	p := &cluster.Process{Name: "the bare server", Dir: t.temp, HTTP: fmt.Sprint("127.0.0.1:", port),
		Command: []string{self, "bare", fmt.Sprint(port), t.Row, t.temp}}
	if err := p.Start(ctx); err != nil {
		return err
	}
	defer p.Kill()
	for p.Call(ctx, "GET", "/", nil, nil) != nil {
		if !sleep.For(ctx, 10*time.Millisecond) || !p.Alive() {
			return fmt.Errorf("%s has ended: %s", p.Name, p.Log())
		}
	}
	t.leader = p
	return t.drive(ctx, t.clients, clients(p.HTTP))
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
		return t.kv(ctx, address, 1, func(c kvClient, i int) error { return c.get(keys[i%len(keys)], false) })
	})
}

func (t *trial) barePuts(ctx context.Context) error {
	return t.bare(ctx, func(address string) func() operation {
		return t.kv(ctx, address, 1, func(c kvClient, i int) error { return c.put(newKey(i)) })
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
