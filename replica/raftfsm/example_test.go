package raftfsm_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"os"
	"time"

	"concord/replica"
	"concord/replica/raftfsm"
	"concord/transport/memory"
)

// A cluster of one server runs a bank that was written for hashicorp/raft. Its Apply returns a *receipt or an error.
func Example() {
	dir, err := os.MkdirTemp("", "raftfsm")
	if err != nil {
		log.Panic(err)
	}
	defer os.RemoveAll(dir)
	fsm := newBank()
	r, err := replica.Start(replica.Config{Machine: raftfsm.New(fsm, raftfsm.Options{}), Dir: dir,
		Transport: memory.New().Endpoint("a"), Peers: []string{"a"}, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		log.Panic(err)
	}
	defer r.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()

	paid, err := raftfsm.Response[receipt](r.Apply(ctx, order{"pay", "ann", 5}.bytes()))
	fmt.Println(paid.Balance, err)

	_, err = raftfsm.Response[receipt](r.Apply(ctx, order{"pay", "ann", -7}.bytes()))
	fmt.Println(errors.Is(err, errFunds), err)

	if err := r.Read(ctx, func() { fmt.Println(fsm.balances()) }); err != nil {
		log.Panic(err)
	}
	// Output:
	// 5 <nil>
	// true account ann: insufficient funds
	// map[ann:5]
}

// Many FSMs wrap their response in a struct that JSON cannot carry. Convert unwraps it.
func ExampleOptions() {
	type response struct {
		value string
		err   error
	}
	raftfsm.New(newBank(), raftfsm.Options{Convert: func(v any) any {
		r, wrapped := v.(*response)
		switch {
		case !wrapped:
			return v
		case r.err != nil:
			return r.err
		}
		return r.value
	}})
}
