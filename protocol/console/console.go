// Package console is the main function of a program that runs one node of a protocol. Each line of its standard input
// is a request, and it prints each response. It also prints what the node passes to Env.Believe and Env.Deliver.
//
//	program -dir a -listen 127.0.0.1:7001 127.0.0.1:7001 127.0.0.1:7002 127.0.0.1:7003
package console

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"slices"
	"time"

	"concord/protocol"
	"concord/protocol/runner"
	"concord/transport/sockets"
)

// Main parses the flags, and runs the node until it fails or the process is terminated.
func Main(start protocol.Protocol) {
	dir := flag.String("dir", "", "the `folder` of this node")
	listen := flag.String("listen", "", "the `address` of this node; the arguments are those of all nodes")
	timeout := flag.Duration("timeout", 3*time.Second, "how long a request waits for its response")
	flag.Parse()
	if *dir == "" || !slices.Contains(flag.Args(), *listen) {
		log.Fatalf("usage: %s -dir FOLDER -listen ADDRESS ADDRESS...: name all nodes, also this one", os.Args[0])
	}
	cfg := runner.Config{Dir: *dir, Peers: flag.Args()}
	var err error
	if cfg.Transport, err = sockets.Listen(*listen); err != nil {
		log.Fatal(err)
	}
	node, err := runner.Start(cfg, printing(start, os.Stdout))
	if err != nil {
		log.Fatal(err)
	}
	go serve(node, os.Stdin, *timeout)
	log.Fatal(node.Wait())
}

// printer is a host that shows the beliefs and deliveries of its node.
type printer struct {
	protocol.Host
	out     io.Writer
	beliefs map[protocol.Addr]protocol.Belief
}

func printing(start protocol.Protocol, out io.Writer) protocol.Protocol {
	return func(env *protocol.Env) (protocol.Node, error) {
		env.Host = printer{env.Host, out, map[protocol.Addr]protocol.Belief{}}
		return start(env)
	}
}

func (p printer) Believe(peer protocol.Addr, is protocol.Belief) {
	if p.beliefs[peer] != is {
		p.beliefs[peer] = is
		fmt.Fprintln(p.out, peer, is)
	}
}

func (p printer) Deliver(id string) { fmt.Fprintln(p.out, "delivered", id) }

func serve(node protocol.Caller, requests io.Reader, timeout time.Duration) {
	lines := bufio.NewScanner(requests)
	for lines.Scan() {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		switch response, err := node.Call(ctx, lines.Text()); {
		case errors.Is(err, context.DeadlineExceeded):
			fmt.Println("error: no response in time: the request may still take effect")
		case err != nil:
			fmt.Println("error:", err)
		default:
			fmt.Println(response)
		}
		cancel()
	}
	if err := lines.Err(); err != nil {
		log.Printf("takes no more requests: %v", err)
	}
}
