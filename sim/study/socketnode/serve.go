package socketnode

import (
	"context"
	"encoding/gob"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"concord/protocol"
	"concord/protocol/runner"
	"concord/sim/study"
	"concord/sim/study/ownnode"
	"concord/transport/sockets"
)

// Serve runs a node until its standard input ends. The subject has the protocol that the Config names.
func Serve(subject *study.Subject) error {
	signal.Ignore(os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE) // the study ends, and then the node cleans up
	orders, reports := gob.NewDecoder(os.Stdin), gob.NewEncoder(os.Stdout)
	os.Stdout = os.Stderr // for a protocol that prints
	var cfg Config
	if err := orders.Decode(&cfg); err != nil {
		return err
	}
	defer os.RemoveAll(cfg.Dir) // the study may have been killed
	chosen, err := subject.Choose(cfg.Protocol)
	if err != nil {
		return fmt.Errorf("pass the same protocols to Main in each process: %w", err)
	}
	quiet := slog.New(slog.DiscardHandler)
	listener, err := sockets.Config{Secret: cfg.Secret, Log: quiet}.Listen("127.0.0.1:0")
	if err != nil {
		return err
	}
	var first Order
	_ = reports.Encode(Report{Address: string(listener.Address())}) // if the study has ended, so has the input
	if orders.Decode(&first) != nil {
		return listener.Close()
	}
	n := newNode(cfg, newNetwork(listener, cfg, first.Addresses), ownnode.NewTally(chosen.Own()),
		func(r Report) { _ = reports.Encode(r) })
	r, err := runner.Start(runner.Config{Dir: cfg.Dir, Transport: n.net, Log: quiet}, n.wrap(chosen.Starter(cfg.Timeouts)))
	if err != nil {
		return fmt.Errorf("%s cannot start: %w", cfg.Names[cfg.Index], err)
	}
	ended := make(chan error, 2)
	go func() { ended <- fmt.Errorf("%s has stopped: %w", cfg.Names[cfg.Index], r.Wait()) }()
	go func() {
		pass(orders, r)
		ended <- nil // the process ends without waiting for the turn, whose queue may be long
	}()
	return <-ended
}

// pass gives each order to the node as a call, so that the order waits in the runner's queue.
func pass(orders *gob.Decoder, to protocol.Caller) {
	for {
		var o Order
		if orders.Decode(&o) != nil {
			return
		}
		call := func() { _, _ = to.Call(context.Background(), o) } // Runner.Wait reports a node that has stopped
		if o.Scale > 0 {
			call() // no request may overtake it
		} else {
			go call()
		}
	}
}
