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
	"time"

	"github.com/miekg/dns"

	"concord/bench/cluster"
	"concord/internal/freeport"
	"concord/internal/sleep"
)

const hello = "hello"

// serveBare is a server that does nothing: it has a bare HTTP handler and a UDP echo at a port of loopback.
func serveBare(ctx context.Context, args []string) error {
	if len(args) != 1 {
		return errors.New("bare takes a port")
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
	server := &http.Server{Addr: address,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, hello) })}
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
		Command: []string{self, "bare", fmt.Sprint(port)}}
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

func (t *trial) bareUDP(ctx context.Context) error {
	return t.bare(ctx, func(address string) func() operation { return datagrams(ctx, address, dns.TypeA, 0) })
}

func (t *trial) fsync(ctx context.Context) error {
	f, err := os.Create(filepath.Join(t.temp, "fsync"))
	if err != nil {
		return err
	}
	defer f.Close()
	page := make([]byte, 4096)
	return t.drive(ctx, 1, func() operation {
		return func(int) error {
			_, err := f.Write(page)
			return errors.Join(err, f.Sync())
		}
	})
}
