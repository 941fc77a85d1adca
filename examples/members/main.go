// Command members is one member of a pool, on package swim with real sockets. It prints which members join, fail and
// leave. Each line that you type goes to all members, as an event. Ctrl-C leaves the pool.
//
//	members -name a -listen 127.0.0.1:7101
//	members -name b -listen 127.0.0.1:7102 -join 127.0.0.1:7101
//
// It has no encryption (gossip.Config.Keyring), so use it on loopback only. It keeps nothing on disk.
package main

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net/netip"
	"os"
	"os/signal"
	"time"

	"concord/gossip"
	"concord/gossip/runner"
	"concord/swim"
)

func main() {
	var listen, join netip.AddrPort
	name := flag.String("name", "", "this member's `name`, which no other one has")
	flag.TextVar(&listen, "listen", netip.MustParseAddrPort("127.0.0.1:0"), "this member's `address`")
	flag.TextVar(&join, "join", netip.AddrPort{}, "the `address` of any member of the pool")
	flag.Parse()
	if *name == "" || flag.NArg() > 0 {
		log.Fatal("usage: members -name NAME [-listen ADDRESS] [-join ADDRESS]")
	}
	interrupted, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(interrupted, *name, listen, join); err != nil {
		log.Fatal(err)
	}
}

// run is a member until ctx ends, and then leaves.
func run(ctx context.Context, name string, listen, join netip.AddrPort) error {
	ended, end := context.WithCancelCause(context.Background())
	defer end(nil)
	joined := make(chan struct{})
	member, err := runner.Start(gossip.Config{Swim: swim.Config{Name: name}}, runner.Options{
		Listen: listen, Guards: true,
		OnOutput: func(out *gossip.Output) { report(out, joined, end) },
	})
	if err != nil {
		return err
	}
	defer member.Close()
	call := func(f func(time.Duration, *gossip.Pool)) {
		if err := member.Call(ended, f); err != nil {
			end(err)
		}
	}
	if join.IsValid() {
		call(func(now time.Duration, p *gossip.Pool) { p.Join(now, []netip.AddrPort{join}) })
	} else {
		close(joined)
	}
	go func() {
		<-joined // until then FireEvent fails with swim.ErrJoining
		say(os.Stdin, call)
	}()
	context.AfterFunc(ctx, func() { call(func(now time.Duration, p *gossip.Pool) { p.Leave(now) }) })
	<-ended.Done()
	if err := context.Cause(ended); !errors.Is(err, swim.ErrLeft) {
		return err
	}
	return nil
}

// report runs in the member's loop. A program whose output may block would hand the news to another goroutine.
func report(out *gossip.Output, joined chan<- struct{}, end func(error)) {
	for _, e := range out.Events {
		fmt.Println(e.Type, e.Member.Name, e.Member.Addr)
	}
	for _, e := range out.UserEvents {
		fmt.Printf("%s says %q\n", e.From, e.Payload)
	}
	for _, j := range out.Joined {
		if j.Err != nil {
			end(fmt.Errorf("cannot join %v: %w", j.Addr, j.Err))
		} else {
			close(joined)
		}
	}
	if out.Stop != nil {
		end(out.Stop)
	}
	if out.Left {
		end(swim.ErrLeft)
	}
}

// say fires an event for each line.
func say(in io.Reader, call func(func(time.Duration, *gossip.Pool))) {
	lines := bufio.NewScanner(in)
	for lines.Scan() {
		line := []byte(lines.Text())
		call(func(now time.Duration, p *gossip.Pool) {
			if err := p.FireEvent(now, "say", line, false); err != nil {
				log.Println("not sent:", err)
			}
		})
	}
	if err := lines.Err(); err != nil {
		log.Println("reads no more lines:", err)
	}
}
