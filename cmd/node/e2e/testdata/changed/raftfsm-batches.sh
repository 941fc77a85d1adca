# A BatchingFSM responds with a pointer to its record. Each deposit should return a balance of its own.
cat >main.go <<'END'
package main

import (
	"context"
	"fmt"
	"sync"

	"github.com/hashicorp/raft"

	"concord/replica"
	"concord/replica/raftfsm"
	"concord/transport/memory"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

type bank struct {
	raft.FSM
	balance int
}

func (b *bank) ApplyBatch(entries []*raft.Log) (responses []any) {
	for range entries {
		b.balance++
		responses = append(responses, &b.balance)
	}
	return responses
}

func main() {
	r := must(replica.Start(replica.Config{Machine: raftfsm.New(&bank{}, raftfsm.Options{SkipEmpty: true}), Dir: "data",
		Peers: []string{"a"}, Transport: memory.New().Endpoint("a")}))
	var callers sync.WaitGroup
	for range 500 {
		callers.Go(func() { fmt.Println(must(raftfsm.Response[int](r.Apply(context.Background(), nil)))) })
	}
	callers.Wait()
}
END
go build -C "$SOURCES/replica/raftfsm" -trimpath -buildvcs=false -o "$PWD/program" "$PWD/main.go"
balances=$(./program | sort -u | wc -l)
wrong [ "$balances" -lt 500 ]
